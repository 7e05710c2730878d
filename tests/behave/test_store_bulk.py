# SPDX-License-Identifier: Apache-2.0
"""What is done with many jobs, when Redis forgets that somebody has asked for it."""

import json
import uuid

from store_scripts import DAY, KIND, Job, make_pending, server, store  # noqa: F401  (some are fixtures)


def begin(store, act, *replay):
    return store.call("bulk", act, DAY, "cancel", json.dumps({"kind": KIND}), 0, *replay)


def finish(store, act):
    while store.call("tasks", DAY, 0, f"act:{act}")[1]:
        pass
    return store.call("bulk", act, DAY)


def state(store, job):
    return store.r.hget(f"job:{job.id}", "state").decode()


def test_a_lost_act_is_done_again_with_the_jobs_of_before(store):
    act, old = str(uuid.uuid4()), make_pending(store)
    begun = begin(store, act)[-1]
    store.r.delete(f"act:{act}", "works")  # as after a rollback
    new = Job(store)
    new.created = begun + 1
    store.create(new), store.accept(new)
    begin(store, act, begun + 1)
    assert finish(store, act)[:3] == ["ok", 1, 1]
    assert (state(store, old), state(store, new)) == ("cancelled", "pending")


def test_one_that_is_known_is_not_begun_again(store):
    act, old = str(uuid.uuid4()), make_pending(store)
    begun = begin(store, act)[-1]
    assert finish(store, act)[:3] == ["ok", 1, 1] and state(store, old) == "cancelled"
    job = make_pending(store)
    assert begin(store, act, begun)[:3] == ["ok", 1, 1]
    assert store.call("tasks", DAY, 0, f"act:{act}") == ["ok", 0, f"act:{act}"]
    assert state(store, job) == "pending"
