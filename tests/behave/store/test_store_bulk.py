# SPDX-License-Identifier: Apache-2.0
"""Bulk operations that a gateway replays after Redis has lost data."""

import uuid

from store_scripts import DAY, KIND, Job, make_pending, server, store  # noqa: F401  (some are fixtures)

ONE_DONE = {"has_ended": 1, "jobs": 1}


def begin(store, operation, *replay):
    return store.begin_bulk(operation, "cancel", {"kind": KIND}, *replay)


def finish(store, operation):
    while store.step(f"act:{operation}")[0]:
        pass
    return store.bulk(operation)


def state(store, job):
    return store.r.hget(f"job:{job.id}", "state").decode()


def test_a_replayed_operation_applies_only_to_jobs_older_than_its_start(store):
    operation, old = str(uuid.uuid4()), make_pending(store)
    begun = begin(store, operation)["begun_ms"]
    store.r.delete(f"act:{operation}", "works")  # as after a rollback
    new = Job(store)
    new.created = begun + 1
    store.create(new), store.accept(new)
    begin(store, operation, begun + 1)
    assert finish(store, operation).items() >= ONE_DONE.items()
    assert (state(store, old), state(store, new)) == ("cancelled", "pending")


def test_a_replay_does_not_restart_a_known_operation(store):
    operation, old = str(uuid.uuid4()), make_pending(store)
    begun = begin(store, operation)["begun_ms"]
    assert finish(store, operation).items() >= ONE_DONE.items() and state(store, old) == "cancelled"
    job = make_pending(store)
    assert begin(store, operation, begun).items() >= ONE_DONE.items()
    assert store.step(f"act:{operation}") == (False, f"act:{operation}")
    assert state(store, job) == "pending"
