# SPDX-License-Identifier: Apache-2.0
"""The index of all jobs: who is in it, who leaves it, and what `list` finds."""

import json
import uuid

import pytest

from store_scripts import (DAY, KIND, Group, Job, make_pending, many_pending, server,  # noqa: F401  (some are fixtures)
                           store)


def names(store):
    return [job.decode() for job in store.r.zrange("jobs", 0, -1)]


def lists(store, limit=10, chunk=100, score=0, last="", **filter):
    page = store.ask("list", limit=limit, chunk=chunk, filter=json.dumps(filter), position=score, last_id=last)
    return page.records[::2], bool(page.has_more), (page.position, page.last_id)


def everything(store, **how):
    found, cursor = [], (0, "")
    while True:
        ids, has_more, cursor = lists(store, score=cursor[0], last=cursor[1], **how)
        found += ids
        if not has_more:
            return found


# ---- who is in it ------------------------------------------------------------------

def test_a_job_is_listed_from_the_moment_it_counts(store):
    job, held, fast = (Job(store) for _ in range(3))
    for each in (job, held, fast):
        store.create(each)
    assert names(store) == []
    store.accept(job), store.outbox(held), store.leased(fast)
    assert sorted(names(store)) == sorted((job.id, held.id, fast.id))
    assert store.r.zscore("jobs", job.id) == job.created


def test_a_job_that_ends_before_it_counts_is_listed_with_it(store):
    job = Job(store, deadline=1)
    store.create(job)
    assert store.claim(job)[0] == "terminal"
    assert names(store) == [job.id]


def test_a_lost_job_is_listed_again_and_its_time_is_not_believed_beyond_the_present(store):
    job = make_pending(store)
    foreign = Job(store)
    foreign.epoch, foreign.created = "0", 253402300799000
    store.lose_all()
    store.leased(job), store.leased(foreign)
    assert sorted(names(store)) == sorted((job.id, foreign.id))
    assert store.r.zscore("jobs", foreign.id) <= store.now()


def test_tiles_are_listed_as_their_product_is(store):
    group = Group(store, 2)
    group.split()
    assert len(names(store)) == 3 and len(everything(store)) == 3


# ---- who leaves it --------------------------------------------------------------------

def old_jobs(store, count, is_there=False):
    """Failed jobs that are older than the retention."""
    ids = [str(uuid.uuid4()) for _ in range(count)]
    for n, job in enumerate(ids):
        at = store.now() - 2 * DAY + n
        store.r.zadd("jobs", {job: at})
        store.r.zadd(f"listed:{KIND}", {job: 2e13 + at})
        store.r.hincrby("count", f"accepted:{KIND}")
        store.r.hincrby("count", f"failed:{KIND}")
        if is_there:
            store.r.hset(f"job:{job}", mapping={"state": "failed", "kind": KIND})
            store.r.pexpire(f"job:{job}", DAY)
    return ids


def test_the_leader_takes_out_who_has_expired_and_goes_on_while_it_pays(store):
    there = old_jobs(store, 1, is_there=True)
    old_jobs(store, 1500)
    young = make_pending(store)
    store.r.zadd("jobs", {"gone-but-young": store.now()})
    assert store.call("overdue", "g1", DAY) == ["ok", 1]
    assert store.call("overdue", "g2", DAY) == "ok" and store.r.zcard("jobs") == 504   # another is the leader
    assert store.call("overdue", "g1", DAY) == "ok"
    assert names(store) == [*there, *sorted(names(store)[1:], key=lambda job: store.r.zscore("jobs", job))]
    assert set(names(store)) == {*there, young.id, "gone-but-young"}
    assert not store.r.exists("jobs:round")
    assert store.r.zcard(f"listed:{KIND}") == 1


def test_old_jobs_that_are_still_there_do_not_keep_it_from_the_others(store):
    there = old_jobs(store, 1200, is_there=True)
    old_jobs(store, 100)
    for _ in range(2):
        assert store.call("overdue", "g1", DAY) == "ok"
    assert sorted(names(store)) == sorted(there)


# ---- what is found ----------------------------------------------------------------------

@pytest.mark.parametrize("limit, chunk", [(1, 100), (3, 2), (2, 3), (10, 1), (10, 100)])
def test_jobs_of_one_moment_are_each_found_once(store, limit, chunk):
    jobs = [Job(store) for _ in range(7)]
    for job in jobs:
        job.created = jobs[0].created
        store.create(job), store.accept(job)
    expected = sorted((job.id for job in jobs), reverse=True)
    for how in ({}, {"state": "pending"}, {"kind": KIND}):
        assert everything(store, limit=limit, chunk=chunk, **how) == expected


