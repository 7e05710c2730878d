# SPDX-License-Identifier: Apache-2.0
"""Pulled results give way when Redis refuses a call, and an evicted job leaves its cause but little else."""

import json
import uuid

import pytest
from store_scripts import DAY, KIND, make_pending, server, store  # noqa: F401 - fixtures

# ruff: noqa: F811  (the fixtures are imported)

MINUTE = 60_000
RESULT = "r" * 64


def timed_id(ms):
    return str(uuid.UUID(int=ms << 80 | 7 << 76 | 2 << 62 | uuid.uuid4().int >> 66))


def done(store, **more):
    job = make_pending(store, **more)
    assert store.finish(store.leased(job)) == "ok"
    return job


def many_done(store, count):
    """Completes the jobs in bundles, and returns their ids."""
    now = store.now()
    ids = [timed_id(now + number) for number in range(count)]
    for first in range(0, count, 500):
        jobs = [word for job in ids[first:first + 500] for word in (job, now, 3, "", RESULT, "")]
        store.call("bundle", "finish", store.epoch, store.now(), KIND, "", DAY, "w1", 1, "text/plain", 1, *jobs)
    return ids


def pass_time(store, ms=2 * MINUTE):
    store.r.eval("""
        for _, key in ipairs(redis.call('KEYS', 'job:*')) do
            if redis.call('HEXISTS', key, 'finished') == 1 then redis.call('HINCRBY', key, 'finished', -ARGV[1]) end
        end
        for _, key in ipairs({'work:pulled', 'fetched'}) do
            for _, id in ipairs(redis.call('ZRANGE', key, 0, -1)) do redis.call('ZINCRBY', key, -ARGV[1], id) end
        end""", 0, ms)


def refuse(store):
    """Frees all that a refused call can."""
    while store.reclaim_memory():
        pass


def tidy(store, is_short=0, retention=DAY):
    while store.call("overdue", "gateway", retention, is_short) != "ok":
        pass


def are_kept(store, *jobs):
    return [bool(store.state(job)) for job in jobs]


def take_log(store):
    jobs, has_more = [], True
    while has_more:
        answer = json.loads(store.ask("evictions").data)
        jobs, has_more = jobs + answer["jobs"], answer["has_more"]
    return jobs


def test_pulled_result__goes_only_for_a_refusal_and_two_minutes_after_the_pull(store):
    pulled = done(store)
    pass_time(store, 60 * MINUTE)
    store.pull()
    unpulled = done(store)
    assert "spare" not in store.record(pulled), "it is not marked as fetched"
    pass_time(store, MINUTE)
    refuse(store)
    pass_time(store, MINUTE)
    tidy(store, is_short=1)
    store.trim_surplus(kept_max=0, is_memory_short=True)
    assert store.result(pulled).data == RESULT
    refuse(store)
    assert are_kept(store, pulled, unpulled) == [False, True]
    assert take_log(store) == [[pulled.id, "pulled", "Redis was short of memory"]] and not take_log(store)
    assert "was evicted because Redis" in store.ask("why_gone", id=pulled.id).data
    assert store.ask("why_gone", id=timed_id(store.now())) == "gone"


def test_cause__is_told_to_no_other_sender(store):
    job = done(store)
    store.r.hset(f"job:{job.id}", "sender", "ann")
    store.pull()
    pass_time(store)
    refuse(store)
    assert "was evicted because Redis" in store.ask("why_gone", id=job.id, sender="ann").data
    assert store.ask("why_gone", id=job.id, sender="bob") == "gone"
    take_log(store)
    refuse(store)
    assert not store.r.exists("work:evicted:senders")


def test_pull_with_a_key__can_be_repeated_after_the_eviction(store):
    job = done(store)
    answer = store.pull(idem="key")
    pass_time(store)
    refuse(store)
    assert not store.state(job) and store.pull(idem="key") == answer == {job.id: RESULT}


def test_nearly_full_redis__gives_up_nothing_that_comes_after_pulled_results(store):
    many_done(store, 300)
    store.pull(1000)
    pass_time(store)
    store.reclaim_memory()
    tidy(store, is_short=1)
    assert store.r.zcard(f"work:removed:{KIND}") + store.r.zcard("jobs") == 300 > store.r.zcard("jobs") > 0


@pytest.mark.parametrize("use", ["result-", "end-", "callback", "group"])
def test_pulled_job__stays_while_it_is_in_use(store, use):
    group = store.make_set() if use == "group" else None
    job = done(store, group=group)
    other = make_pending(store, group=group, refs=json.dumps({"blobs": [use + job.id]}))
    if use == "callback":
        store.r.zadd("callbacks", {f"job:{job.id}": 1})
    store.pull()
    pass_time(store)
    refuse(store)
    assert store.result(job).data == RESULT
    store.cancel(other)
    store.r.delete("callbacks")
    pass_time(store)
    refuse(store)
    assert not store.state(job) and (not group or store.r.hget(f"set:{group}", "evicted") == b"1")


def test_deleted_result__keeps_its_record_for_the_callback(store):
    job = done(store)
    store.ask("discard", id=job.id)
    store.r.zadd("callbacks", {f"job:{job.id}": 1})
    for is_kept in True, False:
        pass_time(store)
        refuse(store)
        assert are_kept(store, job) == [is_kept]
        store.r.delete("callbacks")


def test_result_that_left_the_set_for_pulls_without_a_pull__stays(store):
    """As when a gateway with a shorter retention trims that set, or an evicting Redis deletes it."""
    job = done(store)
    store.r.delete(f"done:{KIND}")
    for _ in range(2):
        tidy(store, is_short=1)
        pass_time(store)
        refuse(store)
    assert store.result(job).data == RESULT


def test_replayed_pull__lets_its_results_go_too(store):
    job = done(store)
    before = store.snapshot()
    store.pull()
    store.roll_back(before)
    store.new_epoch()
    store.replay_pull(job, RESULT)
    pass_time(store)
    assert store.reclaim_memory() and not store.state(job)
    assert store.claim(job) == "gone", "a message that is left must not run it again"


def test_later_job_with_the_same_id__is_not_taken_for_pulled(store):
    first = done(store)
    store.pull()
    pass_time(store)
    store.r.delete(f"job:{first.id}")
    second = done(store, id=first.id)
    refuse(store)
    assert store.state(second) == "completed"


def test_evicted_jobs__leave_nothing_that_grows(store):
    def evict(count):
        ids = [*many_done(store, count), done(store, idem=uuid.uuid4().hex, digest="d").id]
        while store.pull(1000):
            pass
        pass_time(store)
        refuse(store)
        assert {job for job, _, _ in take_log(store)} == set(ids)
        refuse(store)
        return ids[0], sum(store.r.memory_usage(key, 0) for key in store.r.keys())

    (first, size), (_, later_size) = evict(10), evict(1500)
    assert later_size < size + 200
    assert "or was evicted: because Redis" in store.ask("why_gone", id=first).data
    assert store.ask("why_gone", id=timed_id(store.now() + MINUTE)) == "gone"


@pytest.mark.not_core
def test_causes__are_kept_only_for_the_newest_jobs(store):
    many_done(store, 11_000)
    while store.pull(1000):
        pass
    pass_time(store)
    refuse(store)
    assert len(take_log(store)) == 11_000 and store.r.zcard("work:evicted") == 10_000
