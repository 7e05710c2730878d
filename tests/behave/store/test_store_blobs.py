# SPDX-License-Identifier: Apache-2.0
"""Blobs in the store: results that are blobs, and inputs that a record still needs."""

import json
import uuid

import pytest

from store_scripts import (  # noqa: F401  (some are fixtures)
    CHECK, DAY, KIND, Group, Job, finish_member, group, make_pending, server, store)

# ---- results that are blobs -----------------------------------------------------

def test_a_result_may_be_a_blob(store):
    job = make_pending(store)
    lease = store.leased(job)
    assert store.finish(lease, b"", 0, CHECK % 0.25, "the-blob", 12345) == "ok"
    record = store.record(job)
    assert (record["blob"], record["bytes"], record["verified"]) == ("the-blob", "12345", CHECK % 0.25)
    assert "out" not in record and not store.r.exists(f"out:{job.id}")
    assert store.result(job).data is None


def test_an_inline_result_may_be_verified(store):
    job = make_pending(store)
    assert store.finish(store.leased(job), b"r", 0, CHECK % 1) == "ok"
    assert store.record(job)["verified"] == CHECK % 1
    assert store.result(job).data == "r"
    assert "verified" not in store.record(finished(store))


def finished(store):
    job = make_pending(store)
    assert store.finish(store.leased(job), b"r", 0) == "ok"
    return job


# ---- blobs that are needed -------------------------------------------------------------------

A, B = str(uuid.uuid4()), str(uuid.uuid4())
REFS = json.dumps({"blobs": [A, B], "A": {"at": "blob"}})


def test_who_needed_a_blob_for_a_while_is_forgotten_while_others_need_it(store):
    for _ in range(3):
        store.create(Job(store, refs=REFS))  # never accepted
    for job in store.r.zrange(f"blob:{A}", 0, -1):
        store.r.zadd(f"blob:{A}", {job: store.now() - 1})
    user = make_pending(store, refs=REFS)
    assert [job.decode() for job in store.r.zrange(f"blob:{A}", 0, -1)] == [user.id]


def test_an_input_is_needed_until_its_job_has_ended(store):
    job = Job(store, refs=REFS)
    assert store.needed_blobs(A, B) == []
    store.create(job)
    assert store.needed_blobs(A, B) == [A, B] and 0 < store.ttl(f"blob:{A}") <= 60_000
    store.accept(job)
    assert store.ttl(f"blob:{A}") == -1
    other = make_pending(store, refs=json.dumps({"blobs": [B]}))
    store.finish(store.leased(job))
    assert store.needed_blobs(A, B, "no-such-blob") == [B]
    store.cancel(other)
    assert store.needed_blobs(A, B) == []


@pytest.mark.parametrize("begin", ["outbox", "claim", "recreate", "settle"])
def test_an_input_is_needed_from_whatever_counts_the_job(store, begin):
    job = Job(store, refs=REFS)
    store.create(job)
    if begin == "outbox":
        store.outbox(job)
    elif begin == "claim":
        store.leased(job)
    else:
        lease = store.leased(job)
        store.lose_all()
        store.renew(lease) if begin == "settle" else store.leased(job, "w2")
    assert store.needed_blobs(A, B) == [A, B] and store.ttl(f"blob:{A}") == -1


def test_an_input_is_needed_while_a_failed_job_can_be_retried(store):
    job, poor = (make_pending(store, refs=REFS) for _ in range(2))
    store.fail(store.leased(poor), "permanent", kept_max=0)
    store.fail(store.leased(job), "permanent")
    assert store.needed_blobs(A) == [A] and DAY - 5000 < store.ttl(f"blob:{A}") <= DAY
    store.ask("retry", id=job.id)
    assert store.ttl(f"blob:{A}") == -1
    store.finish(store.leased(job, copy="2"))
    assert store.needed_blobs(A) == []


