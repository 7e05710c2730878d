# SPDX-License-Identifier: Apache-2.0
"""How long the store keeps the jobs of a group that retains them."""

import uuid

import pytest

from store_scripts import (DAY, KEPT_MAX, complete, make_pending, run_tasks,  # noqa: F401  (fixtures)
                           server, store)

# ruff: noqa: F811  (the fixtures are imported)

WEEK = 7 * DAY


def make_group(store, name="", size=0, retain=WEEK):
    return store.make_set(name, size=size, retain=retain)


def days_left(store, *keys):
    run_tasks(store)
    return {round(store.ttl(key) / DAY) for key in keys}


def test_ended_jobs__are_kept_while_the_group_runs_and_then_for_retain(store):
    group = make_group(store)
    first, failed, last = (make_pending(store, group=group) for _ in range(3))
    complete(store, first)
    store.fail(store.leased(failed), why="permanent")
    store.close_set(group)
    keys = f"job:{first.id}", f"out:{first.id}", f"job:{failed.id}", f"in:{failed.id}"
    assert days_left(store, *keys) == {30}
    complete(store, last)
    assert days_left(store, *keys, f"job:{last.id}", f"set:{group}", f"set-ends:{group}") == {7}


def test_retry_in_an_ended_group__keeps_the_others_until_it_ends_again(store):
    group = make_group(store)
    first, failed = make_pending(store, group=group), make_pending(store, group=group)
    complete(store, first)
    store.fail(store.leased(failed), why="permanent")
    store.close_set(group)
    assert days_left(store, f"job:{first.id}") == {7}
    assert store.ask("retry", id=failed.id) == "ok"
    assert days_left(store, f"job:{first.id}") == {30}
    complete(store, failed)
    assert days_left(store, f"job:{first.id}", f"job:{failed.id}") == {7}


def test_open_group_with_only_a_name__lets_its_jobs_expire_until_it_is_closed(store):
    """Every Python Executor has such a group, also in a service that never ends."""
    group = make_group(store, "service.py", retain=-1)
    first, _ = make_pending(store, group=group), make_pending(store, group=group)
    complete(store, first)
    assert days_left(store, f"job:{first.id}") == {1}
    store.close_set(group)
    assert days_left(store, f"job:{first.id}") == {30}


def test_retain_shorter_than_the_retention__shortens_nothing(store):
    group = make_group(store, retain=1000)
    job = complete(store, make_pending(store, group=group))
    store.close_set(group)
    assert days_left(store, f"job:{job.id}", f"set:{group}") == {1}


@pytest.mark.parametrize("is_closed", [True, False])
def test_group_whose_time_has_passed__releases_its_jobs(store, is_closed):
    group = make_group(store)
    job = complete(store, make_pending(store, group=group))
    if is_closed:
        store.close_set(group)
    assert days_left(store, f"job:{job.id}") == {7 if is_closed else 30}
    long_ago = store.now() - 2 * WEEK
    times = ("finished", "expires", "closed") if is_closed else ("finished", "expires")
    store.r.hset(f"set:{group}", mapping=dict.fromkeys(times, long_ago))
    store.r.hset(f"job:{job.id}", "expires", long_ago)
    store.r.zadd("work:needed", {group: 0})
    run_tasks(store)
    assert not store.r.exists(f"job:{job.id}", f"out:{job.id}", f"set:{group}", f"set-ends:{group}", "work:needed")


def test_retained_job__can_still_be_deleted(store):
    group = make_group(store)
    job = complete(store, make_pending(store, group=group))
    operation = str(uuid.uuid4())
    store.begin_bulk(operation, "forget", {"group": group})
    while store.step(f"act:{operation}", KEPT_MAX)[0]:
        pass
    assert days_left(store, f"job:{job.id}") == {0}
    assert not store.r.exists(f"out:{job.id}")
