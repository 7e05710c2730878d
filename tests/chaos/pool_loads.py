# SPDX-License-Identifier: Apache-2.0
"""Loads whose jobs grow or belong to the pool `large`.

Most only compare their limit with the size that they pretend to need, so that a run takes little memory.
"""

import contextlib
import functools
import itertools
import time

import redis

from loads import python_calls
from testbed import DEFAULT_POOL_MIB, LARGE_POOL_MIB

SCRIPT = ("sleep $2; mib=${MILLRACE_MEMORY_MIB:-$(($(ulimit -d) / 1024))}; "  # the variable comes with memory_max
          "[ $mib -ge $1 ] || { echo out of memory >&2; exit 1; }; echo $POOL $mib; cat $3")
FIRST_MIB, LARGE_MIB = DEFAULT_POOL_MIB // 4, DEFAULT_POOL_MIB * 2
MOST_MIB = LARGE_POOL_MIB // 2
MISPLACED = """
local found = {}
for pool, index in pairs({default = 'ix:run', large = 'ix:run-large'}) do
    for _, id in ipairs(redis.call('ZRANGE', index, 0, -1)) do
        local r = redis.call('HMGET', 'job:' .. id, 'state', 'placed', 'finished')
        if not r[1] or r[3] and r[1] ~= 'in-progress' or (r[2] or 'default') ~= pool then
            found[#found + 1] = string.format('%s has %s: %s, placed %s', index, id, r[1] or '-', r[2] or '-')
        end
    end
end
return found"""


def judge(pool, mib, record, is_whole):
    """The verdict on the record of an ended job. `is_whole`: Redis has lost none of its attempts."""
    attempts = record.get("attempts", [])
    if record["state"] == "cancelled":
        return ""
    if record["pool"] != pool:
        return "wrong pool"
    if record["memory"] != mib << 20:
        return "wrong size"
    for before, after in itertools.pairwise(attempts if is_whole else ()):
        has_grown = before["ended_by"] == "memory" and before["memory"] < record["memory"]
        if after["memory"] != before["memory"] * (2 if has_grown else 1):
            return "wrong size"
        if has_grown and after["number"] != before["number"]:
            return "growth cost an attempt"
    return ""


def submit(user, first_mib, needed_mib, ends=("completed",), **params):
    """Half of the jobs have an input, which is only in their message; Redis keeps the messages of the others."""
    mib = min(needed_mib, MOST_MIB)
    pool = params.get("pool") or ("large" if mib > DEFAULT_POOL_MIB else "default")
    text = user.rng.choice(("", user.name()))
    params |= user.rng.choice(({}, {}, {"delay": 1}, {"delay": 3}))
    if needed_mib > first_mib:
        params["memory_max"] = f"{MOST_MIB}M"
    job = user.submit("run", text.encode(), f"{pool} {mib}\n{text}".encode().__eq__, ends, memory=f"{first_mib}M",
                      arg=["sh", "-c", SCRIPT, "sh", needed_mib, user.rng.choice((0, 0, 0.3)), "{in}"], **params)
    if job:
        job.pool, job.judge = pool, functools.partial(judge, pool, mib)
        job.changes_pool = "pool" not in params and first_mib <= DEFAULT_POOL_MIB < mib
    return job


def change_pool(user):
    submit(user, FIRST_MIB, LARGE_MIB)


def pool_growing(user):
    submit(user, FIRST_MIB, user.rng.choice((FIRST_MIB * 2, LARGE_MIB, LARGE_MIB, MOST_MIB)))


def pool_by_size(user):
    submit(user, LARGE_MIB, user.rng.choice((LARGE_MIB, MOST_MIB)))


def pool_by_name(user):
    """These would also fit the pool `default`."""
    submit(user, FIRST_MIB, user.rng.choice((FIRST_MIB, FIRST_MIB * 2)), pool="large")


def pool_cancel(user):
    if job := submit(user, FIRST_MIB, MOST_MIB, ("completed", "cancelled")):
        time.sleep(user.rng.random() * 3)
        user.cancel(job)


def pool_retry(user):
    """Even memory_max is too little."""
    job = submit(user, DEFAULT_POOL_MIB, MOST_MIB * 2, ("failed: command-failed", "failed: out-of-memory"), attempts=1)
    if job and user.watch(job):
        user.client.request("POST", f"/jobs/{job.id}/retry")


def pool_real_memory(user):
    """A program that the worker must end for its memory, until its limit is 128 MiB."""
    source = ("import os, time; data = b'x' * (70 << 20); "
              "time.sleep(50 * (int(os.environ['MILLRACE_MEMORY_MIB']) < 128)); print(os.environ['POOL'])")
    job = user.submit("run", b"", b"default\n".__eq__, memory="64M", memory_max="1G", arg=["python3", "-c", source])
    if job:
        job.pool, job.judge = "default", functools.partial(judge, "default", 128)


def pool_calls(user):
    python_calls(user, FIRST_MIB * 2, LARGE_MIB, pool="large")


def pool_indexes(user):
    """At any moment, an index has only the live jobs of its pool."""
    with contextlib.suppress(redis.RedisError):
        user.ledger.unexpected.extend(user.testbed.store.client().eval(MISPLACED, 0))


POOL_LOADS = (  # as LOADS
    (pool_growing, 3), (pool_by_size, 1), (pool_by_name, 1.5), (pool_cancel, 0.5), (pool_retry, 0.5),
    (pool_real_memory, 0.3), (pool_calls, 0.5), (pool_indexes, 2))
