# SPDX-License-Identifier: Apache-2.0
"""The store keeps what waiting and failed jobs need, and knows the members of a group after their records expire."""

import json
import uuid

import pytest

from store_scripts import (DAY, KEPT_MAX, KIND, LONG, Job, complete, make_pending, run_tasks,  # noqa: F401  (fixtures)
                           server, store)

# ruff: noqa: F811  (the fixtures are imported)


def completed(store, result=LONG, is_blob=False, **more):
    return complete(store, make_pending(store, **more), result, is_blob)


def waiting(store, after, result_of=None):
    job = Job(store)
    job.options = {"after": ",".join(after)} | ({"result_of": ",".join(result_of)} if result_of else {})
    job.packed = json.dumps({"id": job.id, "after": ",".join(after), "body": 0}, separators=(",", ":")) + "\n"
    assert store.call("create", job.id, KIND, job.created, 0, 3, "", "", "", "", "", job.packed, "",
                      json.dumps(job.options)) == "ok"
    assert store.accept(job) == "ok"
    return job


def reducing(store, *sources):
    return waiting(store, sources, sources)


def input_of(store, job):
    run_tasks(store)
    assert store.state(job) == "pending", store.record(job)
    return store.r.get(f"ob:{job.id}").split(b"\n", 1)[1]


def forget_completed(store):
    operation = str(uuid.uuid4())
    store.begin_bulk(operation, "forget", {"state": "completed"})
    while store.step(f"act:{operation}", KEPT_MAX)[0]:
        pass
    bulk = store.bulk(operation)
    return [bulk["jobs"], bulk["refused"]]


def outlive_retention(store, *keys):
    return all(store.ttl(key) > 2 * DAY for key in keys)


def expire_in_time(store, *keys):
    return all(0 < store.ttl(key) <= DAY for key in keys)


def drop_for_memory(store, job):
    store.ask("discard", id=job.id, fetched_max=1 << 20)
    store.reclaim_memory()


REMOVALS = {
    "delete": lambda store, job: store.ask("discard", id=job.id),
    "fetched, too large to keep": lambda store, job: store.ask("discard", id=job.id, fetched_max=1),
    "fetched, memory is short": drop_for_memory,
    "forget": lambda store, _: forget_completed(store),
}


@pytest.mark.parametrize("removal", REMOVALS)
@pytest.mark.parametrize("in_group", [False, True], ids=["job", "group"])
@pytest.mark.parametrize("result", [b"short", LONG], ids=["short", "long"])
def test_a_result_stays_for_the_job_that_waits_for_it(store, removal, in_group, result):
    group = store.make_set() if in_group else None
    first, last = completed(store, result, group=group), make_pending(store)
    if group:
        store.close_set(group)
    total = reducing(store, group or first.id, last.id)
    REMOVALS[removal](store, first)
    run_tasks(store)
    assert hasattr(store.result(first), "data") == (removal == "forget")  # clients no longer get it
    complete(store, last, b"!")
    assert input_of(store, total) == result + b"!"

    complete(store, total)
    run_tasks(store)
    if removal != "forget":
        assert not store.r.exists(f"out:{first.id}") and "out" not in store.record(first)
    assert forget_completed(store) == [3, 0]
    assert not store.r.keys("work:needed*") + store.r.keys("blob:*")


def test_a_deleted_results_blob_is_spent_after_the_last_job_that_needs_it(store):
    first = completed(store, is_blob=True)
    one, other = reducing(store, first.id), waiting(store, [first.id, make_pending(store).id], [first.id])
    store.ask("discard", id=first.id)
    run_tasks(store)
    assert first.blob.encode() in store.r.get(f"ob:{one.id}")
    for job in one, other:
        assert store.needed_blobs(first.blob) == [first.blob]
        store.cancel(job)
        run_tasks(store)
    assert store.needed_blobs(first.blob) == [] and store.r.zscore("spent", first.blob)


