# SPDX-License-Identifier: Apache-2.0
"""Tells the user of `up` and `join` if this machine cannot sandbox sent programs or restricts /proc, and why."""

import argparse
import os
import subprocess
import sys

from fleet import settings

NO_SANDBOX = 1  # the exit status of `millrace-worker --sandbox`, which prints MODE: CAUSE
PROBE_SECONDS = 60
UNCONFINED = "can read and change all files of this user, including the fleet's passwords and token"
WITH_FLAG = f"If the fleet has only one sender, its programs run here without a sandbox (one-owner). They {UNCONFINED}."
WITHOUT_FLAG = ("So it runs the built-in kinds, but no sweeps, functions or other sent programs: those wait for "
                f"another machine. With --one-owner they run here, and {UNCONFINED}. --in-place needs no sandbox.")


def add_argument(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--one-owner", action="store_true",
                        help="if this machine allows no sandbox, run sent programs without one")


def probe(worker: str | os.PathLike[str]) -> tuple[str, list[str]]:
    """Why the program `worker` finds no sandbox here, or "" if it finds one; and its warnings."""
    try:
        answer = subprocess.run([worker, "--sandbox"], capture_output=True, text=True, timeout=PROBE_SECONDS,
                                check=False, stdin=subprocess.DEVNULL)
    except (OSError, subprocess.TimeoutExpired):
        return "", []  # the caller reports a worker that does not start
    cause = answer.stdout.split(":", 1)[-1].strip() if answer.returncode == NO_SANDBOX else ""
    return cause, answer.stderr.splitlines()


def worker_settings(worker: str | os.PathLike[str], one_owner: bool) -> dict[str, str]:
    """Warns on stderr of what this host lacks. The settings also hold if the host loses its sandbox later."""
    one_owner = one_owner or settings.is_on("MILLRACE_ONE_OWNER")
    cause, warnings = probe(worker)
    for warning in warnings:
        print(warning, file=sys.stderr, flush=True)
    if cause:
        print(f"warning: this machine cannot sandbox programs: {cause}.\n{WITH_FLAG if one_owner else WITHOUT_FLAG}",
              file=sys.stderr, flush=True)
    return {"MILLRACE_ONE_OWNER": "1"} if one_owner else {}
