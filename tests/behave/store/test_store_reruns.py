# SPDX-License-Identifier: Apache-2.0
"""drain.lua counts a job's reruns, and claim.lua reports them to the workers that ask."""

import json

import pytest
from store_scripts import Lease, make_pending, server, store  # noqa: F401 - fixtures


def requeue(store, lease, incident, *arguments):
    born = json.dumps(json.loads(lease.born()) | {"incident": incident})
    assert store.call("drain", lease.job.id, lease.fence, lease.epoch, born, *arguments) == "ok"


def claim(store, job):
    """Returns the lease and the count."""
    answer = store.claim(job, reruns=1)
    return Lease(job, "w1", job.copy, answer, store.epoch), answer[11] if answer[11:] else 0


def test_each_incident_counts_once_and_a_plain_drain_not_at_all(store):
    job = make_pending(store)
    for before, incident in (0, "w-11"), (1, "w-1"), (2, "w-11"), (2, "1"):
        lease, count = claim(store, job)
        assert (count, lease.attempt) == (before, 1)
        for _ in "call", "repeat":
            requeue(store, lease, incident)
    assert store.drain(claim(store, job)[0]) == "ok"
    assert claim(store, job)[1] == 3


def test_a_caller_that_does_not_ask_gets_the_released_answer(store):
    job = make_pending(store)
    length = len(answer := store.claim(job))
    requeue(store, Lease(job, "w1", job.copy, answer, store.epoch), "one")
    assert len(store.claim(job)) == length


@pytest.mark.parametrize("error", [(), ("io", "it broke")])
def test_a_job_that_is_passed_on_has_its_run_listed_only_if_it_has_started(store, error):
    job = make_pending(store)
    requeue(store, store.leased(job), "one", "unfit", *error)
    assert store.r.hexists(f"job:{job.id}", "tries") == bool(error)
    assert claim(store, job)[1] == 1


def test_a_retried_job_has_all_its_reruns_again(store):
    job = make_pending(store)
    requeue(store, store.leased(job), "one")
    assert store.fail(store.leased(job), "permanent") == "failed"
    assert store.ask("retry", id=job.id) == "ok"
    assert not store.r.hexists(f"job:{job.id}", "reruns")
