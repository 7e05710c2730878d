# SPDX-License-Identifier: Apache-2.0
"""removed.lua: a job that has ended and lost its record stays gone after a restart of Redis, and no other job does."""

import uuid

import pytest
from lost_jobs import MINUTE, look
from store_bundles import Bundle
from store_scripts import (  # noqa: F401  (some are fixtures)
    DAY, KEPT_MAX, KIND, Group, Job, complete, finish_member, make_pending, run_tasks, server, store)

REMOVED, WATCH = f"work:removed:{KIND}", f"work:removed-watch:{KIND}"
DERIVED = "01234567-0000-8000-a000-0123456789ab"
DELIVERIES = {
    "claim": lambda store, job, _: store.claim(job),
    "due": lambda store, job, _: store.call("due", job.id, job.epoch, job.born()),
    "bundle": lambda _, __, bundle: bundle.finish(),
    "unbundled": lambda _, __, bundle: bundle.accept(),
    "replayed accept": lambda store, job, _: store.call("accept", job.id, job.epoch, job.born()),
    "replayed outbox": lambda store, job, _: store.outbox(job),
    "replayed cancel": lambda store, job, _: store.cancel(job, job.epoch, KIND, job.created),
}
MESSAGES = "claim", "due", "bundle", "unbundled"


def forget(store):
    operation = str(uuid.uuid4())
    store.begin_bulk(operation, "forget", {"kind": KIND})
    while store.step(f"act:{operation}")[0]:
        pass


def tidy(store, retention=DAY):
    while store.call("overdue", "gateway", retention) != "ok":
        pass


def expire(store):
    """Ends the time of all records and marks that have one."""
    for key in store.r.keys("job:*"):
        if store.r.ttl(key) > 0:
            store.r.delete(key)


REMOVALS = {
    "forgotten": forget,
    "forgotten long ago": lambda store: (forget(store), expire(store)),
    "expired": expire,
    "expired and unlisted": lambda store: (expire(store), tidy(store, -MINUTE)),
}


def returns(store, job, bundle, way):
    """Whether the job has a record after a restart and this delivery."""
    store.new_epoch()
    DELIVERIES[way](store, job, bundle)
    return store.state(job) is not None


def removed_job(store, **more):
    job = make_pending(store, **more)
    store.cancel(job)
    REMOVALS["forgotten long ago"](store)
    return job


def later_submit(store, job):
    again = Job(store, id=job.id)
    again.created = job.created + 1
    return again


@pytest.mark.parametrize("way", DELIVERIES)
@pytest.mark.parametrize("removal", REMOVALS)
@pytest.mark.parametrize("job_id", [None, DERIVED], ids=["own id", "derived id"])
def test_a_cancelled_job_does_not_return(store, job_id, removal, way):
    job = make_pending(store, id=job_id)
    bundle = Bundle(store, job)
    store.cancel(job)
    REMOVALS[removal](store)
    assert not returns(store, job, bundle, way)


@pytest.mark.parametrize("removal", REMOVALS)
@pytest.mark.parametrize("end", ["completed", "failed"])
def test_a_second_message_of_a_job_that_has_run_is_dropped(store, end, removal):
    job = make_pending(store)
    if end == "completed":
        complete(store, job)
    else:
        store.fail(store.leased(job), "permanent", kept_max=0)
    REMOVALS[removal](store)
    assert not returns(store, job, None, "claim")


def test_a_job_that_was_evicted_for_memory_does_not_return(store):
    job = complete(store, make_pending(store))
    store.ask("discard", id=job.id)
    store.r.zadd("fetched", {job.id: 1})
    assert store.reclaim_memory() and store.state(job) is None
    assert not returns(store, job, None, "claim")


@pytest.mark.parametrize("call", ["renew", "finish", "fail", "drain"])
def test_the_owner_of_a_removed_job_does_not_restore_it(store, call):
    job = make_pending(store)
    lease = store.leased(job)
    store.cancel(job)
    forget(store)
    store.new_epoch()
    assert getattr(store, call)(lease) == "gone" and store.state(job) is None


def test_a_replayed_result_does_not_restore_a_removed_job(store):
    single, bundled = make_pending(store), Job(store)
    lease, bundle = store.leased(single), Bundle(store, bundled)
    store.finish(lease)
    known = bundle.finish()
    forget(store)
    store.new_epoch()
    assert store.finish(lease, replay=["ok"]) == "gone" and bundle.finish(*known)[0] == "g"
    assert store.state(single) is None and store.state(bundled) is None


