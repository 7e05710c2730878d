# SPDX-License-Identifier: Apache-2.0
"""Unfetched results outlast their regular time, and then go after fetched ones when something is short."""

import json

import pytest
import store_scripts
from harness import eventually
from store_scripts import DAY, KEPT_MAX, LONG, complete, make_pending, run_tasks
from store_scripts import server, store  # noqa: F401 - fixtures

# ruff: noqa: F811  (the fixtures are imported)

PROGRAM = json.dumps({"blobs": ["program"]})


@pytest.fixture(autouse=True)
def programs(monkeypatch, store):
    monkeypatch.setattr(store_scripts, "KIND", "run")
    trim(store)


def trim(store, kept_max=KEPT_MAX, is_short=False):
    while store.trim_surplus(kept_max, is_memory_short=is_short)[0]:
        pass


def make_group(store, name="fits", retain=-1):
    return store.make_set(name, size=1, retain=retain)


def done(store, is_blob=False, **more):
    return complete(store, make_pending(store, **more), is_blob=is_blob)


def failed(store, kept_max=KEPT_MAX, **more):
    job = make_pending(store, **more)
    store.fail(store.leased(job), why="permanent", kept_max=kept_max)
    return job


def days_left(store, *keys):
    return {round(store.ttl(key) / DAY) for key in keys}


def are_kept(store, *jobs):
    return [bool(store.state(job)) for job in jobs]


def pass_weekend(store):
    """Moves the stored times three days back."""
    run_tasks(store)
    for key in store.r.keys("job:*") + store.r.keys("set:*"):
        for field in {b"finished", b"closed", b"expires", b"kept-until"} & set(store.r.hkeys(key)):
            store.r.hincrby(key, field, -3 * DAY)
    for key in "work:unfetched:due", "work:surplus:in:all", "quota:kept:ann", "said", *store.r.keys("said-kept:*"):
        for member, score in store.r.zrange(key, 0, -1, withscores=True):
            store.r.zadd(key, {member: max(0, score - 3 * DAY)})


def archive(store, verb, of="completed", **more):
    return store.ask("output_archive", verb=verb, retention=DAY, outputs=[], **{"class": of}, **more)


def admit(store, name, size, what="job"):
    return store.admit(what, name, size).data


def pending_of_ann(store, **more):
    job = store_scripts.Job(store, **more)
    assert admit(store, job.id, 1) == "a"
    assert store.create(job) == store.accept(job) == "ok"
    store.r.hset(f"job:{job.id}", "sender", "ann")
    return job


@pytest.mark.parametrize("name", ["fits", ""])
@pytest.mark.parametrize("is_closed_first", [True, False])
def test_group__has_its_time_before_any_background_task_runs(store, name, is_closed_first):
    group = make_group(store, name)
    bad, good = make_pending(store, group=group, refs=PROGRAM), make_pending(store, group=group)
    if is_closed_first:
        store.close_set(group)
    store.fail(store.leased(bad), why="permanent")
    complete(store, good)
    if not is_closed_first:
        store.close_set(group)
    keys = f"job:{good.id}", f"out:{good.id}", f"in:{bad.id}", "blob:program", f"set:{group}", f"set-ends:{group}"
    assert days_left(store, *keys) == {30}
    run_tasks(store)
    assert days_left(store, *keys) == {30}


def test_single_job__is_kept_but_not_its_key_for_reuse(store):
    job = done(store, idem="reuse:a.0", digest="d")
    assert days_left(store, f"job:{job.id}", f"out:{job.id}") == {30} and days_left(store, "idem:reuse:a.0") == {1}


@pytest.mark.parametrize(("kind", "retain", "days"),
                         [("hash", -1, 1), ("run", 0, 1), ("run", 3 * DAY, 3), ("image", -1, 30)])
def test_kind_and_retain__decide_the_time(store, monkeypatch, kind, retain, days):
    monkeypatch.setattr(store_scripts, "KIND", kind)
    group = make_group(store, retain=retain)
    job = done(store, group=group)
    store.close_set(group)
    run_tasks(store)
    assert days_left(store, f"job:{job.id}", f"set:{group}") == {days}


@pytest.mark.parametrize("has_failed", [False, True])
@pytest.mark.parametrize("kind, params, days", [
    ("run", {"env": "python3", "build": "requirements"}, 1),
    ("run", {"env": "e" * 64, "build": "requirements", "attempts": 3, "timeout_seconds": 86400}, 1),
    ("run", {"env": "sh", "arg": ["build", '{"build":"lock"}']}, 30),
    ("command", {"command": "align", "build": "hg38"}, 30)])