def test_a_group_needs_its_input_as_long_as_its_parent(store):
    group = Group(store, refs=REFS)
    group.split()
    members = group.relay()
    assert json.loads(members[0].refs)["blobs"] == [A, B]
    finish_member(store, members[0])
    store.cancel(group.parent)
    for number in (1, 2):
        store.claim(members[number])
    assert store.needed_blobs(A, B) == []


def test_two_messages_under_one_key_tie_the_blobs_of_both(store):
    first = Job(store, idem="key", digest="d", refs=json.dumps({"blobs": [A]}))
    second = Job(store, idem="key", digest="d", refs=json.dumps({"blobs": [B, A]}))
    assert store.create(first) == "ok"
    assert store.create(second) == ["exists", first.id, KIND, "unconfirmed"] and store.needed_blobs(A, B) == [A]
    second.id = first.id
    assert store.create(second) == store.create(first) == "ok"
    assert store.needed_blobs(A, B) == [A, B] and store.record(first)["blobs"] == f"{A} {B}"
    store.accept(first)
    assert store.ttl(f"blob:{A}") == store.ttl(f"blob:{B}") == -1
    assert store.create(second) == ["exists", first.id, KIND, "pending"]  # too late to publish another
    store.finish(store.leased(first))
    assert store.needed_blobs(A, B) == []


def test_a_result_is_needed_as_long_as_its_record(store, group):
    group.split()
    name = f"{group.parent.id}-0-123"
    assert store.needed_blobs(name, f"{uuid.uuid4()}-5") == [name]
    store.cancel(group.parent)
    assert store.needed_blobs(name) == [name]
    store.r.delete(f"job:{group.parent.id}")
    assert store.needed_blobs(name) == []


@pytest.mark.parametrize("name", ["%s-5", "%s-3-5"])
def test_a_result_that_is_the_input_of_another_job_is_needed_by_that(store, name):
    name = name % uuid.uuid4()  # of a job whose record has expired
    job = make_pending(store, refs=json.dumps({"blobs": [name]}))
    assert store.needed_blobs(name) == [name]
    store.finish(store.leased(job))
    assert store.needed_blobs(name) == []


# ---- results that are not needed any more ----------------------------------------------------


def spent(store, count=100):
    """Once their time has come."""
    store.r.zadd("spent", {name: 1 for name in [*store.r.zrange("spent", 0, -1), "none"]})
    store.r.zrem("spent", "none")
    return store.ask("spent", count=count).names


@pytest.mark.parametrize("size, with_pull", [(5, 0), (5000, 0), (64, 1)])
def test_a_discarded_result_leaves_its_record(store, size, with_pull):
    job = make_pending(store)
    assert store.ask("discard", id=job.id) == "refused" and store.ask("discard", id=str(uuid.uuid4())) == "gone"
    store.finish(store.leased(job), b"r" * size, with_pull)
    for _ in range(2):
        assert store.ask("discard", id=job.id) == "ok"
    record = store.record(job)
    assert record["state"] == "completed" and record["bytes"] == str(size)
    assert ("out" in record) == bool(with_pull) and not store.r.exists(f"out:{job.id}") and 0 < store.ttl(f"job:{job.id}") <= DAY
    assert list(vars(store.result(job))) == list(vars(store.ask("read", id=job.id, with_result=True))) == ["record"]
    assert spent(store) == []
    assert store.pull() == ({job.id: "r" * size} if with_pull else {}), "who pulls gets what he got before"


def test_the_blob_of_a_discarded_result_stays_while_a_job_needs_it(store):
    job = make_pending(store)
    name = f"{job.id}-5"
    store.finish(store.leased(job), b"", 0, "", name, 9000)
    reader = make_pending(store, refs=json.dumps({"blobs": [name]}))
    store.ask("discard", id=job.id)
    assert spent(store) == [] and store.needed_blobs(name) == [name]
    store.finish(store.leased(reader))
    assert store.needed_blobs(name) == []
    assert spent(store) == [name] and spent(store) == []


