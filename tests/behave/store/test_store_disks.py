# SPDX-License-Identifier: Apache-2.0
"""What workers with faulty disks mean for the store's advice, and for scaling."""

import json

import pytest
from store_scripts import DAY, Store, server  # noqa: F401 - a fixture

NEVER = 2**50
CONTINUE = 0
SOUND, BROKEN = {"tmp": {"free": 1 << 30}}, {"tmp": {"free": 0, "error": "full"}}
WORKING, DOWN = {"environment sh": {}}, {"environment sh": {"error": "gone", "is_down": True}}
IO_ERROR = {"claimed": 1, "uses_tmp": True, "blames_disk": True, "room": 0}


@pytest.fixture
def store(server):  # noqa: F811 - the imported fixture
    server.flushall()
    return Store(server)


def offer(entries):
    return {"kinds": {"run": True}, "entries": entries, "glibc": "2.36", "machine": "x86_64", "default_memory": 1}


def join(store, name, disks, entries=WORKING, **more):
    """The worker stays alive, however slow the test is."""
    profile = {"slots": 4, "kinds": ["run", "hash"], **more}
    broken = {disk: "error" in disks.get(disk, {}) for disk in ("tmp", "blobs")}
    store.beat_as(name, profile | ({"broken": broken} if any(broken.values()) else {}),
                  profile | {"host": name, "lacks": [], "disks": disks})
    store.ask("offer", worker=name, offer=json.dumps(offer(entries)))
    store.r.persist(f"worker:{name}")
    for key in "workers", "work:census:seen", *store.r.keys("work:offer:*"):
        store.r.zadd(key, {name: NEVER}, xx=True)
        store.r.persist(key)


def add_job(store, name="job", kind="run"):
    store.r.hset(f"job:{name}", mapping={"state": "pending", "kind": kind, "sender": "ann", "created": 1})
    store.r.zadd(f"ix:{kind}", {name: 1})


def ask(store, name, entries=WORKING, env="sh", **more):
    """Returns the advice, and its sentence if it has one."""
    question = {"offer": offer(entries), "learned": {}, "slots": 4, "unfit_ms": DAY, "disks": SOUND, **more}
    return store.call("unfit", "job", json.dumps({"env": env}), name, name, json.dumps(question))[2:]


def wanted(store, kind="run"):
    return json.loads(store.ask("demand", horizon=240, queues=json.dumps({kind: {"ready": 0}})).data)[kind]["slots"]


@pytest.mark.parametrize(("jobs", "broken", "slots"), [(0, 1, 0), (1, 0, 1), (1, 1, 5), (1, 6, 13), (20, 6, 40)])
def test_scaling_replaces_broken_workers_up_to_a_bound(store, jobs, broken, slots):
    for number in range(jobs):
        add_job(store, f"job{number}")
    for number in range(broken):
        join(store, f"w{number}", BROKEN)
    assert wanted(store) == slots


def test_scaling_replaces_only_live_workers_that_pass_on_jobs_of_the_queue(store):
    add_job(store)
    add_job(store, "other", "hash")
    join(store, "elsewhere", BROKEN, pool="large")
    join(store, "drained", BROKEN, drained=True)
    for disks, slots in (BROKEN, (5, 1)), (SOUND, (1, 1)), ({"blobs": BROKEN["tmp"]}, (5, 5)):
        join(store, "a", disks)
        assert (wanted(store), wanted(store, "hash")) == slots
    store.r.zadd("work:census:seen", {"a": 1})
    assert wanted(store) == 1


def test_a_missing_program_is_not_blamed_on_the_disk(store):
    add_job(store)
    join(store, "b", SOUND)
    sentence = ask(store, "a", DOWN, learned={"is_certain": True}, disk_error=IO_ERROR)[1]
    assert "a lacks a working environment sh (gone)" in sentence
    assert ask(store, "a") == [CONTINUE], "after the repair"


def test_no_failure_is_announced_while_a_fitting_worker_has_a_broken_disk(store):
    add_job(store)
    assert "it fails after" in ask(store, "a", DOWN, learned={"is_certain": True})[1]
    join(store, "b", BROKEN)
    assert ask(store, "a", DOWN)[1].endswith("the workers that have it lack a suitable disk")


def test_a_job_in_place_names_the_broken_disk_of_another_worker(store):
    add_job(store)
    join(store, "b", BROKEN, {"environment in place": {"owner": "ann"}})
    assert "b lacks a working disk (full)" in ask(store, "a", env="in place")[1]


@pytest.mark.parametrize(("error", "runs"), [({}, 3), ({"room": 1 << 30}, 1), ({"room": 1, "is_crowded": True}, 21)])
def test_a_job_that_meets_an_error_on_every_disk_ends(store, error, runs):
    """The worker sets is_own when the job has had its 20 reruns."""
    add_job(store)
    for name in "abcde":
        join(store, name, SOUND)
    for run in range(1, runs + 1):
        name = next(one for one in "abcde" if ask(store, one) == [CONTINUE])
        disk_error = IO_ERROR | {"claimed": run, "is_of_program": True, "is_own": run > 20} | error
        assert (ask(store, name, disk_error=disk_error) == [CONTINUE]) == (run == runs)


def test_a_job_is_not_repeated_again_and_again_on_a_disk_that_has_become_nearly_full(store):
    add_job(store)
    low = {"tmp": {"free": 1 << 20, "nearly_full": True}}
    for run, disks in enumerate([SOUND, low, low, low], 1):
        advice = ask(store, "a", disks=disks, disk_error=IO_ERROR | {"claimed": run, "is_of_program": True})
        assert (advice == [CONTINUE]) == (run == 4)


def test_after_three_sound_disks_a_job_goes_only_to_a_larger_one(store):
    """On each of many equal workers it would otherwise spend a rerun."""
    add_job(store)
    larger = {"tmp": {"free": 1 << 40}}
    for name in "abcd":
        join(store, name, SOUND)
    join(store, "large", larger)
    for name in "abc":
        assert ask(store, name, disk_error=IO_ERROR | {"is_of_program": True}) != [CONTINUE]
    assert ask(store, "d") != [CONTINUE] and ask(store, "large", disks=larger) == [CONTINUE]


def test_why_a_job_was_passed_on_applies_to_all_jobs_of_its_listed_command(store):
    """The command's parameters are named like those of the kind run."""
    for name in "job", "next":
        add_job(store, name, "command")
        params = {"command": "blast", "build": name, "packages": name, "program": name}
        store.r.hset(f"job:{name}", "params0", json.dumps(params))
    question = {"offer": offer({}) | {"kinds": {"command": True}}, "learned": {"is_certain": True}, "slots": 4,
                "unfit_ms": DAY, "disks": SOUND}
    sentence = store.call("unfit", "job", '{"command":"blast"}', "w", "w", json.dumps(question))[3]
    assert "blast" in sentence
    assert json.loads(store.ask("why", id="next").data)["unfit"] == sentence