def test_only_a_build_of_packages__has_the_regular_time(store, monkeypatch, kind, params, days, has_failed):
    monkeypatch.setattr(store_scripts, "KIND", kind)
    job, text = make_pending(store), json.dumps(params, separators=",:")
    store.r.hset(f"job:{job.id}", mapping={f"params{at // 64}": text[at:at + 64] for at in range(0, len(text), 64)})
    if has_failed:
        store.fail(store.leased(job), why="permanent")
    else:
        complete(store, job)
    assert days_left(store, f"job:{job.id}") == {days}


@pytest.mark.parametrize("mark", [None, 1 << 20])
def test_fetched_or_deleted_result__returns_to_the_regular_time(store, mark):
    old = done(store, is_blob=True)
    pass_weekend(store)
    trim(store)
    new = done(store)
    for job in old, new:
        assert "completed" in store.ask("discard", id=job.id, fetched_max=mark).record
    trim(store)
    assert days_left(store, f"job:{old.id}") == {0} and days_left(store, f"job:{new.id}") == {1}
    assert not store.r.keys("work:surplus*") and not store.r.exists("work:unfetched:due")


def test_cancelled_job__keeps_its_program_from_expiring_but_not_from_a_delete(store):
    store.cancel(make_pending(store, refs=PROGRAM))
    assert store.needed_blobs("program", "other", grace=1e-6) == ["program"]
    assert store.needed_blobs("program") == []


def test_short_disk__evicts_fetched_results_then_the_oldest_surplus_and_nothing_else(store):
    first, small = done(store, is_blob=True), done(store)
    pass_weekend(store)
    second = done(store, is_blob=True)
    pass_weekend(store)
    fetched, young = done(store, is_blob=True), done(store, is_blob=True)
    store.ask("discard", id=fetched.id, fetched_max=1 << 20)
    assert store.reclaim_disk(4 * len(LONG), 4 * len(LONG)) == (False, [])
    for job in fetched, first, second:
        assert store.reclaim_disk(1, 1) == (True, [job.blob])
    assert not store.reclaim_disk(1, 1)[0]
    assert are_kept(store, first, second, small, young) == [False, False, True, True]


@pytest.mark.parametrize(("lack", "free", "gone"), [(0, 0, 0), (1, 1, 1), (99, 0, 3), (99, 2, 2), (99, 6, 0)])
def test_nearly_full_disk__gets_what_it_lacks_but_leaves_surplus_its_share(store, lack, free, gone):
    jobs = [done(store, is_blob=True) for _ in range(6)]
    pass_weekend(store)
    blobs = store.trim_surplus(disk_lack=lack * len(LONG), disk_free=free * len(LONG))[1]
    assert len(blobs) == gone and set(blobs) == {job.blob for job in jobs if not store.state(job)}


@pytest.mark.parametrize("free", [lambda store: trim(store, is_short=True), lambda store: store.reclaim_memory(),
                                  lambda store: store.call("overdue", "me", DAY, 1)])
def test_short_memory__evicts_surplus_and_leaves_no_key(store, free):
    group = make_group(store)
    old = done(store, group=group), failed(store, group=group, refs=PROGRAM)
    store.close_set(group)
    pass_weekend(store)
    young = done(store)
    free(store)
    assert are_kept(store, *old, young) == [False, False, True]
    assert not [key for start in ("work:surplus", "set", "in:", "blob:", "kept") for key in store.r.keys(start + "*")]


@pytest.mark.parametrize("step", [
    lambda store: store.reclaim_memory(), lambda store: store.call("overdue", "me", DAY, 1) == ["ok", 1],
    lambda store: store.trim_surplus(is_memory_short=True)[0],
    lambda store: store.reclaim_disk(1, 1)[0], lambda store: store.trim_surplus(disk_lack=1)[0]],
    ids=["reclaim memory", "overdue", "trim memory", "reclaim disk", "trim disk"])
def test_each_shortage__takes_a_fetched_result_before_an_unfetched_one(store, step):
    only_copy, saved = done(store, is_blob=True), done(store, is_blob=True)
    pass_weekend(store)
    store.ask("discard", id=saved.id, fetched_max=1 << 20)
    step(store)
    assert "fetched" in store.record(saved) and are_kept(store, only_copy) == [True]
    while store.state(only_copy):
        assert step(store)
    logged = {job: result for job, result, _ in json.loads(store.ask("evictions").data)["jobs"]}
    assert logged == {saved.id: "fetched", only_copy.id: "unfetched"}
    assert "past its regular time" in store.ask("why_gone", id=only_copy.id).data


def test_nearly_full_disk__takes_spent_blobs_first(store):
    job = done(store, is_blob=True)
    pass_weekend(store)
    store.r.zadd("spent", {"input": 1})
    assert store.trim_surplus(disk_lack=1) == (True, ["input"]) and store.state(job)


