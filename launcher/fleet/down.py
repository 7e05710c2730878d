# SPDX-License-Identifier: Apache-2.0
"""The verb `down`: stops the supervisor of a data folder."""

import argparse
import os
import signal
import time

from fleet import flags, process
from fleet.folder import Folder, Refused, kill_leftovers

SERVERS_DOWN_SECONDS = 95  # for the gateway and both servers, beyond the grace of the workers


def add_parser(verbs: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    down = verbs.add_parser("down", help="stop the fleet of a data folder", allow_abbrev=False)
    flags.add_data(down)
    down.set_defaults(run=_down)


def _down(options: argparse.Namespace) -> int:
    folder = Folder(options.data)
    if not os.path.exists(folder.file("state.json")):
        print(f"nothing runs on {folder.path}")
        return 0
    folder.refuse_planted()
    state = folder.read()
    pid, start = state.get("supervisor", (0, None))
    if folder.try_lock():
        kill_leftovers(state)
        folder.unlock()
        print(f"nothing runs on {folder.path}")
        return 0
    if start is None or process.start_time_of(pid) != start:
        raise Refused(f"{folder.file('lock')} is held, but not by the supervisor that state.json names")
    os.kill(pid, signal.SIGTERM)
    _wait_for_end(pid, start, state.get("grace_seconds", 0) + SERVERS_DOWN_SECONDS)
    print(f"stopped the fleet on {folder.path}")
    return 0


def _wait_for_end(pid: int, start: int, seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while process.start_time_of(pid) == start:
        try:
            if time.monotonic() > deadline:
                process.kill_recorded([(pid, start)])  # its children die with it
            time.sleep(0.05)
        except KeyboardInterrupt:
            os.kill(pid, signal.SIGTERM)  # the second one: at once
