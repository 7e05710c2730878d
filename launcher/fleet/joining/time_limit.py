# SPDX-License-Identifier: Apache-2.0
"""When a joined worker must begin to leave, so that it has handed its jobs back before its time ends.

    join ............ SIGTERM --grace--> jobs are handed back --margin--> the end of --for or of the allocation

After `scancel`, Slurm's SIGKILL follows its SIGTERM by KillWait. Grace and margin must fit into that time too.
"""

import math
import re
import subprocess
import time
from collections.abc import Callable, Mapping
from typing import NamedTuple

MARGIN_SECONDS = 15
KILL_WAIT_SECONDS = 30  # Slurm's default
ASK_SECONDS = 10
TIME_LEFT = re.compile(r"(?:(\d+)-)?(?:(\d+):)?(\d+):(\d+)")


class Plan(NamedTuple):
    stay_seconds: float  # until SIGTERM; may be infinite
    grace_seconds: int


def plan(seconds: float, grace: float, environ: Mapping[str, str], warn: Callable[[str], None]) -> Plan:
    """seconds: of --for, or infinite. grace: the wanted one. At least half of a short time is left for taking jobs."""
    if environ.get("SLURM_JOB_ID"):
        configured = re.search(r"^KillWait\s*=\s*(\d+)", _ask(environ, "scontrol", "show", "config"), re.MULTILINE)
        grace = min(grace, max(0, (int(configured[1]) if configured else KILL_WAIT_SECONDS) - MARGIN_SECONDS))
        seconds = min(seconds, _seconds_in_slurm(environ, warn))
    grace = int(min(grace, seconds / 4))
    return Plan(seconds - grace - min(MARGIN_SECONDS, seconds / 4), grace)


def _seconds_in_slurm(environ: Mapping[str, str], warn: Callable[[str], None]) -> float:
    end = environ.get("SLURM_JOB_END_TIME", "")  # since Slurm 23.02
    if end.isdecimal() and int(end) > time.time():  # otherwise the limit was extended
        return int(end) - time.time()
    job = environ["SLURM_JOB_ID"]
    if {"SLURM_ARRAY_JOB_ID", "SLURM_ARRAY_TASK_ID"} <= environ.keys():  # one task has the id of the whole array
        job = f"{environ['SLURM_ARRAY_JOB_ID']}_{environ['SLURM_ARRAY_TASK_ID']}"
    answer = _ask(environ, "squeue", "-h", "-j", job, "-o", "%L").strip()
    if left := TIME_LEFT.fullmatch(answer):
        days, hours, minutes, seconds = map(int, left.groups("0"))
        return ((days * 24 + hours) * 60 + minutes) * 60 + seconds
    if answer != "UNLIMITED":
        warn("squeue does not tell when this allocation ends; without --for, the worker stays until Slurm stops it")
    return math.inf


def _ask(environ: Mapping[str, str], *command: str) -> str:
    unfiltered = {name: value for name, value in environ.items() if not name.startswith("SQUEUE_")}
    try:
        return subprocess.run(command, env=unfiltered, capture_output=True, text=True, errors="replace", check=True,
                              timeout=ASK_SECONDS, stdin=subprocess.DEVNULL).stdout
    except (OSError, subprocess.SubprocessError):
        return ""