def test_a_tile_restores_no_removed_product(store):
    product = Group(store, total=2, id=DERIVED)
    product.split()
    tiles = product.relay()
    for tile in tiles.values():
        finish_member(store, tile)
    forget(store)
    tiles[0].created += MINUTE  # it was published again
    assert not returns(store, tiles[0], None, "claim") and product.state() is None


def test_the_mark_of_release_0_5_0_is_enough(store):
    job = make_pending(store)
    store.cancel(job)
    forget(store)
    store.r.delete(REMOVED)
    assert not returns(store, job, None, "claim")


@pytest.mark.parametrize("way", MESSAGES)
def test_a_batch_that_was_repeated_before_its_cancel_does_not_return(store, way):
    job = Job(store, id=DERIVED)
    repeat = later_submit(store, job)
    bundle = Bundle(store, repeat)
    Bundle(store, job).accept()
    bundle.accept()
    store.cancel(job)
    REMOVALS["expired and unlisted"](store)
    assert not returns(store, repeat, bundle, way) and not store.r.exists("work:resubmitted")


def test_a_member_whose_unconfirmed_submit_was_repeated_does_not_return(store):
    job = Job(store, id=DERIVED, group=store.make_set())
    repeat = later_submit(store, job)
    repeat.group = job.group
    assert store.create(job) == store.create(repeat) == store.accept(repeat) == "ok"
    store.cancel(job)
    forget(store)
    assert not returns(store, repeat, None, "claim")


def test_a_replayed_repeat_does_not_restore_a_removed_job(store):
    job = make_pending(store, id=DERIVED)
    repeat = later_submit(store, job)
    assert store.create(repeat)[0] == "exists"
    store.cancel(job)
    REMOVALS["forgotten long ago"](store)
    assert not returns(store, repeat, None, "replayed accept")


def test_a_restored_job_of_a_gateway_whose_clock_is_ahead_does_not_return(store):
    job = Job(store, id=DERIVED)
    job.created += MINUTE
    assert returns(store, job, None, "due")
    store.cancel(job)
    forget(store)
    assert not returns(store, job, None, "claim")


# ---- jobs that must run


@pytest.mark.parametrize("removal", REMOVALS)
def test_a_retry_that_a_restored_backup_lacks_runs_unless_a_client_has_deleted_the_job(store, removal):
    job = make_pending(store)
    store.fail(store.leased(job), "permanent", kept_max=0)
    REMOVALS[removal](store)
    job.attempt = 1
    assert returns(store, job, None, "claim") == removal.startswith("expired")
    run_tasks(store)


def test_a_replayed_accept_is_no_repeat_of_an_earlier_job_with_its_id(store):
    job = make_pending(store, id=DERIVED)
    store.cancel(job)
    before, again = store.snapshot(), Bundle(store, later_submit(store, job))
    forget(store)
    known = again.accept()
    store.roll_back(before)
    store.new_epoch()
    again.accept(*known)
    forget(store)
    assert again.finish()[0] == "a"


@pytest.mark.parametrize("way", MESSAGES)
@pytest.mark.parametrize("loss", ["all data", "rollback", "the accept", "the live record"])
def test_a_job_that_redis_has_lost_runs(store, loss, way):
    removed_job(store)
    job, before = Job(store), store.snapshot()
    store.create(job)
    bundle, unconfirmed = Bundle(store, job), store.snapshot()
    store.accept(job)
    if loss == "the live record":
        store.r.delete(f"job:{job.id}")
        store.r.zrem(f"ix:{KIND}", job.id)
        store.r.hincrby("count", f"accepted:{KIND}", -1)
    else:
        store.roll_back({"all data": {}, "rollback": before, "the accept": unconfirmed}[loss])
    store.boot()
    REMOVALS["expired and unlisted"](store)
    assert returns(store, job, bundle, way)


@pytest.mark.parametrize("way", ["claim", "due"])
def test_a_foreign_or_replayed_dead_message_runs_under_a_removed_id(store, way):
    job = removed_job(store)
    job.epoch = 0
    assert returns(store, job, None, way)


def test_the_claim_of_such_a_message_survives_a_rollback(store):
    job = removed_job(store)
    store.r.zincrby(REMOVED, -1, job.id)
    job.epoch, before = 0, store.snapshot()
    lease = store.leased(job)
    store.roll_back(before)
    store.new_epoch()
    assert store.finish(lease) == "ok" and store.state(job) == "completed"


