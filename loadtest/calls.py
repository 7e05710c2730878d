# SPDX-License-Identifier: Apache-2.0
"""Prints the seconds that a number of Python calls take. The fleet is the one at MILLRACE_URL.

calls.py fleet COUNT   calls a function of 10 ms on the fleet
calls.py pool COUNT    calls the same function in a local pool of two processes
calls.py jobs COUNT    runs jobs on the fleet that only import NumPy
"""

import concurrent.futures
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "clients", "python"))

import millrace  # noqa: E402

CALL_SECONDS = 0.01
PROCESSES = 2


def compute(number: int) -> int:
    """Uses CALL_SECONDS of CPU time, regardless of other load on the core."""
    end = time.thread_time() + CALL_SECONDS
    while time.thread_time() < end:
        pass
    return number


def run_jobs(count: int) -> None:
    client, began = millrace.Client(), time.monotonic()
    for job in [client.submit("run", b"", arg=["python3", "-c", "import numpy"]) for _ in range(count)]:
        job.result()
    print(time.monotonic() - began)


def main(side: str, calls: int) -> None:
    if side == "jobs":
        run_jobs(calls)
        return
    pool = millrace.Executor() if side == "fleet" else concurrent.futures.ProcessPoolExecutor(PROCESSES)
    with pool:
        list(pool.map(compute, range(PROCESSES)))  # warm up both processes
        began = time.monotonic()
        assert list(pool.map(compute, range(calls))) == list(range(calls))
        print(time.monotonic() - began)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