def test_retry__protects_its_whole_group_from_eviction(store):
    group = make_group(store)
    good, bad = done(store, group=group), failed(store, group=group)
    store.close_set(group)
    pass_weekend(store)
    trim(store)
    assert store.ask("retry", id=bad.id) == "ok"
    trim(store, is_short=True)
    complete(store, bad)
    trim(store, is_short=True)
    assert are_kept(store, good, bad) == [True, True]
    pass_weekend(store)
    trim(store, is_short=True)
    assert are_kept(store, good, bad) == [False, False]


def test_expired_surplus__leaves_the_accounts(store):
    done(store, is_blob=True)
    pass_weekend(store)
    trim(store)
    assert store.stats()["reclaimable"] == len(LONG)
    for _ in range(10):
        pass_weekend(store)
    trim(store)
    assert not store.r.keys("work:surplus*")


def test_bytes_of_a_key__evict_only_its_own_surplus_and_only_as_needed(store):
    old, foreign = [complete(store, pending_of_ann(store)) for _ in range(2)], done(store)
    assert admit(store, "a", 500) == "b"
    pass_weekend(store)
    assert admit(store, "a", 500) == "a" and sum(are_kept(store, *old)) == 1
    assert admit(store, "b", 501) == "b" and sum(are_kept(store, *old)) == 1
    assert admit(store, "b", 500) == "a" and are_kept(store, *old, foreign) == [False, False, True]


def test_bytes_of_a_key__are_freed_of_an_upload_that_only_surplus_needs(store):
    assert admit(store, "program", 500, "upload") == "a"
    good, bad = complete(store, pending_of_ann(store)), pending_of_ann(store, refs=PROGRAM)
    store.fail(store.leased(bad), why="permanent")
    pass_weekend(store)
    assert admit(store, "a", 550) == "a" and are_kept(store, good, bad) == [True, False]


def test_input_of_a_new_failure__displaces_that_of_surplus(store):
    old = failed(store)
    pass_weekend(store)
    trim(store, kept_max=10)
    new = failed(store, kept_max=10)
    trim(store, kept_max=10)
    assert are_kept(store, old) == [False] and store.ask("retry", id=new.id) == "ok"


def test_output_that_was_not_archived_before_the_weekend__is_offered_once_more(store):
    lease = store.leased(make_pending(store))
    store.ask("output_append", id=lease.job.id, fence=lease.fence, attempt=1, offset=0, bytes="log", max=100,
              all_max=100)
    store.finish(lease)
    pass_weekend(store)
    assert archive(store, "due", count=9).names == [lease.job.id]
    store.r.zadd("said", {lease.job.id: store.now()})
    assert archive(store, "due", count=9).names == [] and not store.r.exists("said")


def test_old_output__stays_until_newer_output_or_the_disk_needs_its_space(store):
    for name in "a", "b":
        archive(store, "keep", "other", blob=name, bytes=10, max=30)
    pass_weekend(store)
    for name in "c", "d":
        archive(store, "keep", blob=name, bytes=10, max=30)
    assert store.ask("spent", count=9).names == ["a"] and days_left(store, "blob:b") == {30}
    assert [store.reclaim_disk(1, 1) for _ in range(2)] == [(True, ["b"]), (False, ["b"])]


def test_item_that_a_key_refuses_anyway__evicts_nothing(store):
    good, bad = complete(store, pending_of_ann(store)), pending_of_ann(store, refs=PROGRAM)
    store.fail(store.leased(bad), why="permanent")
    pass_weekend(store)
    pending_of_ann(store)
    assert admit(store, "huge", 1001, "upload") == "b"
    assert store.admit("job", "second", 999, waiting_max=1).data == "w"
    assert are_kept(store, good, bad) == [True, True]


def test_short_memory__evicts_a_large_group_after_its_last_member(store):
    group = make_group(store)
    jobs = [done(store, group=group) for _ in range(110)]
    store.close_set(group)
    pass_weekend(store)
    store.reclaim_memory()
    assert any(are_kept(store, *jobs)) and store.r.exists(f"set:{group}")
    eventually(lambda: store.reclaim_memory() and not store.r.exists(f"set:{group}"))
    assert not any(are_kept(store, *jobs))


def test_result_that_only_a_failed_job_needs__goes_right_after_it(store):
    source = done(store, is_blob=True)
    failed(store, refs=json.dumps({"blobs": [f"result-{source.id}"]}))
    pass_weekend(store)
    assert [store.reclaim_disk(1, 1) for _ in range(2)] == [(True, []), (True, [source.blob])]


def test_old_output__goes_in_steps(store):
    store.r.zadd("said-kept:other", {f"old{number}|1": number for number in range(350)})
    store.r.hset("said:bytes", "kept", 350)
    archive(store, "keep", blob="new", bytes=1, max=1000)
    assert [len(store.reclaim_disk(1, 1000)[1]) for _ in range(2)] == [100, 50]
