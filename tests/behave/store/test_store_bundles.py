# SPDX-License-Identifier: Apache-2.0
"""The scripts for bundles: each answer, and the effect of a replay after a restart of Redis."""

import json
import uuid

import pytest

from store_bundles import Bundle
from store_scripts import (  # noqa: F401  (some are fixtures)
    DAY, KEPT_MAX, KIND, LEASE, Job, Lease, decoded, pending, server, store)

YOUNG = 60_000


def states(store, *jobs):
    return [decoded(store.r.hget(f"job:{job.id}", "state")) for job in jobs]


def fail_alone(store, job):
    """Claims the job through another message, and fails it permanently."""
    copy = uuid.uuid4().hex
    claim = store.call("claim", job.id, copy, "w2", job.epoch, 0, LEASE, 0, job.born())
    lease = Lease(job, "w2", copy, claim, store.epoch)
    assert store.call("fail", job.id, lease.fence, store.epoch, lease.born(), DAY, "permanent", "x", "y", 0, 2,
                      KEPT_MAX, "{}") == "failed"


def test_jobs_are_accepted_and_finished_in_either_order(store):
    early, late = Job(store), Job(store)
    bundle = Bundle(store, early, late)
    assert Bundle(store, early).finish()[0] == "a"
    assert bundle.accept()[0] == "aa" and states(store, early, late) == ["completed", "pending"]
    assert bundle.finish()[0] == "oa" and states(store, early, late) == ["completed", "completed"]
    assert bundle.accept()[0] == "aa"
    assert sorted(store.pull()) == sorted([early.id, late.id])


def test_an_expired_record_is_not_recreated(store):
    job = Job(store)
    old = Bundle(store, job, age=YOUNG + 1000)
    assert old.accept()[0] == old.finish()[0] == "g" and states(store, job) == [None]


def test_a_job_with_an_unconfirmed_record_is_counted_once(store):
    job = Job(store, idem="key", digest="d")
    store.create(job)
    answer = store.call("bundle", "accept", job.epoch, store.now(), KIND, "", job.id, job.created, 3, job.born())
    assert answer[1] == "a"
    assert states(store, job) == ["pending"] and store.stats()["jobs"]["accepted"] == 1


@pytest.mark.parametrize("order", ["accept finish", "finish accept"])
def test_group_members_change_state_together_and_count_once(store, order):
    one, other = store.make_set(), store.make_set()
    jobs = [Job(store, group=one, idem="a", digest="d"), Job(store, group=other), Job(store, group=one)]
    assert Bundle(store, *jobs).create() == "aaa"
    assert store.close_set(one)["state"] == "closed", "the group waits for submits in flight"
    plain = Job(store)
    for step in order.split():
        assert getattr(Bundle(store, *jobs, plain, jobs[2], plain), step)()[0].startswith("aaaa")
        assert (store.ttl("idem:a") == -1) == (store.state(jobs[0]) == "pending")
        store.audit()
    view = store.view(one)
    assert (view["state"], view["accepted"], view["completed"]) == ("ended", 2, 2)
    assert 0 < view["began_ms"] <= view["finished_ms"]
    assert store.ends(one)[2] == [jobs[0].id, jobs[2].id] and store.ends(other)[2] == [jobs[1].id]
    assert store.ttl("idem:a") > YOUNG and store.stats()["jobs"]["completed"] == 4


def test_a_new_job_that_is_in_a_bundle_twice_counts_once(store):
    job = Job(store)
    assert Bundle(store, job, job).accept()[0] == "aa" and store.stats()["jobs"]["accepted"] == 1


def test_only_the_first_entry_of_the_first_turn_owns_a_completion(store):
    job = Job(store)
    bundle = Bundle(store, job, job)
    assert [bundle.finish(turn=turn)[0] for turn in (1, 2, 1, 2, None)] == ["ab", "bb", "ob", "bb", "oo"]
    assert store.stats()["jobs"]["completed"] == 1


def test_bundle_create_skips_jobs_that_need_a_decision(store, pending):
    closed = store.make_set()
    store.close_set(closed)
    jobs = [Job(store, idem="a", digest="d"), Job(store, idem="a", digest="d"), Job(store, group=closed, idem="b"),
            Job(store, group=str(uuid.uuid4())), pending]
    assert Bundle(store, *jobs).create() == "agggg"
    assert states(store, *jobs) == ["unconfirmed", None, None, None, "pending"] and not store.r.exists("idem:b")


