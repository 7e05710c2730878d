# SPDX-License-Identifier: Apache-2.0
"""The flag --in-place of `up` and `join`, which lets the owner's jobs run on this machine without a sandbox."""

import argparse
import contextlib
import os
import subprocess
import threading

from fleet import layout
from fleet.access import exposure
from fleet.access.token_file import Entries
from fleet.folder import Refused

SWITCH, FOLDER = "MILLRACE_IN_PLACE", "MILLRACE_IN_PLACE_DIR"
PRUNE_SECONDS = 60


def add_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--in-place", action="store_true",
                        help="let the owner's jobs with --in-place run here as this user, without a sandbox")


def vouchers() -> str:
    """Their folder, as in common/voucher/voucher.c."""
    state = os.environ.get("XDG_STATE_HOME", "")
    return os.environ.get(FOLDER) or os.path.join(
        state if state.startswith("/") else os.path.expanduser("~/.local/state"), "millrace", "in-place")


def configure(env: dict[str, str], has_flag: bool, environments: Entries) -> None:
    """Only the flag switches it on, and only this machine names the folder: not a token, nor a forgotten variable."""
    env.pop(SWITCH, None)
    env.pop(FOLDER, None)
    if not has_flag:
        return
    if not environments:
        raise Refused("--in-place needs an environment for programs, and this machine has none; list one in "
                      "MILLRACE_ENVIRONMENTS_FILE")
    refuse_readable(environments)
    env.update({SWITCH: "1", FOLDER: vouchers()})


def refuse_readable(environments: Entries) -> None:
    """For a shared fleet, even without the flag or the folder: a client can write a voucher at any time."""
    exposure.refuse_readable(secret_places(), environments)


def secret_places() -> dict[str, str]:
    """As exposure.refuse_readable takes them."""
    return {vouchers(): f"set {FOLDER} to another folder, also for the client"}


def prune(url: str, authority: str) -> None:
    """Has the client remove the vouchers of jobs that are over. In a thread, because a home on NFS may hang."""
    def run() -> None:
        with contextlib.suppress(OSError, Refused, subprocess.TimeoutExpired):
            if os.listdir(vouchers()):
                trust = ["--cacert", authority] if os.path.exists(authority) else []
                subprocess.run([layout.program("millrace"), "prune", "--url", url, *trust], check=False,
                               stdin=subprocess.DEVNULL, capture_output=True, timeout=PRUNE_SECONDS)

    if all(thread.name != __name__ for thread in threading.enumerate()):
        threading.Thread(target=run, name=__name__, daemon=True).start()
