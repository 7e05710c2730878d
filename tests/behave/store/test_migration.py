# SPDX-License-Identifier: Apache-2.0
"""The steps that bring older data to the current format. test_store_list.py has those for the lists of jobs."""

import pytest

from store_scripts import Store, server  # noqa: F401  (a fixture)

RUNNING, WAITING, DAY = 1e13, 2e13, 86_400_000


@pytest.fixture
def store(server):  # noqa: F811
    """Without the audit of the usual fixture, since these tests write only the keys of one step."""
    server.flushall()
    return Store(server)


def fence(store):
    store.r.delete("run_id")
    store.r.set("run_id", store.run_id)
    store.boot(fence=1)


def migrate(store):
    """Each call is that of another gateway, as if the last one had died. Returns their number."""
    calls = 0
    while store.r.exists("works"):
        store.r.zadd("works", {"migrate": 1})
        assert store.step()[1] == "migrate"
        calls += 1
    assert store.r.hmget("run_id", "step", "cursor") == [None, None]
    return calls


def entries(store, key):
    return {name.decode(): score for name, score in store.r.zrange(key, 0, -1, withscores=True)}


def test_each_job_of_a_pool_ends_up_in_its_own_index(store):
    states = {"moved": "pending", "claimed": "in-progress", "retried": "retrying", "ended": "cancelled"}
    for job, state in states.items():
        store.r.hset(f"job:{job}", mapping={"state": state, "placed": "arm"})
    store.r.hset("job:plain", "state", "pending")
    store.r.sadd("work:pools", "arm", "large")
    store.r.zadd("ix:run", {"plain": 1, "moved": 2, "claimed": RUNNING + 3, "retried": 4, "ended": 5})
    store.r.zadd("ix:run-arm", {"claimed": 3, "retried": WAITING + 4, "ended": 5})
    store.r.zadd("ix:run-large", {f"expired-{number}": number for number in range(3000)})
    fence(store)
    assert migrate(store) > 10, "no call reads a whole index"
    assert entries(store, "ix:run") == {"plain": 1}
    assert entries(store, "ix:run-arm") == {"moved": 2, "claimed": RUNNING + 3, "retried": WAITING + 4}
    assert not store.r.exists("ix:run-large")


def test_schedules_hold_just_what_they_need_and_reach_the_backups(store):
    for schedule, blob in ("kept", "a"), ("restored", "b"):
        store.r.hset(f"schedule:{schedule}", "needs", blob)
        store.r.zadd("schedules", {schedule: 1})
    store.r.hset("schedule:needs", mapping={"kept": "a", "deleted": "c"})
    store.r.zadd("blob:a", {"schedule:kept": "inf"})
    store.r.zadd("blob:c", {"schedule:deleted": "inf"})
    fence(store)
    migrate(store)
    assert [list(entries(store, f"blob:{blob}")) for blob in "abc"] == [["schedule:kept"], ["schedule:restored"], []]
    assert store.schedule("changes", since=0).items[::2] == ["kept", "restored"]
    assert not store.r.exists("schedule:needs")


def test_a_scan_starts_over_in_another_process_of_redis(store):
    store.r.zadd("work:pulled", {f"expired-{number}": 2 for number in range(5000)})
    fence(store)
    while store.r.hget("run_id", "cursor") == b"0":
        store.step("migrate")
    store.r.hset("run_id", "id", "an earlier process")
    store.boot()
    assert store.r.hmget("run_id", "step", "cursor") == [b"5", b"0"]


@pytest.mark.parametrize("others", [0, 5000])
def test_groups_are_listed_and_expired_pulls_forgotten(store, others):
    store.r.mset({f"other:{number}": 1 for number in range(others)} | {"set:of another program": 1})
    store.r.hset("set:old", "created", 7)
    store.r.hset("job:there", "state", "completed")
    store.r.zadd("work:pulled", {"there": 1} | {f"expired-{number}": 2 for number in range(others + 1)})
    fence(store)
    migrate(store)
    assert (entries(store, "groups"), entries(store, "work:pulled")) == ({"old": 7}, {"there": 1})
