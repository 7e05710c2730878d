# SPDX-License-Identifier: Apache-2.0
"""Runs the worker of `join` until it has left, and prints its log. Only a crash makes it start again.

A worker reconnects without end. So while it is not ready, the fleet is probed, by tracker.py.
"""

import contextlib
import json
import math
import os
import select
import signal
import socket
import sys
import time
from typing import TextIO

from fleet import lines, machine, process
from fleet.folder import Refused
from fleet.joining.private_folder import PrivateFolder
from fleet.joining.time_limit import MARGIN_SECONDS, Plan
from fleet.joining.tracker import Tracker
from fleet.keepers import Keeper
from fleet.process import Program

TICK_SECONDS = 0.1
STARTS_MAX = 3  # of a worker that was never ready
KILL_SECONDS = MARGIN_SECONDS - 3  # after the grace; the rest of the margin is for removing the folder
CANNOT_START = 2  # the worker's exit status
BROKEN = ("while another worker has this environment intact, this host gets none of its jobs, not even shell lines, "
          "unless they bring their own packages. Install what is missing; the worker notices that within a minute")


def _say(text: str, stream: TextIO) -> None:
    with contextlib.suppress(OSError):  # the terminal may be gone, and the jobs must still be handed back
        os.write(stream.fileno(), f"{text}\n".encode(errors="replace"))


def warn(text: str) -> None:
    _say(f"warning: {text}", sys.stderr)


def _event_of(line: bytes) -> str:
    try:
        return str(json.loads(line)["event"])
    except (ValueError, KeyError, TypeError):  # a library has written it
        return ""


class JoinedWorker:
    """Catches the signals from its construction on, so that the caller can clean up."""

    def __init__(self, tracker: Tracker, plan: Plan) -> None:
        self._tracker, self._plan = tracker, plan
        self._leave_at = time.monotonic() + plan.stay_seconds
        self._kill_at = math.inf
        self._reason = ""  # for leaving
        self._has_joined = False
        self._unprinted = b""  # of the log
        self._signals: list[int] = []
        for number in process.stop_signals():
            signal.signal(number, lambda caught, _: self._signals.append(caught))

    def run(self, program: str, env: dict[str, str], folder: PrivateFolder) -> None:
        """Raises Refused if the worker cannot start, or the token is no longer valid."""
        pipe, ready = str(folder.path / "log"), str(folder.path / "ready")
        os.mkfifo(pipe, 0o600)
        log = os.open(pipe, os.O_RDWR)
        pipe = f"/proc/self/fd/{log}"  # a cleaner may remove its name
        keeper = Keeper(Program("the worker", [program], {**env, "MILLRACE_READY_FILE": ready}, pipe), ready)
        process.adopt_orphans()
        try:
            while not keeper.is_gone():
                if folder.restore():
                    warn(f"files in {folder.path} were removed, and are restored; set TMPDIR to a folder that nothing "
                         "cleans")
                self._stop_if_due(keeper)
                self._step(keeper)
                self._watch_connection(keeper, folder)
                self._print_log(log, TICK_SECONDS)
        finally:
            keeper.kill()
            process.kill_orphans()
            self._print_log(log, 0)
            os.close(log)
        _say(f"left: {self._reason}", sys.stdout)

    def _stop_if_due(self, keeper: Keeper) -> None:
        now = time.monotonic()
        if now > self._kill_at:
            warn("the worker has not ended in time, and is killed; its jobs run again elsewhere")
            keeper.kill()
        elif self._signals or now >= self._leave_at and not keeper.stopping:
            reason = f"got {signal.Signals(self._signals.pop()).name}" if self._signals else "the time is over"
            if not keeper.stopping:
                self._reason, self._kill_at = reason, now + self._plan.grace_seconds + KILL_SECONDS
                _say(f"leaving; running jobs get {self._plan.grace_seconds} s, then go to other workers", sys.stdout)
            keeper.terminate()

    def _step(self, keeper: Keeper) -> None:
        child = keeper.process
        notes: list[str] = []
        keeper.step(time.monotonic(), notes.append)
        process.reap_orphans({keeper.pid})
        status = child.returncode if child and not keeper.process else None
        if self._reason:
            return
        if keeper.is_drained or status == 0:
            self._reason = ("this host was drained" if keeper.is_drained else
                            "the worker was idle" if keeper.was_idle else "the worker was stopped by a signal")
            keeper.terminate()
        elif status == CANNOT_START or not self._has_joined and keeper.deaths >= STARTS_MAX:
            raise Refused(f"the worker does not start ({keeper.last_end}); see its log above")
        else:
            for note in notes:
                warn(note)

    def _watch_connection(self, keeper: Keeper, folder: PrivateFolder) -> None:
        if keeper.is_ready():
            if not self._has_joined or self._tracker.is_cut_off:
                _say("connected again" if self._has_joined else self._greeting(keeper.program.env), sys.stdout)
            self._has_joined = True
            self._tracker.note_connected()
        elif not keeper.stopping:
            self._tracker.step(folder)

    def _greeting(self, env: dict[str, str]) -> str:
        stay = f"; takes jobs for {self._plan.stay_seconds:.0f} s" if self._plan.stay_seconds < math.inf else ""
        pool = f" in the pool {env['MILLRACE_POOL']}" if env.get("MILLRACE_POOL") else ""
        return f"joined {env['MILLRACE_BLOB_URL']} as {socket.gethostname()}{pool}, with {machine.describe(env)}{stay}"

    def _print_log(self, log: int, seconds: float) -> None:
        if select.select([log], [], [], seconds)[0]:
            *whole, self._unprinted = (self._unprinted + os.read(log, 1 << 20)).split(b"\n")
            for line in whole:
                event = _event_of(line)
                if event != "broker-connection-lost" or not self._tracker.is_cut_off:  # or they would hide the cause
                    _say(lines.short(line.decode(errors="replace")), sys.stderr)
                if event == "environment-broken":
                    warn(BROKEN)
