# SPDX-License-Identifier: Apache-2.0
"""Jobs that get a changed program, when Redis loses the change and gateways and workers repeat it."""

import json
import uuid

import pytest

import store_scripts
from store_scripts import DAY, KEPT_MAX, Job, server, store  # noqa: F401  (fixtures)

# ruff: noqa: F811  (the fixtures are imported)

OLD, NEW = "a" * 64, "b" * 64


@pytest.fixture(autouse=True)
def _kind_run(monkeypatch):
    monkeypatch.setattr(store_scripts, "KIND", "run")


def submit(store, group, state, **more):
    job = Job(store, group=group)
    line = {"id": job.id, "kind": "run", "group": group, "params": json.dumps({"program": OLD}, separators=(",", ":")),
            "index": "1", **more, "body": 0}
    packed = json.dumps(line, separators=(",", ":")) + "\n"
    assert store.call("create", job.id, "run", job.created, 0, 3, "", "", "", "", group, packed) == "ok"
    assert store.accept(job) == "ok"
    job.lease = store.leased(job) if state in ("in-progress", "failed") else None
    if state == "failed":
        store.fail(job.lease, why="permanent", packed=packed)
    elif state == "cancelled":
        store.cancel(job)
    assert store.state(job) == state
    return job


def replace(store, operation, *replay, environments=("",), **change):
    """Returns the numbers of jobs done and refused, and the start of the operation."""
    change = {"act": operation, "environments": dict.fromkeys(environments, True),
              **(change or {"program": NEW, "blob": "new-blob", "sender": ""})}  # as release 0.3.0 stores it
    begun = store.begin_bulk(operation, "replace", {"kind": "run", "change": change}, *replay)["begun_ms"]
    while store.step(f"act:{operation}", KEPT_MAX)[0]:
        pass
    bulk = store.bulk(operation)
    return bulk["jobs"], bulk["refused"], begun


def relay(store):
    """Takes the only message out of the outbox, and returns its job."""
    _, until, name, packed = store.call("outbox_take", 1000)
    store.call("outbox_done", name, until)
    job = Job(store, id=name)
    job.line = json.loads(packed.split("\n")[0])
    job.group, job.refs = job.line["group"], job.line.get("input", "")
    return job


def counts(store, group):
    view = store.view(group)
    return {state: view[state] for state in ("accepted", *store_scripts.STATES) if view[state]}


@pytest.mark.parametrize("state", ["pending", "in-progress", "failed", "cancelled"])
def test_replaced_job__leaves_the_group_and_its_message_runs_no_more(store, state):
    group = store.make_set()
    old = submit(store, group, state)
    store.close_set(group)
    assert replace(store, str(uuid.uuid4()))[:2] == (1, 0)
    new = relay(store)
    assert (json.loads(new.line["params"]), new.line["index"], new.line["replaces"]) == ({"program": NEW}, "1", old.id)
    assert store.claim(old, copy=uuid.uuid4().hex)[0] != "run"
    if state == "in-progress":
        assert store.finish(old.lease) != "ok"
    assert counts(store, group) == {"accepted": 1, "pending": 1}
    assert replace(store, str(uuid.uuid4()))[:2] == (0, 0), "it has this program already"
    assert store.finish(store.leased(new), with_pull=0) == "ok"
    assert counts(store, group) == {"accepted": 1, "completed": 1}
    assert store.view(group)["state"] == "ended"


@pytest.mark.parametrize("state", ["pending", "failed"])
@pytest.mark.parametrize("is_worker_first", [False, True])
def test_replacement_that_redis_lost__is_repeated_without_a_second_job(store, state, is_worker_first):
    group, operation = store.make_set(), str(uuid.uuid4())
    old = submit(store, group, state)
    store.close_set(group)
    before = store.snapshot()
    begun = replace(store, operation)[2]
    new = relay(store)
    store.roll_back(before)
    store.new_epoch()
    if is_worker_first:
        store.leased(new, options={"replaces": old.id})
    replace(store, operation, begun + 1)
    assert store.record(old)["replaced-by"] == new.id
    assert counts(store, group) == {"accepted": 1, "in-progress" if is_worker_first else "pending": 1}


def test_change__keeps_the_text_of_other_parameters_and_puts_variables_last(store):
    others = r'"job.output":1,"seed":9223372036854775807,"collect":1,"arg":["\\","],\"timeout\":1,{"]'
    submit(store, store.make_set(), "failed", params="{" + others + ', "set" : ["A=1","AB=2"]}')
    replace(store, str(uuid.uuid4()), owner="", numbers={"timeout": "9"}, set=["AB=/"])
    assert relay(store).line["params"] == "{" + others + ',"timeout":9,"set":["A=1","AB=/"]}'


def test_job_in_an_environment_that_the_sender_has_lost__is_refused(store):
    old = submit(store, store.make_set(), "failed")
    assert replace(store, str(uuid.uuid4()), environments=("other",))[:2] == (0, 1)
    assert "replaced-by" not in store.record(old)


def test_job_that_replaces_another_in_a_cancelled_group__runs_even_if_it_is_claimed_before_its_confirm(store):
    group = store.make_set()
    old, new = submit(store, group, "pending"), Job(store, group=group)
    store.close_set(group, 100)
    options = json.dumps({"replaces": old.id})
    assert store.call("create", new.id, "run", new.created, 0, 3, "", "", "", "", group, "", "", options) == "ok"
    assert store.claim(new)[0] == "run"
    assert counts(store, group) == {"accepted": 1, "in-progress": 1}


# ---- jobs in place


def run_in_place(store):
    """Returns a job whose lease has ended, but whose guard lets it run for a day."""
    job = submit(store, store.make_set(), "pending")
    store.leased(job, lease=0, guard=DAY)
    return job


def pass_deadline(store, job):
    store.r.hset(f"job:{job.id}", "deadline", 1)
    return store.claim(job, "w2", guard=DAY)[0]


@pytest.mark.not_core
def test_run_in_place__outlasts_its_deadline_and_a_refused_pool_until_its_guard_ends_it(store):
    def refuse():
        store.call("place", job.id, job.born(), "", "no such pool", DAY, KEPT_MAX, "packed")
        return store.state(job)

    job = run_in_place(store)
    assert pass_deadline(store, job) == "held"
    assert refuse() == "in-progress"
    store.r.hset(f"job:{job.id}", mapping={"lease": 1, "started": 1})
    assert refuse() == "failed"


@pytest.mark.not_core
@pytest.mark.parametrize("end", [store_scripts.Store.cancel, pass_deadline])
def test_cancelled_run_in_place__is_awaited_also_by_the_replacement_of_its_replacement(store, end):
    old = run_in_place(store)
    store.cancel(old)
    assert store.ask("retry", id=old.id) == "refused"
    replace(store, str(uuid.uuid4()))
    end(store, relay(store))
    assert replace(store, str(uuid.uuid4()))[:2] == (1, 0)
    last = relay(store)
    word, _, _, attempt = store.claim(last, "w2", guard=DAY)
    assert word == "held" and attempt.startswith(old.id)
    assert store.claim(last, "w2", guard=DAY, killed=attempt)[0] == "run"
