# SPDX-License-Identifier: Apache-2.0
"""The walk through records, indexes and counters for GET /audit. Each gateway that wants its result runs steps."""

import json

import pytest
from store_scripts import (DAY, KIND, Job, Store, make_pending, many_pending, server,  # noqa: F401  (some are fixtures)
                           store)

STEP = 250


def step(store, since=0):
    return json.loads(store.call("audit", "walk", since)[1])


def walk(store):
    """Runs a whole walk. Returns its findings by id, its last answer, and the number of steps."""
    steps, part = 1, step(store)
    while not part["is_over"]:
        steps, part = steps + 1, step(store, part["since"])
    return {each["id"]: each["why"] for each in part["found"]}, part, steps


@pytest.mark.parametrize("is_allowed", [True, False])
def test_the_walk_finds_inconsistent_jobs_among_many_consistent_ones(store, is_allowed):
    """The walk also works for a Redis user without the right to SORT_RO."""
    store.r.execute_command("ACL", "SETUSER", "default", "+sort_ro" if is_allowed else "-sort_ro")
    group = store.make_set()
    jobs = [make_pending(store, group=group if n % 2 else None) for n in range(6)]
    store.leased(jobs[0])
    many_pending(store, 2 * STEP)
    assert walk(store)[0] == {}
    gone, ended, expiring, intact = jobs[1:5]
    backup = {key: store.r.dump(key) for key in [*(f"job:{job.id}" for job in jobs), f"set-live:{group}"]}
    store.r.delete(f"job:{gone.id}")
    store.r.hset(f"job:{ended.id}", "state", "completed")
    store.r.pexpire(f"job:{expiring.id}", DAY)
    store.r.zrem(f"set-live:{group}", expiring.id)
    found, part, steps = walk(store)
    assert steps >= 5 and part["owned"] == {KIND: 1} and part["outbox"] == {KIND: 0} and intact.id not in found
    assert found[gone.id] == "the index names it, and it has no record" and "as completed" in found[ended.id]
    assert found[expiring.id] == "it has not ended, and its record expires"
    assert "has accepted 3 jobs, and its states have 2" in found.pop(group) and len(found) == 3
    for key, value in backup.items():
        store.r.restore(key, 0, value, replace=True)
    store.r.execute_command("ACL", "SETUSER", "default", "+@all")


def test_gateways_share_a_walk_that_began_after_their_requests(store):
    many_pending(store, 3 * STEP)
    one_walk = walk(store)[2]
    first = step(store)
    lost = make_pending(store)
    record = store.r.dump(f"job:{lost.id}")
    while True:
        second = step(store)
        if second["since"] > first["since"]:
            break
    store.r.delete(f"job:{lost.id}")
    third = step(store)
    parts, steps = {}, 0
    while len(parts) < 3:
        for name, since in (("first", first["since"]), ("second", second["since"]), ("third", third["since"])):
            if name not in parts:
                steps += 1
                part = step(store, since)
                parts.update({name: part} if part["is_over"] else {})
    assert [each["id"] for each in parts["third"]["found"]] == [lost.id]
    assert steps < 2 * one_walk, "the gateways do not each run a walk"
    store.r.restore(f"job:{lost.id}", 0, record)


def test_an_abandoned_walk_expires(store):
    many_pending(store, 2 * STEP)
    step(store)
    assert 0 < store.ttl("work:audit") <= 60_000


def test_a_wrong_byte_sum_is_reported_only_if_it_does_not_change(store):
    jobs = [Job(store) for _ in range(STEP + 10)]
    for job in jobs:
        store.create(job)
        assert store.outbox(job) == "ok"
    assert walk(store)[0] == {}
    store.r.incrby("outbox:bytes", 7)
    assert list(walk(store)[0]) == ["outbox:bytes"]
    part = step(store)
    while not part["is_over"]:
        store.r.incrby("outbox:bytes", 1)
        part = step(store, part["since"])
    assert part["found"] == [] and part["moving"] == {"outbox": 1}
    store.r.set("outbox:bytes", len(jobs) * len(b"packed"))


def test_a_gap_begins_at_the_last_history_entry_and_older_gaps_are_merged_or_dropped(store):
    now = int(store.epoch) // 1000
    recent = [[now - 9000 + 1000 * n, now - 8500 + 1000 * n] for n in range(5)]
    store.r.mset({"epoch": (now - 4500) * 1000, "work:gaps": json.dumps([[1, 2], *recent])})
    store.r.xadd("history:10", {"fleet": ""}, id=f"{now - 2000}-0")
    older = [[recent[0][0], recent[1][1]], *recent[2:]]
    for _ in range(2):  # the second restart extends the gap: nothing was recorded in between
        store.new_epoch()
        assert walk(store)[1]["gaps"] == [*older, [now - 2000, int(store.epoch) // 1000]]


def test_a_running_program_reports_an_empty_redis_that_a_new_program_reached_first(store):
    known = int(store.epoch) - 1000
    store.r.flushall()
    store.boot()
    assert walk(store)[1]["gaps"] == []
    store.call("boot", known, epoch=store.run_id)
    assert walk(store)[1]["gaps"] == [[0, int(store.epoch) // 1000]]