def test_reclaim_of_disk_skips_results_that_a_job_needs(store):
    needed, unneeded = (completed(store, is_blob=True) for _ in range(2))
    reducing(store, needed.id, make_pending(store).id)
    for job in needed, unneeded:
        store.ask("discard", id=job.id, fetched_max=1 << 20)
    assert store.reclaim_disk(1, 1 << 20) == (True, [unneeded.blob])


def test_reclaim_of_disk_skips_many_needed_results_in_steps(store):
    group = store.make_set()
    needed, unneeded = [completed(store, is_blob=True, group=group) for _ in range(230)], completed(store, is_blob=True)
    store.close_set(group)
    reducing(store, group, make_pending(store).id)
    store.r.pexpire(f"job:{unneeded.id}", 2 * DAY)  # so this result is dropped last
    for job in *needed, unneeded:
        store.ask("discard", id=job.id, fetched_max=1 << 20)
    assert [store.reclaim_disk(1, 1 << 20) for _ in range(2)] == [(True, []), (True, [unneeded.blob])]
    assert len(store.needed_blobs(*(job.blob for job in needed))) == len(needed)


def test_a_fetched_result_that_is_kept_for_another_job_counts_in_the_quota_again(store):
    def admit(what, name, size):
        """Returns the bytes that count in the sender's quota."""
        return store.admit(what, name, size).kept_bytes

    first = Job(store)
    admit("job", first.id, 1)
    store.create(first)
    store.accept(first)
    store.r.hset(f"job:{first.id}", "sender", "ann")
    complete(store, first)
    total = reducing(store, first.id, make_pending(store).id)
    assert admit("upload", "empty", 0) == len(LONG)
    store.ask("discard", id=first.id, fetched_max=1 << 20)
    assert admit("upload", "empty", 0) == 0
    store.reclaim_memory()
    assert admit("upload", "empty", 0) == len(LONG)
    store.cancel(total)
    run_tasks(store)
    assert admit("upload", "empty", 0) == 0


def test_results_do_not_expire_while_they_are_needed(store):
    early, late = completed(store), make_pending(store)
    total = reducing(store, early.id, late.id, make_pending(store).id)
    assert outlive_retention(store, f"job:{early.id}", f"out:{early.id}")
    run_tasks(store)
    complete(store, late)
    assert outlive_retention(store, f"job:{late.id}", f"out:{late.id}")
    store.r.hset(f"job:{early.id}", "expires", store.now() - 1)  # its own retention is over
    store.cancel(total)
    run_tasks(store)
    assert not store.r.exists(f"job:{early.id}", f"out:{early.id}")
    assert expire_in_time(store, f"job:{late.id}", f"out:{late.id}")


def test_results_of_a_group_do_not_expire_while_they_are_needed(store):
    group = store.make_set()
    early, late = [completed(store, group=group) for _ in range(230)], make_pending(store, group=group)
    store.close_set(group)
    total = reducing(store, group, make_pending(store).id)
    run_tasks(store)
    complete(store, late)
    keys = [f"{key}:{job.id}" for job in [*early, late] for key in ("job", "out")]
    keys += [f"set:{group}", f"set-ends:{group}"]
    assert outlive_retention(store, *keys)
    store.cancel(total)
    run_tasks(store)
    assert expire_in_time(store, *keys)


def test_a_failed_job_keeps_what_its_retry_needs(store):
    source, before, failing = completed(store), completed(store), make_pending(store)
    for job in source, before:
        store.r.pexpire(f"job:{job.id}", 600_000)
    total = waiting(store, [source.id, before.id, failing.id], [source.id])
    store.fail(store.leased(failing), "permanent")
    run_tasks(store)
    assert store.record(total)["code"] == "after-failed"
    store.ask("discard", id=source.id)
    for job in source, before:
        assert store.ttl(f"job:{job.id}") > DAY / 2 and expire_in_time(store, f"job:{job.id}")
    for job in failing, total:
        assert store.ask("retry", id=job.id) == "ok"
    complete(store, failing)
    assert input_of(store, total) == LONG


