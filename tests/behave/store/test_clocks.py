# SPDX-License-Identifier: Apache-2.0
"""Clocks that are set back, or differ. A step back leaves times in Redis that are ahead of its clock, as here."""

import datetime
import pathlib
import subprocess

import pytest

from harness import IS_SANITIZED, eventually
from store_scripts import DAY, KIND, make_pending, server, store  # noqa: F401  (fixtures)

HOUR_MS = 3_600_000
EVERY_MINUTE = {"cron": "* * * * *", "job": {"kind": "spin", "params": {"seconds": 0}}}


def redis_seconds_until(fleet, text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp() - fleet.servers.store().time()[0]


def test_settling_ends_in_time_after_a_step_back(store):
    store.epoch = str(int(store.epoch) + HOUR_MS * 1000)
    store.r.set("epoch", store.epoch)
    store.r.set("settling", 1, px=HOUR_MS)
    store.call("settled", "gateway")
    assert store.ttl("settling") <= 7000


def test_lock_of_a_stopped_leader_ends_in_time_after_a_step_back(store):
    store.r.set("leader", "stopped", px=HOUR_MS)
    store.call("overdue", "new", DAY)
    assert store.ttl("leader") <= 3000


def test_dead_worker_disappears_in_time_after_a_step_back(store):
    keys = "worker:dead", "slots:dead"
    make_pending(store)  # so that the store knows the kind
    store.r.zadd("workers", {"dead": store.now() + HOUR_MS})
    for key in keys:
        store.r.set(key, "{}", px=HOUR_MS)
    store.call("settled", "gateway")
    assert max(map(store.ttl, keys)) <= 5000 and not store.r.zcount("workers", store.now() + 1, "+inf")


def test_rate_limit_holds_a_sender_for_at_most_one_window_after_a_step_back(store):
    store.r.set("quota:rate:ann", (store.now() + HOUR_MS) * 1000, px=HOUR_MS)
    store.ask("quota", verb="rate", sender="ann", max=10, window_ms=60_000, count=1)
    assert int(store.r.get("quota:rate:ann")) // 1000 <= store.now() + 60_001


def test_schedule_that_was_planned_under_a_later_date_is_due_at_its_next_time(fleet):
    first = fleet.start_gateway()
    schedule = fleet.call("POST", "/schedules", json=EVERY_MINUTE).json()["id"]
    first.stop()
    redis = fleet.servers.store()
    late = redis.time()[0] // 60 * 60_000 + 365 * 24 * HOUR_MS
    redis.pipeline().hset(f"schedule:{schedule}", "due", late).zadd("schedules", {schedule: late}).execute()
    second = fleet.start_gateway()
    path = f"/schedules/{schedule}"
    eventually(lambda: redis_seconds_until(fleet, fleet.call("GET", path, second).json()["next"]) <= 61)
    assert redis.zscore("schedules", schedule) < late


@pytest.mark.skipif(IS_SANITIZED, reason="a sanitizer's library must be loaded first")
def test_gateway_with_a_slow_clock_keeps_deadlines_delays_and_schedules(fleet, tmp_path):
    source = pathlib.Path(__file__).parents[1] / "launcher" / "early_clock.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "early.so", source], check=True)
    gateway = fleet.start_gateway(within=["env", f"LD_PRELOAD={tmp_path}/early.so"])
    fleet.start_worker()
    assert eventually(lambda: gateway.events("clock-differs"))[0]["ahead_ms"] < -71 * HOUR_MS
    assert fleet.wait_end(fleet.submit("spin", seconds=0, delay=1, deadline=3600))["state"] == "completed"
    assert redis_seconds_until(fleet, fleet.call("POST", "/schedules", json=EVERY_MINUTE).json()["next"]) > -3600
    assert len(gateway.events("clock-differs")) == 1
