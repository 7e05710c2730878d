# SPDX-License-Identifier: Apache-2.0
"""Calls that share one run of a script: those of create.lua, of accept.lua, and a worker's in report.lua."""

import json
import math

import pytest
import redis

from store_scripts import KIND, Answer, Job, make_pending, pack, server, store  # noqa: F401  (fixtures)

REFS = '{"blobs":["a","b"]}'


def merged(store, script, calls):
    return store.call(script, "merged", *(word for call in calls for word in (len(call), *call)))


def creation(job, options=""):
    return job.id, KIND, job.created, 0, 3, "", job.idem, job.digest, job.refs or "", job.group or "", "", "", options


def accept(store, *jobs):
    return merged(store, "accept", [(job.id, job.epoch, job.born()) for job in jobs])


def test_each_call_gets_its_own_answer(store):
    group, closed = store.make_set(), store.make_set()
    store.close_set(closed)
    old, first, last = Job(store), Job(store, "key", "digest", group=group), Job(store, group=group)
    store.create(old)
    store.accept(old)
    late = Job(store, group=closed)
    jobs = [first, Job(store, "key", "digest"), Job(store, "key", "other"), late, late, old, last, last]
    assert merged(store, "create", map(creation, jobs)) == [
        "ok", ["exists", first.id, KIND, "unconfirmed"], "mismatch", "closed", "closed",
        ["exists", old.id, KIND, "pending"], "ok", "ok"]
    assert store.close_set(group)["state"] == "closed", "it must wait for the submits"
    store.leased(first)
    assert accept(store, first, late, last, last) == ["ok", "gone", "ok", "ok"]
    assert [store.view(group)[count] for count in ("accepted", "pending", "in-progress")] == [2, 1, 1]


def test_each_job_needs_its_blobs_and_keeps_its_delay(store):
    jobs = [Job(store, refs=REFS) for _ in range(4)]
    merged(store, "create", [creation(jobs[0], json.dumps({"delay": "60"})), *map(creation, jobs[1:])])
    assert store.r.zcard("blob:a") == 4 and store.ttl("blob:a") > 0
    accept(store, *jobs[:3])
    for blob in "blob:a", "blob:b":
        assert [store.r.zscore(blob, job.id) == math.inf for job in jobs] == [True, True, True, False]
    assert [store.r.zscore(f"ix:{KIND}", job.id) - job.created for job in jobs[:3]] == [60_000, 0, 0]


def test_an_error_fails_only_its_call(store):
    first, damaged, last = Job(store), Job(store), Job(store)
    store.r.set(f"job:{damaged.id}", "no hash")
    answers = merged(store, "create", [creation(first), creation(damaged), creation(Job(store), "{"), creation(last)])
    answers += accept(store, first, damaged, last)
    store.r.delete(f"job:{damaged.id}")
    assert [at for at, answer in enumerate(answers) if isinstance(answer, redis.ResponseError)] == [1, 2, 5]
    assert store.stats()["jobs"]["pending"] == 2


@pytest.mark.parametrize("script", ["create", "accept"])
def test_an_error_in_a_shared_write_fails_only_the_calls_that_share_it(store, script):
    damaged, group = store.make_set(), store.make_set()
    jobs = [Job(store, group=each) for each in (damaged, group, damaged, group)]
    if script == "accept":
        merged(store, "create", map(creation, jobs))
    store.r.set(f"set-coming:{damaged}", "no zset")
    answers = accept(store, *jobs) if script == "accept" else merged(store, "create", map(creation, jobs))
    assert [answer == "ok" for answer in answers] == [False, True, False, True]
    assert store.r.zcard(f"set-live:{group}" if script == "accept" else f"set-coming:{group}") == 2
    store.r.delete(*(key for key in store.r.keys() if key != b"epoch"))  # the fixture would report the damage


def test_each_script_of_a_report_gives_its_own_answer_or_error(store):
    lease = store.leased(make_pending(store))
    store.r.set("account:2027-01-03", "not a hash")
    renewed, added, beat, told = merged(store, "report", [
        ("renew_all", 60_000, f"job:{lease.job.id}", lease.fence, 7, ""),
        ("accounts", pack({"verb": "add", "posting": "id", "day": "2027-01-03", "uses": '{"ann":[1]}'})),
        ("beat", pack({"name": "w1", "json": "{}", "samples": "", "slots": "[]", "profile": '{"slots":1}', "busy": 0})),
        ("lanes", pack({"verb": "report", "worker": "w1", "slots": 1,
                        "lanes": [{"kind": KIND, "lane": 0, "ms": 5, "waiting": 1}]}))])
    assert renewed == ["ok", "a"] and store.record(lease.job)["cpu"] == "7"
    assert isinstance(added, redis.ResponseError) and "WRONGTYPE" in str(added)
    assert Answer(beat).workers == 1 and Answer(told).data.startswith(f"{KIND} 0 ")
