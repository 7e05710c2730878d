# SPDX-License-Identifier: Apache-2.0
"""Summaries of the fleet agree with the workers' beats, without reading each."""

import hashlib

import pytest
from store_scripts import pack, server, store  # noqa: F401

from harness import eventually

NEVER = 2**50


def profile(slots, drained=False, slot_memory=1):
    return {"slots": slots, "slot_memory": slot_memory, "drained": drained, "kinds": ["run"]}


def set_last_beat(store, name, ms):
    for key in ("workers", "work:census:seen"):
        store.r.zadd(key, {name: ms}, xx=True)


def beat(store, name, slots, busy, **more):
    own = profile(slots, **more)
    store.beat_as(name, own, own | {"busy": busy}, busy)
    store.r.persist(f"worker:{name}")
    set_last_beat(store, name, NEVER)


def summary(store):
    return store.stats("profiles")


def history(store):
    return store.ask("history_append", wants_text=True).data


def test_workers_are_counted_as_they_change_leave_and_die(store):
    for name, slots, busy in (("a", 4, 1), ("b", 4, 0), ("c", 64, 9), ("a", 4, 3), ("a", 4, 3)):
        beat(store, name, slots, busy)
    assert summary(store)["totals"] == {"count": 3, "busy": 2, "slots": 72, "busy_slots": 12}
    assert len(summary(store)["workers"]) == 2 and history(store) == "3 72 12"
    store.ask("leave", worker="a")
    beat(store, "b", 4, 1, drained=True)
    set_last_beat(store, "c", store.now() - 5000)
    assert summary(store)["workers"] == [profile(4, drained=True)] and history(store) == "1 4 1"


@pytest.mark.parametrize("call", [("stats", pack({"detail": "none", "pools": "{}"})),
                                  ("stats", pack({"detail": "profiles", "pools": "{}"})),
                                  ("history_append", pack({"wants_text": True})),
                                  ("offer", pack({"worker": "w0", "offer": '{"entries":{},"kinds":{}}'}))],
                         ids=["none", "profiles", "history", "offer"])
def test_no_beats_are_read(store, call):
    for number in range(20):
        beat(store, f"w{number}", 64, number)
    store.r.config_resetstat()
    assert store.call(*call)[0] == "ok"
    assert store.r.info("commandstats")["cmdstat_get"]["calls"] < 5


@pytest.mark.parametrize("sizes", [(100, 400), (400, 100)])
def test_of_workers_with_equal_slots_the_one_with_more_memory_is_the_largest(store, sizes):
    for size in sizes:
        beat(store, f"w{size}", 4, 0, slot_memory=size)
    store.r.hset("count", "accepted:run", 1)
    store.r.zadd("ix:run", {"large": 1})
    store.r.hset("job:large", "memory", 800)
    assert store.stats()["kinds"]["run"]["slots"] == 2
    store.lose_all()  # the fixture would check the incomplete record


def test_a_shared_answer_serves_only_workers_that_have_made_this_offer_before(store):
    offer = '{"entries":{},"kinds":{}}'
    cache = "work:lacks:" + hashlib.sha1(offer.encode()).hexdigest()
    store.ask("offer", worker="known", offer=offer)
    store.r.set(cache, '["shared"]')
    assert store.ask("offer", worker="known", offer=offer).data == '["shared"]'
    assert store.ask("offer", worker="new", offer=offer).data == "[]"
    eventually(lambda: not store.r.exists(cache))
