# SPDX-License-Identifier: Apache-2.0
"""await_owner.lua: which claims wait for an owner that may be returning from an outage."""

import pytest
from store_scripts import group, pending, server, store  # noqa: F401

MINUTE = 60_000
LEASE = 10 * MINUTE
OWNER, CLAIMANT = "lab-1-70-1800000000000-0", "lab-2-71-1800000000001-3"


def claim(store, job, since=0, due=-5, was_broken=False, is_local=False, claimant=CLAIMANT):
    """since, due: minutes ago; None: before the first heartbeat."""
    times = [0, 0] if since is None else [store.now() - minutes * MINUTE for minutes in (since, due)]
    return store.claim(job, claimant, second=1, lease=LEASE, contact=[*times, was_broken, is_local])[0]


def last_renewed(store, job, minutes_ago):
    store.r.hset(f"job:{job.id}", "lease", store.now() - minutes_ago * MINUTE + LEASE)


CASES = {
    "back from an outage": (30, {"since": 9, "was_broken": True}, "held"),
    "back from one within the lease": (1, {"since": 1, "was_broken": True}, "held"),
    "back, before its heartbeat": (30, {"since": None, "was_broken": True}, "held"),
    "back, the owner has a longer lease": (-30, {"was_broken": True}, "held"),
    "back for over a lease": (30, {"since": 11, "was_broken": True}, "run"),
    "back, and so was the owner": (1, {"since": 2, "was_broken": True}, "run"),
    "has not noticed its suspension": (30, {"since": 99, "due": 30}, "held"),
    "never cut off": (30, {"since": 99}, "run"),
    "new, the owner was silent": (2, {"since": 1}, "held"),
    "new, before its heartbeat": (2, {"since": None}, "held"),
    "new, the owner was just killed": (1, {"since": 2}, "run"),
    "local": (30, {"since": 99, "is_local": True}, "held"),
    "local, after four leases": (41, {"since": 99, "is_local": True}, "run"),
    "local, the owner is not silent": (-1, {"since": 99, "is_local": True}, "run"),
    "local, as the owner is": (30, {"since": 99, "is_local": True, "claimant": "lab-1-9-1800000000002-1"}, "run"),
}


@pytest.mark.parametrize("case", CASES)
def test_a_claimant_that_is(store, pending, case):
    silent_minutes, contact, answer = CASES[case]
    lease = store.leased(pending, OWNER)
    last_renewed(store, pending, silent_minutes)
    assert claim(store, pending, **contact) == answer
    assert store.finish(lease) == ("ok" if answer == "held" else "stale")


@pytest.mark.parametrize(("contact", "answer"),
                         [({"was_broken": True}, "held"), ({"since": 99, "is_local": True}, "run")])
def test_others_wait_with_a_returning_worker_but_not_with_a_local_one(store, pending, contact, answer):
    store.leased(pending, OWNER)
    last_renewed(store, pending, 30)
    assert claim(store, pending, **contact) == "held"
    assert store.claim(pending, "foreign", copy="successor")[0] == answer


def test_a_renewal_that_waited_in_a_frozen_redis_does_not_convince_a_new_worker(store, pending):
    lease = store.leased(pending, OWNER)
    store.r.zadd("workers", {"owner": store.now() - MINUTE})
    store.renew(lease, lease_ms=LEASE)
    store.beat("owner")
    assert claim(store, pending, since=1) == "held"


def test_a_lease_is_extended_four_times_between_two_renewals(store, pending):
    def use_up_extensions():
        last_renewed(store, pending, 30)
        for _ in range(4):
            assert [claim(store, pending, was_broken=True) for _ in range(2)] == ["held"] * 2
            count = store.record(pending)["extended"].split()[1]
            store.r.hset(f"job:{pending.id}", mapping={"lease": 1, "extended": f"1 {count}"})

    store.leased(pending, OWNER)
    use_up_extensions()
    use_up_extensions()
    assert claim(store, pending, was_broken=True) == "run"
    assert store.record(pending)["losses"] == "1"


def test_a_tile_and_a_visit_of_its_parent_are_awaited_too(store, group):
    group.split()
    for lease in store.leased(group.relay()[0]), group.visit():
        last_renewed(store, lease.job, 30)
        assert claim(store, lease.job, was_broken=True) == "held"
        assert store.renew(lease) == "ok"


def test_a_beat_gets_the_time(store):  # noqa: F811
    assert store.now() <= store.beat("w1").now_ms <= store.now()
