# SPDX-License-Identifier: Apache-2.0
"""The scripts that put a job into a pool: accept.lua and place.lua."""

import json

import pytest
from store_scripts import Job, Store, expire_lease, server  # noqa: F401


@pytest.fixture
def store(server):
    """Without the usual audit, which knows only one index."""
    server.flushall()
    return Store(server)


def create(store, **fields):
    job = Job(store)
    assert store.call("create", job.id, "run", job.created, 0, 3, *[""] * 7, json.dumps(fields)) == "ok"
    return job


def indexes(store, job):
    return [key.decode() for key in store.r.keys("ix:*") if store.r.zscore(key, job.id)]


def test_merged_calls_accept_each_job_into_its_pool(store):
    cases = [({}, "ix:run"), ({"placed": "large"}, "ix:run-large"), ({"placed": "arm"}, "ix:run-arm"),
             ({"placed": "arm", "delay": "60"}, "ix:run-arm")] * 2
    jobs = [create(store, **fields) for fields, _ in cases]
    assert store.call("accept", "merged", *(word for job in jobs for word in (2, job.id, job.epoch))) == ["ok"] * 8
    assert [indexes(store, job) for job in jobs] == [[index] for _, index in cases]
    assert store.r.smembers("work:pools") == {b"large", b"arm"}


def test_a_claimed_job_moves_only_when_its_lease_has_ended(store):
    job, born = create(store), '{"kind":"run"}'
    store.leased(job, lease=3_600_000)
    assert store.call("place", job.id, born, "large")[:2] == ["ok", ""]
    assert indexes(store, job) == ["ix:run"]
    expire_lease(store, job)
    assert store.call("place", job.id, born, "large")[:2] == ["ok", "large"]
    assert indexes(store, job) == ["ix:run-large"]


@pytest.mark.parametrize("record", [{}, {"memory": "200"}, {"memory": "200", "memory_max": "900", "pool": "arm"}])
@pytest.mark.parametrize("options", [{}, {"memory": "100"}, {"memory": "400", "memory_max": "800", "pool": "large"}])
def test_a_corrected_message_agrees_with_the_record(store, record, options):
    job = create(store, **record)
    for _ in range(2):
        word, _, *values = store.call("place", job.id, json.dumps({"kind": "run", "options": options}), "")
        options = {name: value for name, value in zip(("pool", "memory", "memory_max"), values) if value}
    assert word == "ok"


def test_a_claim_restores_a_memory_max_that_the_record_has_lost(store):
    job = create(store, memory="100")
    store.leased(job, kind="run", options={"memory": "200", "memory_max": "900"})
    assert store.r.hmget(f"job:{job.id}", "memory", "memory_max") == [b"200", b"900"]
