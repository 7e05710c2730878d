# SPDX-License-Identifier: Apache-2.0
"""The entry `builtin` of demand.lua: one number for the built-in kinds, less the resident workers (builtin.lua)."""

import json

import pytest

from demand_records import BUILTIN, Records
from store_scripts import server  # noqa: F401  (a fixture)

POD, RESIDENT = "pod-1-1800000000", "resident-1-1800000000"


@pytest.fixture
def records(server):  # noqa: F811
    server.flushall()
    return Records(server)


def beat(records, name, **members):
    profile = json.dumps({"slots": 4, "kinds": BUILTIN, "in_pod": True} | members)
    records.beat(name, profile)


def start_resident(records, **members):
    beat(records, RESIDENT, **{"slots": 1, "resident": 1} | members)


def slots(records, **queue):
    return records.builtin(**queue)["slots"]


def test_the_sum_is_rounded_once(records):
    for kind in BUILTIN:
        records.kind = kind
        records.waiting(7, seconds=10)
    assert slots(records) == 2  # 280 s in a horizon of 240; each kind alone asks for 1


def test_one_slot_stands_by_for_all_and_a_resident_provides_it(records):
    for kind in BUILTIN:
        records.kind = kind
        records.completed(1, age=1)
    found = records.builtin()
    assert (found["slots"], found["standby"]) == (1, True)
    start_resident(records)
    assert slots(records) == 0


def test_a_paused_kind_holds_no_pods_and_the_others_count(records):
    for kind, count in ("hash", 100), ("image", 3):
        records.kind = kind
        records.waiting(count, seconds=600)
    assert slots(records) == 103
    records.r.hset("paused", "hash", 1)
    assert slots(records) == 3


def test_a_senders_limit_is_for_all_kinds(records):
    records.r.hset("slot-limits", "ann", 5)
    for kind in BUILTIN:
        records.kind = kind
        records.waiting(4, seconds=600, sender="ann")
    assert slots(records) == 5


@pytest.mark.parametrize("members, provided", [
    ({}, 1), ({"resident": 0}, 0), ({"drained": True}, 0), ({"broken": {"blobs": True}}, 0), ({"kinds": ["hash"]}, 0),
    ({"kinds": [*BUILTIN, "run"]}, 0)],
    ids=["ready", "unready", "drained", "broken disk", "lacks kinds", "runs programs"])
def test_only_a_ready_resident_is_subtracted(records, members, provided):
    records.waiting(3, seconds=600)
    start_resident(records, **members)
    found = records.builtin()
    assert (found["slots"], found["resident"]) == (3 - provided, provided)


def test_a_resident_that_stops_beating_provides_nothing_and_is_no_dead_node(records):
    records.waiting(1, seconds=1)
    start_resident(records)
    assert slots(records, in_pod=True) == 0
    for _ in range(2):
        records.now += 30_000
        assert slots(records, in_pod=True) == 1


def test_a_resident_does_not_hide_that_the_first_pod_is_overdue(records):
    records.waiting(3, seconds=600)
    for _ in range(7):
        records.now += 30_000
        start_resident(records)
        found = slots(records, in_pod=True)
    assert found == 2 + 4


@pytest.mark.parametrize("name, members, entry", [(RESIDENT, {"slots": 1, "resident": 1}, "spin"),
                                                  (POD, {"kinds": ["spin"]}, "builtin")])
def test_no_entry_reports_a_dead_node_while_other_workers_do_its_work(records, name, members, entry):
    records.kind = "spin"
    records.running(1, seconds=1500, owner=f"{name}-0")
    for _ in range(7):
        records.now += 30_000
        beat(records, name, **members)
        assert records.builtin(in_pod=True, entry=entry)["slots"] == 1


@pytest.mark.parametrize("name, needed", [(RESIDENT, 10), (POD, 20)])
def test_a_slow_job_on_the_resident_does_not_lengthen_those_that_wait(records, name, needed):
    start_resident(records)
    beat(records, POD)
    records.running(1, seconds=20, elapsed=40, owner=f"{name}-0")
    records.waiting(123, seconds=20)
    assert slots(records) == needed


def test_a_job_that_runs_alone_on_the_resident_keeps_no_pod(records):
    start_resident(records)
    beat(records, POD)
    records.running(1, seconds=600, alone=1, owner=f"{RESIDENT}-0")
    assert slots(records) == 0


@pytest.mark.parametrize("kind", ["spin", "matrix"])
@pytest.mark.parametrize("seconds, elapsed, needed", [(20, 0, 0), (1500, 0, 1), (2, 20, 0), (2, 250, 1)])
def test_the_shortest_job_needs_a_pod_while_the_resident_runs_a_long_one(records, kind, seconds, elapsed, needed):
    start_resident(records)
    records.kind = "spin"
    records.running(1, seconds=seconds, elapsed=elapsed, owner=f"{RESIDENT}-0")
    assert slots(records) == 0
    records.kind = kind
    records.bundled(1)
    assert slots(records) == needed


@pytest.mark.parametrize("seconds, elapsed, needed", [(600, 0, 1), (None, 0, 1), (1, 20, 1), (1, 0, 0)])
def test_an_idle_resident_does_not_replace_the_pod_of_a_long_job(records, seconds, elapsed, needed):
    start_resident(records)
    beat(records, POD)
    records.running(1, seconds=seconds, elapsed=elapsed, owner=f"{POD}-0", params0="x")
    assert slots(records) == needed


def test_the_size_of_a_worker_is_never_that_of_the_resident(records):
    records.waiting(9, seconds=600)
    start_resident(records)
    assert "workers" not in records.builtin()
    beat(records, POD)
    assert records.builtin()["workers"] == 2