def test_a_cursor_whose_job_has_gone_stands_where_it_stood(store):
    jobs = [Job(store) for _ in range(5)]
    for job in jobs:
        job.created = jobs[0].created
        store.create(job), store.accept(job)
    ids = sorted((job.id for job in jobs), reverse=True)
    _, _, cursor = lists(store, limit=3)
    assert cursor[1] == ids[2]
    store.cancel(next(job for job in jobs if job.id == ids[2]))
    store.r.delete(f"job:{ids[2]}")
    store.r.zrem("jobs", ids[2]), store.r.zrem(f"listed:{KIND}", ids[2])
    assert lists(store, score=cursor[0], last=cursor[1])[0] == ids[3:]
    assert store.r.zcard("jobs") == 4


def in_each_state(store):
    """Jobs of all states, some of which were there before: ids by state, in the order of the list."""
    jobs = [Job(store) for _ in range(24)]
    for number, job in enumerate(jobs):
        job.created = jobs[0].created - number // 2 * 1000
        store.create(job), store.accept(job)
    def retried(job):
        store.fail(store.leased(job), "permanent")
        assert store.ask("retry", id=job.id) == "ok"
    ways = [lambda job: None, lambda job: store.drain(store.leased(job)), retried, store.leased,
            lambda job: store.fail(store.leased(job), wait=60_000), lambda job: store.finish(store.leased(job)),
            lambda job: store.fail(store.leased(job), "permanent"), store.cancel]
    states = ["pending"] * 3 + ["in-progress", "retrying", "completed", "failed", "cancelled"]
    for number, job in enumerate(jobs):
        ways[number % len(ways)](job)
    jobs.sort(key=lambda job: (job.created, job.id), reverse=True)
    return {state: [job.id for job in jobs if store.state(job) == state] for state in states}, [job.id for job in jobs]


@pytest.mark.parametrize("limit, chunk", [(1, 100), (3, 2), (2, 30), (1000, 1000)])
def test_each_state_is_found_in_the_order_of_the_list(store, limit, chunk):
    expected, every = in_each_state(store)
    for state, ids in expected.items():
        assert len(ids) == (9 if state == "pending" else 3)
        assert everything(store, state=state, limit=limit, chunk=chunk) == ids, state
        assert everything(store, state=state, kind=KIND, limit=limit, chunk=chunk) == ids, state
        assert everything(store, state=state, kind="spin") == []
    assert everything(store, kind=KIND, limit=limit, chunk=chunk) == every


def test_what_is_sought_is_found_at_once_behind_many_others(store):
    """Each call is one script, which looks at a hundred jobs at most."""
    expected, _ = in_each_state(store)
    many_pending(store, 20_000)
    for state, ids in expected.items():
        if state != "pending":
            found, has_more, _ = lists(store, state=state, chunk=100)
            assert (found, has_more) == (ids, 0), state
    assert lists(store, kind="spin", chunk=100)[:2] == lists(store, kind="spin", state="failed", chunk=100)[:2] == ([], 0)
    assert len(lists(store, state="pending", chunk=100)[0]) > 5


# ---- the data of release 0.1.0, which lacks the index -----------------------------------------------

def take_over(store, *unlisted):
    """As if release 0.1.0 had ended these jobs, or all. Then a gateway fences it out."""
    store.r.zrem(f"listed:{KIND}", *[job.id for job in unlisted]) if unlisted else store.r.delete(f"listed:{KIND}")
    store.r.set("run_id", store.run_id)
    store.boot(fence=1)


def work(store, name=""):
    """All steps of a work; returns its name."""
    has_more = 1
    while has_more:
        has_more, name = store.step(name)
    return name


def test_jobs_of_an_older_version_are_found_before_and_after_the_index_is_made(store):
    expected, every = in_each_state(store)
    take_over(store)
    for is_made in (False, True):
        for state, ids in expected.items():
            assert everything(store, state=state, chunk=7) == ids, (state, is_made)
        assert everything(store, kind=KIND, chunk=7) == every
        assert bool(lists(store, state="cancelled", chunk=3)[0]) == is_made, "by the index, or job by job"
        assert work(store) == ("" if is_made else "migrate")


