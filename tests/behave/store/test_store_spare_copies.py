# SPDX-License-Identifier: Apache-2.0
"""Spare copies in the store: they last as long as their jobs, and give way when space is short."""

import json

import pytest
from lost_jobs import make_spared, save
from store_scripts import DAY, KIND, Job, complete, decoded, make_pending, server, store  # noqa: F401 - fixtures

# ruff: noqa: F811 - the arguments of the tests name the imported fixtures

ENDS = {
    "completed": complete,
    "failed": lambda store, job: store.fail(store.leased(job), "permanent"),
    "cancelled": lambda store, job: store.cancel(job),
    "in a bundle": lambda store, job: store.call("bundle", "finish", job.epoch, store.now(), KIND, "", DAY, "w1", 0,
                                                 "text/plain", 0, job.id, job.created, 3, "", "result", ""),
}


def spared(store):
    return set(decoded(store.r.hkeys("work:spares")))


def tidy(store):
    return json.loads(store.call("tidy_copies", 0)[1])


@pytest.mark.parametrize("end", ENDS)
def test_a_copy_ends_with_its_job(store, end):
    jobs = make_spared(store), make_spared(store, "blob", -70_000)
    assert "packed" not in store.record(jobs[0]).values()
    for job in jobs:
        ENDS[end](store, job)
        assert save(store, job) == "a", "the worker may be faster than the gateway"
    assert not store.r.keys("work:spares*") and store.ask("spent", count=10).names == ["blob"]


@pytest.mark.not_core
def test_a_repeated_save_keeps_the_first_copy(store):
    job = make_spared(store, "first", -100)
    assert [save(store, job, name, -100) for name in ("first", "second")] == ["a", "a"]
    assert store.ask("spent", count=10).names == ["second"] and store.r.hget("work:spares:sums", "disk") == b"100"


@pytest.mark.not_core
def test_an_unconfirmed_job_has_the_copy_of_its_last_submit(store):
    job = Job(store)
    store.create(job)
    assert [save(store, job, name, -100) for name in ("first", "second", "second")] == ["a"] * 3
    tidy(store)
    assert store.ask("spent", count=10).names == ["first"] and store.r.hget("work:spares:sums", "disk") == b"100"


def test_a_batch_leaves_copies_only_of_the_jobs_that_are_still_live(store):
    ended, waiting, running = (make_pending(store) for _ in range(3))
    jobs = ended, waiting, waiting, running
    complete(store, ended)
    store.leased(running)
    messages = "".join(f"39\n{job.id}\n1\n" for job in jobs)
    names = " ".join([KIND, *(job.id for job in jobs)])
    assert store.call("save_copies", "batch", 4, store.now() - 3000, names, messages) == ["ok", "aaaa"]
    assert set(decoded(store.r.hvals("work:spares"))) == {f"{job.id}\n1\n" for job in (waiting, running)}
    for job in (waiting, running):
        store.cancel(job)
    assert not store.r.keys("work:spares*")


def test_joined_messages_are_cut_apart_whichever_jobs_get_a_copy(store):
    first, ended, in_blob, too_large, last = jobs = [make_pending(store) for _ in range(5)]
    complete(store, ended)
    messages = {first: "a" * 3000, ended: "b" * 10, too_large: "c" * 9000, last: "d" * 2500}
    words = [word for job in jobs
             for word in ((job.id, -70_000, "blob") if job is in_blob else (job.id, len(messages[job]), ""))]
    assert store.call("save_copies", 8000, *words, "".join(messages.values())) == ["ok", "aaaga"]
    copies = [decoded(store.r.hget("work:spares", job.id)) for job in jobs]
    assert copies == [messages[first], None, "blob", None, messages[last]]


def test_only_small_copies_exceed_the_room(store):
    assert [save(store, make_pending(store), "x" * size, room=5000) for size in (4000, 4000, 2000)] == ["a", "g", "a"]


@pytest.mark.not_core
def test_copies_that_an_older_release_has_left_are_removed(store):
    live, ended = make_spared(store), make_spared(store)
    copies = {key: store.r.dump(key) for key in store.r.keys("work:spares*")}
    complete(store, ended)
    for key, dump in copies.items():
        store.r.restore(key, 0, dump, replace=True)
    tidy(store)
    assert spared(store) == {live.id}


@pytest.mark.not_core
def test_a_retried_or_restored_job_has_a_copy_again(store):
    retried, claimed, delayed = (make_spared(store) for _ in range(3))
    store.fail(store.leased(retried), "permanent")
    store.ask("retry", id=retried.id)
    assert retried.id in spared(store)
    store.lose_all()
    store.claim(claimed, packed="packed")
    store.call("due", delayed.id, delayed.epoch, delayed.born(), "packed", "spare")
    assert spared(store) == {claimed.id, delayed.id} and not store.r.keys("in:*")


@pytest.mark.not_core
@pytest.mark.parametrize("free", [lambda store: store.reclaim_memory(),
                                  lambda store: store.call("overdue", "g1", DAY, 1) == ["ok", 1]],
                         ids=["reclaim", "overdue"])
def test_a_full_redis_gives_up_the_largest_copies_if_that_can_help(store, free):
    small, large, blob = make_spared(store), make_spared(store, "x" * 4_000_000), make_spared(store, "blob", -9_000_000)
    store.r.setrange("ballast", 10_000_000, "x")
    store.r.connection_pool.disconnect()  # or Redis frees this client's buffer of 4 MB after used_memory was read
    try:
        store.r.config_set("maxmemory", 1)
        free(store)
        assert large.id in spared(store)
        store.r.config_set("maxmemory", store.r.info("memory")["used_memory"])
        assert free(store)
    finally:
        store.r.config_set("maxmemory", 0)
    assert spared(store) == {small.id, blob.id} and [tidy(store)["dropped"] for _ in range(2)] == [1, 0]


def test_a_full_disk_gives_up_the_largest_copies_if_that_can_help(store):
    kept = make_spared(store, "x" * 9000), make_spared(store, "small", -100)
    make_spared(store, "large", -5000)
    assert store.reclaim_disk(6000, 6000) == (False, [])
    assert store.reclaim_disk(0, 6000) == (False, []), "they would not refill the reserve"
    assert store.reclaim_disk(4000, 4000) == (True, ["large"])
    assert spared(store) == {job.id for job in kept}
    assert store.reclaim_disk(0, 100) == (True, ["small"])