def test_after_without_result_of_does_not_keep_a_deleted_result(store):
    first = completed(store)
    waiting(store, [first.id, make_pending(store).id])
    store.ask("discard", id=first.id)
    assert not store.r.exists(f"out:{first.id}")


def test_a_recreated_waiting_job_needs_its_inputs_again(store):
    first = completed(store)
    before = store.snapshot()
    total = reducing(store, first.id)
    store.roll_back(before)
    store.new_epoch()
    assert store.call("due", total.id, total.epoch, total.born(options=total.options), total.packed) == "ok"
    store.ask("discard", id=first.id)
    assert input_of(store, total) == LONG


def test_members_are_released_if_their_group_is_restored_after_the_job_that_needs_it(store):
    group = store.make_set()
    member = make_pending(store, group=group)
    store.close_set(group)
    total = reducing(store, group)
    store.lose_all()
    assert store.call("due", total.id, total.epoch, total.born(options=total.options), total.packed) == "ok"
    complete(store, member)
    assert outlive_retention(store, f"job:{member.id}", f"out:{member.id}")
    store.cancel(total)
    run_tasks(store)
    assert expire_in_time(store, f"job:{member.id}", f"out:{member.id}")


def test_a_result_that_redis_has_evicted_is_not_joined_as_an_empty_one(store):
    first = completed(store)
    store.r.delete(f"out:{first.id}")
    total = reducing(store, first.id)
    run_tasks(store)
    assert "evicted" in store.record(total)["detail"]


def test_a_group_that_has_lost_jobs_is_not_joined(store):
    group = store.make_set()
    completed(store, group=group)
    late = make_pending(store, group=group)
    store.lose_all()
    complete(store, late)
    store.close_set(group)
    total = reducing(store, group)
    run_tasks(store)
    assert store.record(total)["code"] == "after-failed" and "may lack jobs" in store.record(total)["detail"]


def test_expired_members_keep_their_places_among_many(store):
    """Each list takes several steps, the ids hold no time, and the jobs end in another order than submitted."""
    group, start, members = store.make_set(), store.now(), []
    for number in range(1700):
        job = Job(store, group=group if number % 3 else None)
        job.created = start + number // 4
        store.create(job)
        store.accept(job)
        members += [job] if job.group else []
    for job in reversed(members):
        store.cancel(job)
    members.sort(key=lambda job: (job.created, job.id))
    for job in members[:600] + members[700::5]:
        store.r.delete(f"job:{job.id}")
    for index in "jobs", f"listed:{KIND}":
        store.r.zrem(index, *(job.id for job in members[:590]))

    def read(cursor):
        page = store.ask("group_order", id=group, cursor=cursor, limit=32)
        return page.names + (read(page.last_id) if page.has_more else [])

    ids = [job.id for job in members]
    assert read("") == ids and read(ids[5]) == ids[6:]
    cells = store.ask("group_states", id=group, cursor=0, count=2000).data
    assert [cell[13:49] for cell in sorted(cells[at:at + 50] for at in range(0, len(cells), 50))] == ids


def test_an_open_group_that_was_needed_is_kept_for_a_day_after_the_last_call(store):
    group = store.make_set()
    store.r.zadd(f"blob:end-{group}", {"schedule:one": "inf"})
    store.r.zadd("work:needed", {group: 0})
    run_tasks(store)
    assert outlive_retention(store, f"set:{group}")
    store.r.hset(f"set:{group}", "expires", store.now() - 1)
    store.view(group)
    store.r.delete(f"blob:end-{group}")
    store.r.zadd("work:needed", {group: 0})
    run_tasks(store)
    assert expire_in_time(store, f"set:{group}")