def test_the_index_is_made_in_steps_and_not_believed_meanwhile(store):
    old_jobs(store, 1500, is_there=True)
    failed = everything(store, state="failed", limit=1000, chunk=1000)
    take_over(store)
    while store.r.exists("works"):
        assert store.step()[1] == "migrate"
        assert store.step() == (False, ""), "another gateway leaves it alone"
        assert everything(store, state="failed", limit=1000, chunk=1000) == failed and len(failed) == 1500
        store.r.zadd("works", {"migrate": 1}, xx=True)  # and goes on when the first one has died
    assert store.r.zcard(f"listed:{KIND}") == 1500


def test_the_migration_pauses_while_redis_is_full(store):
    old_jobs(store, 10, is_there=True)
    take_over(store)
    store.r.config_set("maxmemory", 1)
    try:
        assert work(store) == "migrate" and not store.r.exists(f"listed:{KIND}")
    finally:
        store.r.config_set("maxmemory", 0)
    assert store.r.zadd("works", {"migrate": 1}, xx=True, ch=True) and work(store) == "migrate"
    assert store.r.zcard(f"listed:{KIND}") == 10


def test_a_failed_job_that_an_old_gateway_retried_is_pending_and_not_failed(store):
    job, other = make_pending(store), make_pending(store)
    for each in (job, other):
        store.fail(store.leased(each), "permanent")
    stale = store.r.zscore(f"listed:{KIND}", job.id)
    store.ask("retry", id=job.id)
    store.r.zadd(f"listed:{KIND}", {job.id: stale})
    take_over(store, Job(store))
    for _ in range(2):
        assert everything(store, state="failed") == [other.id]
        assert everything(store, state="pending") == [job.id]
        assert sorted(everything(store, kind=KIND)) == sorted([job.id, other.id])
        work(store)


def test_jobs_that_an_old_leader_forgot_leave_the_index(store):
    old_jobs(store, 150)
    make_pending(store)
    store.r.zremrangebyrank("jobs", 0, 149)
    take_over(store, Job(store))
    assert work(store) == "migrate" and store.r.zcard(f"listed:{KIND}") == 0


# ---- few and many ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("count", [3, 2100])
def test_few_and_many_are_found_alike(store, count):
    """Few are found by the index of their state or group, many by that of all jobs."""
    name = store.make_set()
    jobs = [make_pending(store, group=name) for _ in range(count)]
    other = make_pending(store)
    lease = store.leased(other)
    expected = sorted(((job.created, job.id) for job in jobs), reverse=True)
    for how in ({"state": "pending"}, {"group": name}, {"group": name, "state": "pending", "kind": KIND}):
        assert everything(store, limit=1000, chunk=1000, **how) == [job for _, job in expected], how
    assert everything(store, state="in-progress") == [other.id]
    assert everything(store, state="in-progress", group=name) == everything(store, state="pending", kind="spin") == []
    store.finish(lease)


# ---- deadlines ------------------------------------------------------------------------------------------

def grow_old(store):
    """As if the epoch had begun two minutes ago."""
    store.epoch = str(int(store.epoch) - 120_000_000)
    store.r.set("epoch", store.epoch)
    return store


def test_jobs_fail_after_their_deadline_though_no_worker_meets_them(store):
    young = make_pending(store, deadline=store.now() - 1)
    assert work(store) == "" and store.state(young) == "pending", "a job may run whose claim was lost"
    grow_old(store)
    name = store.make_set()
    late = [make_pending(store, deadline=store.now() - 1, group=name) for _ in range(150)]
    retrying, running, done, patient = (make_pending(store, deadline=store.now() + 600_000) for _ in range(4))
    store.fail(store.leased(retrying))
    lease = store.leased(running)
    store.finish(store.leased(done))
    for job in (retrying, running, done):
        store.r.hset(f"job:{job.id}", "deadline", 1)
        store.r.zadd("deadlines", {job.id: 1})
    assert store.step() == (True, "expire") and work(store, "expire") == "expire"
    for job in (young, retrying, *late):
        record = store.record(job)
        assert (record["state"], record["code"], record["input"]) == ("failed", "expired", "0")
        assert store.claim(job) == "terminal"
    assert [store.state(job) for job in (running, done, patient)] == ["in-progress", "completed", "pending"]
    assert store.view(name)["failed"] == 150 and store.finish(lease) == "ok"
    assert store.r.zrange("deadlines", 0, -1) == [patient.id.encode()]


def test_a_person_who_retries_a_job_forgets_its_deadline(store):
    job = make_pending(grow_old(store), deadline=store.now() + 600_000)
    store.fail(store.leased(job), "permanent")
    store.ask("retry", id=job.id)
    store.r.zadd("deadlines", {job.id: 1})
    assert work(store) == "expire" and store.state(job) == "pending"
