# SPDX-License-Identifier: Apache-2.0
"""renew_all.lua writes what renew.lua would, or nothing."""

import pytest
from store_scripts import LEASE, expire_lease, group, make_pending, pending, server, store  # noqa: F401


def renew_all(store, *leases, cpu=0, peak=0, checkpoint=(), is_same=False):
    rows = [(f"job:{lease.job.id}", lease.fence, cpu,
             *((lease.job.group or "",) if is_same else ("*", peak, 0.5, *(checkpoint or (0, "")))))
            for lease in leases]
    word, codes = store.call("renew_all", LEASE, *(value for row in rows for value in row))
    assert word == "ok"
    return codes


@pytest.mark.parametrize("checkpoint", [(), (7, "a \0\nb")])
def test_the_record_is_the_same_as_after_renew(store, pending, checkpoint):
    def record():
        return {name: int(value) >= begun if name in ("lease", "marked_at") else value
                for name, value in store.record(pending).items()}

    lease = store.leased(pending)
    store.r.hset(f"job:{pending.id}", mapping={"handed-back": 1, "away": 1, "lease": 1})
    before, begun = store.snapshot(), store.now()
    store.renew(lease, checkpoint=checkpoint)
    expected = record()
    store.roll_back(before)
    assert renew_all(store, lease, checkpoint=checkpoint) == "a"
    assert record() == expected


def test_only_what_has_changed_is_written(store, pending):
    lease = store.leased(pending)
    store.renew(lease, checkpoint=(7, "first"))
    assert renew_all(store, lease, cpu=1, peak=34, checkpoint=(7, "second")) == "a"
    for cpu in (0, 12):
        expire_lease(store, pending)
        begun = store.now()
        assert renew_all(store, lease, cpu=cpu, is_same=True) == "a"
        assert int(store.record(pending)["lease"]) >= begun + LEASE
    assert store.record(pending).items() >= {"progress": "0.5", "cpu": "12", "peak": "34", "mark": "first"}.items()


@pytest.mark.parametrize("is_same", [False, True])
def test_jobs_that_are_no_longer_held_are_skipped_unchanged(store, is_same):
    live = store.leased(make_pending(store, group=store.make_set()))
    cancelled, taken, drained, finished = others = [store.leased(make_pending(store)) for _ in range(4)]
    store.cancel(cancelled.job)
    expire_lease(store, taken.job)
    store.leased(taken.job, "w2")
    store.drain(drained)
    store.finish(finished)
    others.append(store.leased(make_pending(store, group=store.make_set())))
    store.r.hset(f"set:{others[-1].job.group}", "cancelled", 1)
    before = [store.record(lease.job) for lease in others]
    assert renew_all(store, live, *others, live, checkpoint=(1, "x"), is_same=is_same) == "aggggga"
    assert [store.record(lease.job) for lease in others] == before
    store.lose_all()
    assert renew_all(store, live, is_same=is_same) == "g" and not store.record(live.job)


def test_a_tile_is_renewed_until_its_parent_ends(store, group):
    group.split()
    tile = store.leased(group.relay()[0])
    assert renew_all(store, tile, group.visit()) == "ag"
    store.cancel(group.parent)
    assert renew_all(store, tile) == "g"
