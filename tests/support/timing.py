# SPDX-License-Identifier: Apache-2.0
"""Ways to test the order of events without depending on the speed of the machine.

A test may assert a minimum duration. Upper bounds belong in loadtest/benches/reactions.py; a test has only deadlines
that are far beyond what a slow machine needs.
"""

import psutil

from harness import eventually, thread_states

# A long poll ends by its own timer after 55 s at the latest. A client that asks for that and gives up earlier can
# only have been answered because of an event.
LONGEST_WAIT = 55
BEFORE_LONGEST_WAIT = 50


def start_holding_worker(fleet, **settings):
    """A worker whose executors are frozen: a job that it claims stays in progress, however short, until release()."""
    worker = fleet.start_worker(MILLRACE_LOG="debug", **settings)
    hold(worker, settings.get("MILLRACE_SLOTS", 1))
    return worker


def hold(worker, slots):
    """Freezes the executors of a newly started worker, which must run with MILLRACE_LOG=debug."""
    eventually(lambda: len(worker.events("executor-ready")) >= slots, deadline=20, what="the executors are ready")
    for executor in _executors(worker):
        executor.suspend()
        eventually(lambda pid=executor.pid: set(thread_states(pid)) == {"T"}, what="the executor is frozen")


def busy_executor(worker):
    """Waits until one of the worker's executors has computed for half a second, and returns it as a psutil.Process."""
    return eventually(lambda: next((each for each in _executors(worker) if each.cpu_times().user > 0.5), None),
                      what="an executor that computes")


def release(worker):
    """Lets the jobs of a holding worker run."""
    for executor in _executors(worker):
        executor.resume()


def _executors(worker):
    """Also finds the executors of a worker that was started through a wrapper such as unshare."""
    descendants = psutil.Process(worker.pid).children(recursive=True)
    return [process for process in descendants if process.name().startswith("millrace-exec")]
