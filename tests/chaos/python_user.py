# SPDX-License-Identifier: Apache-2.0
"""A user's program that makes calls through two Executors: python_user.py SEED [FIRST_MIB LARGE_MIB]

It waits for every future, and prints a line of JSON, [verdict, detail], for each that has no value or a wrong one.
With the sizes, its calls must run in the pool `large`: some grow into it, and the others name it.
"""

import ctypes
import json
import os
import random
import sys
import time

import numpy

import millrace
from millrace._executor import dispatcher

PROCESS_NAME = "chaos-calls"  # as in program_faults.py
PR_SET_NAME = 15
ROUNDS = 2
NUMBERS = 40_000  # large enough to be stored as a blob
NO_SPACE = 507


def initialize(owner):
    """Marks the process, for the faults and for the calls."""
    ctypes.CDLL(None).prctl(PR_SET_NAME, PROCESS_NAME.encode(), 0, 0, 0)
    if os.environ.setdefault("OWNER", owner) != owner:
        raise RuntimeError("this process has run the initializer of another Executor")


def echo(number, seconds):
    time.sleep(seconds)
    return os.environ["OWNER"], number


def scaled(array, factor):
    return array * factor


def total(array):
    return int(array.sum())


def needing(mib, number):
    if int(os.environ.get("MILLRACE_MEMORY_MIB", 0)) < mib:
        raise MemoryError
    return os.environ["POOL"], number


def submit_round(executor, owner, rng):
    """Returns pairs of a future and its expected value."""
    array = numpy.arange(NUMBERS) + rng.randrange(10**6)
    durations = rng.choices((0, 0.02, 0.4), (15, 4, 1), k=12)  # a slow call takes a job beyond its time budget
    calls = [(executor.submit(echo, number, seconds), (owner, number)) for number, seconds in enumerate(durations)]
    shared = executor.put(array)
    tripled = executor.submit(scaled, shared, 3)
    small = executor.submit(total, shared)
    return calls + [(executor.submit(total, array), total(array)), (small, total(array)), (tripled, array * 3),
                    (executor.submit(total, tripled), 3 * total(array)),
                    (executor.submit(echo, small, 0), (owner, total(array)))]


def report(error):
    """A request that a full disk or store refuses has not been accepted, so nothing was promised."""
    if not isinstance(error, millrace.MillraceError):
        print(json.dumps([f"call raised {type(error).__name__}", str(error)]))
    elif getattr(error, "status", None) != NO_SPACE:
        print(json.dumps([f"call failed: {getattr(error, 'code', type(error).__name__)}", str(error)]))


def check(future, expected):
    try:
        value = future.result()
    except Exception as error:
        report(error)
        return
    if not (numpy.array_equal(value, expected) if isinstance(expected, numpy.ndarray) else value == expected):
        print(json.dumps(["wrong result", f"job {future.job}: {value!r} instead of {expected!r}"]))


def call_in_pool(seed, first_mib, large_mib):
    common = {"initializer": initialize, "initargs": (seed,), "memory": f"{first_mib}M"}
    with millrace.Executor(memory_max=f"{large_mib}M", **common) as growing, \
            millrace.Executor(pool="large", **common) as named:
        calls = [(growing, large_mib), (named, 0)] * 3
        futures = [executor.submit(needing, mib, number) for number, (executor, mib) in enumerate(calls)]
        for number, future in enumerate(futures):
            check(future, ("large", number))


def call_in_rounds(seed):
    rng, owners = random.Random(seed), (f"{seed} first", f"{seed} second")
    with millrace.Executor(initializer=initialize, initargs=owners[:1]) as first, \
            millrace.Executor(initializer=initialize, initargs=owners[1:]) as second:
        for _ in range(ROUNDS):
            for future, expected in submit_round(first, owners[0], rng) + submit_round(second, owners[1], rng):
                check(future, expected)


if __name__ == "__main__":
    dispatcher.LOSSES_MAX = 0  # it would hide a lost job by submitting its calls again
    try:
        if sys.argv[2:]:
            call_in_pool(sys.argv[1], *map(int, sys.argv[2:]))
        else:
            call_in_rounds(sys.argv[1])
    except millrace.MillraceError as failure:  # of put() or Executor()
        report(failure)