def test_a_member_keeps_its_callback_and_ends_with_its_cancelled_group(store):
    calling, cancelled = Job(store, group=store.make_set()), Job(store, group=store.make_set())
    assert Bundle(store, calling).create('{"callback":"http://127.0.0.1/"}') == Bundle(store, cancelled).create() == "a"
    store.close_set(cancelled.group, 100)
    bundle = Bundle(store, calling, cancelled)
    assert (bundle.accept()[0], bundle.finish()[0]) == ("aa", "ag")
    assert states(store, calling, cancelled) == ["completed", "cancelled"]
    assert store.r.zscore("callbacks", f"job:{calling.id}")


def test_a_resubmitted_member_keeps_its_place_in_the_group(store):
    """The member's gateway died before the confirm, and a worker has meanwhile finished the next member."""
    group = store.make_set()
    first, second = Job(store, group=group), Job(store, group=group)
    second.created = first.created + 1
    Bundle(store, first, second).create()
    Bundle(store, second).finish()
    first.created += 2
    store.create(first)
    Bundle(store, first).finish()
    assert store.ask("group_order", id=group, cursor="", limit=10).names == [first.id, second.id]


def test_a_forgotten_job_completes_after_a_resubmit(store):
    job = Job(store, group=store.make_set())
    store.r.hset(f"job:{job.id}", "forgotten", 1)
    bundle = Bundle(store, job)
    assert bundle.finish()[0] == "g"
    store.create(job)
    bundle.accept()
    store.r.hset(f"job:{job.id}", "watch", 1)
    assert bundle.finish()[0] == "a" and states(store, job) == ["completed"]


def test_a_second_begin_of_a_bundle_is_refused(store):
    assert [store.call("bundle", "begin", "one") for _ in range(2)] == ["ok", "refused"]
    assert store.call("bundle", "begin", "another") == "ok"


# ---- replays -------------------------------------------------------------------------------------


def test_a_replayed_finish_completes_only_the_jobs_that_it_completed_before(store):
    cancelled, completed = Job(store), Job(store)
    bundle = Bundle(store, cancelled, completed)
    bundle.accept()
    before = store.snapshot()
    store.cancel(cancelled)
    known = bundle.finish()
    assert known[0] == "ga" and bundle.finish()[0] == "go"
    store.roll_back(before)
    store.new_epoch()
    bundle.finish(*known)
    assert states(store, cancelled, completed) == ["pending", "completed"], "the gateway replays the cancel"
    store.cancel(cancelled, bundle.epoch, KIND)
    assert states(store, cancelled) == ["cancelled"]


@pytest.mark.parametrize("is_rolled_back", [False, True])
def test_a_replayed_finish_keeps_an_earlier_or_later_failure(store, is_rolled_back):
    job = Job(store)
    bundle = Bundle(store, job)
    bundle.accept()
    before = store.snapshot()
    if is_rolled_back:
        known = bundle.finish()
        store.roll_back(before)
        store.new_epoch()
        fail_alone(store, job)
    else:
        fail_alone(store, job)
        known = bundle.finish()
        store.new_epoch()
    bundle.finish(*known)
    assert states(store, job) == ["failed"]


@pytest.mark.parametrize("step", ["accept", "finish"])
def test_a_lost_record_regains_its_idempotency_key_and_group(store, step):
    job = Job(store, group=store.make_set(), idem="a", digest="d")
    bundle = Bundle(store, job)
    bundle.create()
    store.lose_all()
    assert getattr(bundle, step)()[0] == "a" and store.view(job.group)["accepted"] == 1
    assert store.create(Job(store, idem="a", digest="d"))[:2] == ["exists", job.id]


def pass_a_day(store):
    """For records and their Idempotency-Keys."""
    for key in store.r.keys("job:*") + store.r.keys("idem:*"):
        if 0 < store.r.ttl(key) <= 86400:
            store.r.delete(key)


def submit_again(store, first, digest="d"):
    """Returns the repeat, which has the first job's id if the store says so."""
    repeat = Job(store, idem=first.idem, digest=digest)
    repeat.created = first.created + 61_000
    if (answer := store.create(repeat)) != "ok":
        assert answer == ["exists", first.id, KIND, "unconfirmed"]
        repeat.id = first.id
        assert store.create(repeat) == "ok"
    return repeat


