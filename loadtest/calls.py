# SPDX-License-Identifier: Apache-2.0
"""calls.py fleet|pool CALLS: seconds for so many calls of a function of 10 ms, by a fleet or by a local process pool.

The fleet is that of MILLRACE_URL. The pool has two processes.

calls.py jobs JOBS: the same for so many jobs that import NumPy and do nothing.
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
    """Keeps a core busy for as long, whatever else runs on it."""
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
        list(pool.map(compute, range(PROCESSES)))  # both have started
        began = time.monotonic()
        assert list(pool.map(compute, range(calls))) == list(range(calls))
        print(time.monotonic() - began)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
