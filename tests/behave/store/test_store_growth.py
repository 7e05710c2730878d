# SPDX-License-Identifier: Apache-2.0
"""drain.lua gives a job more memory once, whatever is repeated or lost."""

import json

import pytest
from store_scripts import make_pending, server, store  # noqa: F401


def grow(store, lease):
    return store.of_owner("drain", lease, "grown", 100, 200, "too small")


@pytest.mark.parametrize("lost", ["nothing", "claim", "record"])
def test_a_repeated_call_grows_once(store, lost):
    job = make_pending(store, deadline=store.now() + 600_000)
    before = store.snapshot()
    lease = store.leased(job)
    assert grow(store, lease) == "ok"
    if lost == "claim":
        store.roll_back(before)
        store.new_epoch()
    elif lost == "record":
        store.lose_all()
    assert grow(store, lease) == "ok"
    assert store.r.hmget(f"job:{job.id}", "state", "memory", "attempt", "grown", "deadline") == [
        b"pending", b"200", b"0", b"%d 100 " % lease.started, None]
    store.leased(job, "w2")
    assert grow(store, lease) == "stale"


def test_a_cancelled_job_does_not_grow(store):
    job = make_pending(store)
    lease = store.leased(job)
    store.cancel(job)
    assert grow(store, lease) == "cancelled" and "memory" not in store.record(job)


@pytest.mark.parametrize("memory", [b"", b',"memory":"100"'])
def test_the_stored_message_gets_the_size(store, memory):
    line = b'{"id":"a","epoch":1799441708043256%s,"memory_max":"900","values":"{\\"memory\\":\\"1\\"}","body":14}'
    body = b'\0,"memory":"1"'
    job = make_pending(store)
    store.r.hset(f"job:{job.id}", "message", line % memory + b"\n" + body)
    assert grow(store, store.leased(job)) == "ok"
    grown, rest = store.r.hget(f"job:{job.id}", "message").split(b"\n")
    assert (json.loads(grown), rest) == (json.loads(line % b',"memory":"200"'), body)