def jobs_after_a_repeat(store, first, way="claim", digest="d"):
    deliver = {"claim": lambda: store.claim(first), "bundle": Bundle(store, first).finish,
               "due": lambda: store.call("due", first.id, first.epoch, first.born())}[way]
    store.new_epoch()
    repeat = submit_again(store, first, digest)
    store.accept(repeat)
    deliver()
    assert all(states(store, first, repeat)), "a client may have either id"
    assert store.r.get(f"idem:{first.idem}").decode() == repeat.id
    return store.stats()["jobs"]["accepted"]


@pytest.mark.parametrize("way", ["claim", "due", "bundle"])
@pytest.mark.parametrize("key, digest, jobs", [("a", "d", 1), ("a", "other", 2), ("reuse:d.0", "d", 2)])
def test_a_submit_that_is_repeated_after_a_long_outage_makes_one_job(store, way, key, digest, jobs):
    """Or after a backup is restored that was taken just before the job was accepted."""
    first = Job(store, idem=key, digest="d")
    if way == "bundle" and key == "a":
        Bundle(store, first).create()
    else:
        store.create(first)
    pass_a_day(store)
    assert jobs_after_a_repeat(store, first, way, digest) == jobs
    assert not store.r.keys("work:request:*")


def test_repeats_after_two_long_outages_make_one_job_that_keeps_all_their_blobs(store):
    job = Job(store, idem="a", digest="d")
    for blob in "one", "two", "three":
        pass_a_day(store)
        assert store.call("create", job.id, KIND, job.created, 0, 3, "", "a", "d", json.dumps({"blobs": [blob]}),
                          "", "", blob) == "ok"
    store.accept(job)
    assert store.record(job)["own"] == "one two three"
    assert [store.r.zscore(f"blob:{blob}", job.id) for blob in ("one", "two", "three")] == [float("inf")] * 3


@pytest.mark.parametrize("step", ["accept", "finish"])
def test_an_accepted_bundle_leaves_nothing_for_a_repeat(store, step):
    bundle = Bundle(store, Job(store, idem="a", digest="d"))
    bundle.create()
    assert store.r.keys("work:request:*")
    getattr(bundle, step)()
    assert not store.r.keys("work:request:*")


def test_a_message_that_precedes_the_repeat_keeps_the_key(store):
    job = Job(store, idem="a", digest="d")
    store.create(job)
    pass_a_day(store)
    store.new_epoch()
    store.claim(job)
    assert store.ttl("idem:a") == -1
    assert store.create(Job(store, idem="a", digest="d")) == ["exists", job.id, KIND, "in-progress"]


def test_a_job_that_release_0_5_0_has_replaced_by_its_repeat_is_dropped(store):
    first, repeat = Job(store, idem="a", digest="d"), Job(store, idem="a", digest="d")
    store.create(repeat), store.accept(repeat)
    store.r.set(f"work:repeated:{first.id}", 1)
    store.new_epoch()
    assert store.claim(first) == "gone"


def test_a_repeated_key_drops_no_job_whose_record_was_lost_with_all_data(store):
    first = Job(store, idem="a", digest="d")
    store.create(first)
    store.lose_all()
    assert jobs_after_a_repeat(store, first) == 2


@pytest.mark.parametrize("ms_after_the_last_write", [1, 15_000, 600_000])
def test_a_repeated_key_drops_no_job_that_is_newer_than_a_restored_backup(store, ms_after_the_last_write):
    first = Job(store, idem="a", digest="d")
    last_write = first.created - 3_600_000
    store.r.set("epoch", last_write * 1000)
    first.created = last_write + ms_after_the_last_write
    assert jobs_after_a_repeat(store, first) == 2


def test_a_replayed_accept_does_not_create_a_job_that_it_had_refused(store):
    job = Job(store)
    bundle = Bundle(store, job, age=YOUNG + 1000)
    known = bundle.accept()
    store.new_epoch()
    assert bundle.accept(*known)[0] == "g" and states(store, job) == [None]


def test_gateways_learn_which_kinds_have_a_worker_and_which_are_paused(store):
    for kind in "hash", "matrix":
        store.ask("lanes", verb="report", worker="w1", slots=1,
                  lanes=[{"kind": kind, "lane": 0, "ms": 0, "waiting": -1}])
    store.r.hset("paused", "matrix", 1)
    assert store.ask("readers", kinds=["hash", "matrix", "image"]).data == "ypn"
