# SPDX-License-Identifier: Apache-2.0
"""The demo's first step: sends a burst to a fleet without workers, and prints how they start and stop."""

import time
from collections.abc import Callable
from typing import Any

from fleet import machine
from fleet.scaler import STABILISATION_SECONDS

WORKERS = max(2, min(4, machine.cpus()))  # at most; more than CPUs would inflate the speed-up that `map` reports
JOBS = 5 * WORKERS
JOB_SECONDS = 1
POLL_SECONDS = 0.25
LINE_SECONDS = 1  # between lines in which only the jobs have changed

Call = Callable[[str, str], Any]  # takes a method and a path, and returns the answer's JSON


def show(call: Call, deadline_seconds: float) -> bool:
    """Returns whether all jobs have completed, once the last worker has stopped."""
    path = f"/jobs/spin?seconds={JOB_SECONDS}"
    print(f"\nPOST {path}     {JOBS} times; idle workers stop after {STABILISATION_SECONDS:g} s\n"
          "  second  jobs left  workers")
    _print_line(0, *_sample(call))
    jobs = [call("POST", path)["id"] for _ in range(JOBS)]
    _follow(call, deadline_seconds)
    return all(call("GET", f"/jobs/{job}")["state"] == "completed" for job in jobs)


def _follow(call: Call, deadline_seconds: float) -> None:
    start = time.monotonic()
    shown_at, shown_jobs, shown_workers = 0.0, -1, -1
    while (second := time.monotonic() - start) < deadline_seconds:
        jobs, workers = _sample(call)
        if workers != shown_workers or (jobs != shown_jobs and second - shown_at >= LINE_SECONDS):
            _print_line(second, jobs, workers)
            shown_at, shown_jobs, shown_workers = second, jobs, workers
        if not jobs and not workers:
            return
        time.sleep(POLL_SECONDS)
    raise SystemExit(f"{shown_jobs} jobs and {shown_workers} workers are left after {deadline_seconds:g} s; "
                     "run ./run up, which says why a worker does not start")


def _sample(call: Call) -> tuple[int, int]:
    """Returns the number of jobs that have not ended, and of workers."""
    stats = call("GET", "/stats")
    ended = sum(stats["jobs"][state] for state in ("completed", "failed", "cancelled"))
    return stats["jobs"]["accepted"] - ended, len(stats["workers"])


def _print_line(second: float, jobs: int, workers: int) -> None:
    print(f"  {second:6.1f}  {jobs:9}  {workers} {'#' * workers}".rstrip(), flush=True)