def test_the_tiles_of_a_discarded_product_are_spent(store, group):
    group.split()
    members = group.relay()
    for member in members.values():
        finish_member(store, member)
    assert store.ask("discard", id=members[0].id) == "refused"
    names = {f"{group.parent.id}-{number}-{fence}" for number, fence in group.sealed().items()}
    assert store.ask("discard", id=group.parent.id) == "ok" and len(names) == 3
    assert set(spent(store, 2)) | set(spent(store)) == names and store.needed_blobs(*names) == []


def test_where_memory_is_short_the_oldest_fetched_records_go_first(store):
    def completed(age, is_fetched=True, **more):
        job = make_pending(store, **more)
        store.finish(store.leased(job), b"r" * 100)
        store.r.hset(f"job:{job.id}", "finished", store.now() - age * 1000)
        if is_fetched:
            store.ask("discard", id=job.id)
        return job

    old, young, unfetched = completed(121, idem="key", digest="d"), completed(100), completed(5000, False)
    store.call("overdue", "g1", DAY, 0)
    assert store.state(old) == "completed", "there is room"
    store.call("overdue", "g1", DAY, 1)
    assert not store.record(old) and not store.r.exists("idem:key") and store.r.zscore("jobs", old.id) is None
    assert store.state(young) == store.state(unfetched) == "completed"
    assert store.result(unfetched).data == "r" * 100
    store.audit()


def with_own(store, own, **more):
    """A pending job that came with these blobs."""
    job = Job(store, refs=REFS)
    assert store.call("create", job.id, KIND, job.created, 0, 3, "", "", "", job.refs, "", "", own) == "ok"
    store.accept(job)
    return job


@pytest.mark.parametrize("end", ["finish", "cancel", "fail"])
def test_what_came_with_a_job_goes_when_nothing_can_run_it(store, end):
    job = with_own(store, B)
    assert spent(store) == []
    if end == "finish":
        store.finish(store.leased(job))
    elif end == "cancel":
        store.cancel(job)
    else:
        store.fail(store.leased(job), "permanent", kept_max=0)
    assert store.r.zscore("spent", B) > store.now() + 50_000, "not before Redis has written it down"
    assert spent(store) == [B]  # A was stored by itself


def test_what_came_with_a_failed_job_stays_for_a_retry(store):
    job = with_own(store, B)
    store.fail(store.leased(job), "permanent")
    assert store.r.zscore("spent", B) > store.now() + DAY - 5000 and spent(store) == []
    store.ask("retry", id=job.id)
    assert spent(store) == []
    store.finish(store.leased(job, copy="2"))
    assert spent(store) == [B]


def test_in_a_young_epoch_every_blob_is_needed(store):
    assert store.needed_blobs(A, "x", grace=60_000) == [A, "x"]


def test_blobs_are_protected_from_a_grace_before_the_earliest_recent_gap(store):
    def days():
        return round(int(store.ask("blobs_age", grace=10 * DAY).data) / DAY)

    now = int(store.epoch) // 1000
    store.r.zadd("work:gaps:blobs", {"0": now - 50 * DAY})
    gaps = [[now - start * DAY, now - end * DAY] for start, end in ((40, 11), (7, 5), (1, 0))]
    for known in gaps, gaps[-1:]:  # boot.lua drops them after a day
        store.r.set("work:gaps", json.dumps(known))
        assert days() == 17
    store.r.delete("work:gaps:blobs")
    assert days() > 10_000, "all data may have been lost within the grace"
    assert store.ask("blobs_age", grace=0).data == "0"


@pytest.mark.parametrize("refs", ["", "no json", "[]", "7", '{"blobs":7}', '{"blobs":[7,null,"../x",{}]}', "{}"])
def test_refs_that_are_no_such_json_tie_nothing(store, refs):
    job = make_pending(store, refs=refs)
    assert "ties" not in store.record(job)
    store.lose_all()
    store.finish(store.leased(job))


def test_a_job_without_ties_has_none_of_it_in_its_record(store):
    job = finished(store)
    assert not {"ties", "blobs", "parent", "total", "blob", "verified"} & set(store.record(job))