@pytest.mark.parametrize("way", DELIVERIES)
@pytest.mark.parametrize("removal", ["forgotten long ago", "expired", "expired and unlisted"])
def test_a_batch_that_is_submitted_again_runs_even_if_redis_loses_that_submit(store, removal, way):
    job = make_pending(store, id=DERIVED)
    store.cancel(job)
    REMOVALS[removal](store)
    again = later_submit(store, job)
    assert returns(store, again, Bundle(store, again), way)
    run_tasks(store)  # they correct listed:, which had the expired job


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("steps", [("accept", "finish"), ("finish", "accept")], ids=" then ".join)
def test_a_bundled_batch_runs_if_it_is_submitted_again_at_once(store, steps, restarts):
    job = Job(store, id=DERIVED)
    first = Bundle(store, job)
    first.accept()
    store.cancel(job)
    forget(store)
    assert first.finish()[0] == "g"
    again = Bundle(store, later_submit(store, job))
    if restarts:
        store.new_epoch()
    assert [getattr(again, step)()[0] for step in steps] == ["a", "a"]
    assert store.state(job) == "completed" and store.ttl(f"job:{job.id}") > DAY - MINUTE


def test_a_replayed_cancel_spares_a_later_submit_of_the_same_id(store):
    job = removed_job(store, id=DERIVED)
    again = later_submit(store, job)
    store.create(again), store.accept(again)
    store.new_epoch()
    assert store.cancel(job, job.epoch, KIND, job.created) == "gone" and store.state(job) == "pending"
    assert store.cancel(job, job.epoch, KIND, again.created) == "ok"


# ---- how long jobs are remembered


def watch_for(store, minutes, **counted):
    """Gateways count the messages for so long, and then tidy up."""
    look(store, **counted)
    store.r.eval("for _, id in ipairs(redis.call('ZRANGE', KEYS[1], 0, -1)) do "
                 "redis.call('ZINCRBY', KEYS[1], ARGV[1], id) end", 1, REMOVED, -minutes * MINUTE)
    for field in "since", "empty":
        if int(store.r.hget(WATCH, field) or 0):
            store.r.hincrby(WATCH, field, -minutes * MINUTE)
    look(store, **counted)
    tidy(store)
    return {member.decode() for member in store.r.zrange(REMOVED, 0, -1)}


def test_a_job_is_remembered_until_the_delay_queues_have_passed_and_its_queues_are_empty(store):
    job = removed_job(store, id=DERIVED)
    assert watch_for(store, 9, jobs_max=0) == {job.id}
    assert watch_for(store, 100_000, singles=1, jobs_max=1) == {job.id}
    assert watch_for(store, 100_000) == {job.id}, "a queue has not answered"
    newer = removed_job(store)
    assert watch_for(store, 0, jobs_max=0) == {job.id, newer.id}, "the queue may lack a leader"
    assert watch_for(store, 1, jobs_max=0) == {newer.id}
    assert watch_for(store, 11, jobs_max=0) == set() and not store.r.keys("work:removed*")


@pytest.mark.parametrize("interruption", [lambda store: store.r.hincrby(WATCH, "looked", -2 * MINUTE),
                                          lambda store: store.new_epoch()], ids=["break", "restart"])
def test_a_break_in_the_counts_or_a_restart_begins_the_ten_minutes_again(store, interruption):
    job = removed_job(store)
    watch_for(store, 9, jobs_max=0)
    interruption(store)
    assert watch_for(store, 9, jobs_max=0) == {job.id}


def test_a_queue_that_is_never_empty_keeps_the_newest_jobs_of_each_state(store):
    cancelled = removed_job(store)
    store.r.eval("for i = 1, 102500 do redis.call('ZADD', KEYS[1], 1.1e13 + i, i) end", 1, REMOVED)
    assert len(watch_for(store, 1, singles=7, jobs_max=7)) == 102_501, "their messages may just be draining"
    assert watch_for(store, 10, singles=1, jobs_max=1) == {cancelled.id, *map(str, range(2494, 102_501))}


def test_a_full_redis_gives_up_only_completed_jobs(store):
    complete(store, make_pending(store))
    cancelled = removed_job(store)
    assert [store.reclaim_memory() for _ in range(2)] == [True, False]
    assert store.r.zrange(REMOVED, 0, -1) == [cancelled.id.encode()]


def test_the_repeat_of_a_job_that_was_never_accepted_is_not_kept(store):
    job = Job(store, id=DERIVED)
    job.created -= 3 * MINUTE
    store.create(job), store.create(later_submit(store, job))
    assert store.r.exists("work:resubmitted")
    tidy(store)
    assert not store.r.exists("work:resubmitted")
