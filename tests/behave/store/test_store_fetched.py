# SPDX-License-Identifier: Apache-2.0
"""Results that are marked as fetched: the sum of their bytes, and the order in which the scripts drop them."""

import json
import uuid

import pytest
from store_scripts import DAY, Group, finish_member, make_pending, server, store  # noqa: F401  (some are fixtures)

# ruff: noqa: F811  (fixtures)
PLENTY = 1 << 40


def completed(store, size, place="redis", age_s=0):
    """Returns a completed job whose record expires after those of all earlier jobs, even of the same millisecond."""
    job = make_pending(store)
    job.blob = f"{job.id}-5"
    result = (b"r" * size, 0) if place == "redis" else (b"", 0, "", job.blob, size)
    assert store.finish(store.leased(job), *result) == "ok"
    store.r.pexpire(f"job:{job.id}", DAY + 1000 * store.r.zcard("jobs"))
    store.r.hset(f"job:{job.id}", "finished", store.now() - age_s * 1000)
    return job


def mark(store, job, limit=PLENTY):
    assert store.ask("discard", id=job.id, fetched_max=limit) == "ok"
    return job


def fetched(store, *how, **more):
    return mark(store, completed(store, *how, **more))


def kept(store, *jobs):
    """Returns for each job whether it still has its result."""
    return [hasattr(store.result(job), "data") for job in jobs]


def total(store):
    return sum(map(int, store.r.hvals("out:fetched:bytes")))


def spent(store):
    return {name.decode() for name in store.r.zrange("spent", 0, -1)}


def test_only_a_completed_job_can_be_marked(store):
    assert store.ask("discard", id=make_pending(store).id, fetched_max=PLENTY) == "refused"
    assert store.ask("discard", id=str(uuid.uuid4()), fetched_max=PLENTY) == "gone"
    removed = completed(store, 100)
    store.ask("discard", id=removed.id)
    assert kept(store, mark(store, removed)) == [False] and not store.r.keys("out:*")


@pytest.mark.parametrize("size, place", [(0, "redis"), (5, "redis"), (5000, "redis"), (9000, "disk")])
def test_a_result_counts_once_until_it_is_removed(store, size, place):
    other, job = fetched(store, 70, place), fetched(store, size, place)
    mark(store, job)
    assert kept(store, job) == [True] and total(store) == 70 + size and not spent(store)
    store.ask("discard", id=job.id)
    assert kept(store, other, job) == [True, False] and total(store) == 70
    store.ask("discard", id=other.id)
    assert not store.r.keys("out:*")


def test_the_oldest_results_are_dropped_beyond_the_limit(store):
    jobs = [completed(store, 100, place) for place in ("disk", "redis", "disk", "redis")]
    for number in 3, 0, 2:
        mark(store, jobs[number], 300)
    assert kept(store, *jobs) == [True] * 4
    mark(store, jobs[1], 300)
    assert kept(store, *jobs) == [False, True, True, True] and spent(store) == {jobs[0].blob}
    store.call("overdue", "g1", DAY, 0, 100)  # the setting was lowered
    assert kept(store, *jobs) == [False, False, False, True] and total(store) == 100


def test_a_result_above_the_limit_displaces_no_other(store):
    small, large = fetched(store, 100), mark(store, completed(store, 301), 300)
    assert kept(store, small, large) == [True, False] and total(store) == 100


def test_an_expired_result_leaves_the_sum_and_its_blob_is_spent(store):
    gone, other = fetched(store, 9000, "disk"), fetched(store, 70, "disk")
    assert abs(store.r.zscore("out:fetched:disk", gone.id) - store.r.pexpiretime(f"job:{gone.id}")) < 60_000
    store.r.delete(f"job:{gone.id}")
    store.r.zadd("out:fetched:disk", {gone.id: store.now() - 1})
    store.call("overdue", "g1", DAY, 0, PLENTY)
    assert total(store) == 70 and spent(store) == {gone.blob} and kept(store, other) == [True]
    assert not store.r.exists(f"job:{gone.id}")


def test_reclaim_of_disk_drops_the_oldest_results_that_no_job_needs(store):
    inline, unmarked = fetched(store, 5000), completed(store, 100, "disk")
    jobs = [fetched(store, 100, "disk") for _ in range(4)]
    make_pending(store, refs=json.dumps({"blobs": [jobs[0].blob]}))
    assert store.reclaim_disk(401, 500) == (False, []), "all of them would not be enough"
    assert store.reclaim_disk(150, 150) == (True, [jobs[1].blob, jobs[2].blob])
    assert sorted(store.reclaim_disk(0, 0)[1]) == sorted([jobs[1].blob, jobs[2].blob]), "not deleted yet"
    assert store.reclaim_disk(0, PLENTY) == (True, [jobs[3].blob])
    assert not store.reclaim_disk(0, PLENTY)[0]
    assert kept(store, inline, unmarked, *jobs) == [True, True, True, False, False, False]
    assert spent(store) == {job.blob for job in jobs[1:]}, "in case the caller dies"


def test_a_product_in_tiles_is_marked_and_dropped_as_a_whole(store):
    product = Group(store)
    product.split()
    tiles = product.relay()
    for tile in tiles.values():
        finish_member(store, tile)
    assert store.ask("discard", id=tiles[0].id, fetched_max=PLENTY) == "refused"
    mark(store, product.parent)
    assert kept(store, product.parent) == [True] and total(store) == int(store.record(product.parent)["bytes"])
    names = {f"{product.parent.id}-{number}-{fence}" for number, fence in product.sealed().items()}
    assert set(store.reclaim_disk(0, 1)[1]) == names and len(names) == 3
    assert kept(store, product.parent) == [False] and total(store) == 0


def test_reclaim_of_memory_drops_only_fetched_results(store):
    unmarked = completed(store, 5000, age_s=500)
    old, young = fetched(store, 9000, "disk", age_s=500), fetched(store, 9000, "disk")
    inline = fetched(store, 5000)
    assert store.reclaim_memory()
    assert kept(store, inline, old) == [False, True]
    assert [store.reclaim_memory() for _ in range(4)] == [True, True, True, False]  # result, record, id
    assert not store.record(old) and spent(store) == {old.blob}
    assert kept(store, unmarked, young) == [True, True] and store.state(inline) == "completed"


def test_a_nearly_full_redis_drops_fetched_results_early(store):
    job = fetched(store, 5000)
    assert store.call("overdue", "g1", DAY, 0, PLENTY) == "ok" and kept(store, job) == [True]
    assert store.call("overdue", "g1", DAY, 1, PLENTY) == ["ok", 1] and kept(store, job) == [False]
