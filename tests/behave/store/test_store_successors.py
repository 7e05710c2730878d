# SPDX-License-Identifier: Apache-2.0
"""successor.lua: the outbox takes the messages that a blocked broker does not."""

from store_scripts import DAY, Job, pending, server, store  # noqa: F401  (fixtures)


def put(store, job, wait_ms=0, bound=100, packed="packed", replay=()):  # noqa: F811
    return store.call("successor", job.id, job.epoch, job.born(), bound, wait_ms, packed, *replay)


def taken(store):  # noqa: F811
    return store.call("outbox_take", 10)[2:]


def test_an_entry_waits_for_its_delay_and_a_job_has_only_one(store, pending):  # noqa: F811
    assert put(store, pending, wait_ms=DAY) == "ok"
    assert taken(store) == []
    assert put(store, pending, wait_ms=-1, bound=0, packed="another") == "ok"
    assert put(store, pending, wait_ms=DAY) == "ok"
    assert store.stats()["outbox"] == {"count": 1, "bytes": 6}
    assert taken(store) == [pending.id, "packed"]


def test_a_relay_does_not_remove_the_successor_of_the_message_that_it_published(store, pending):  # noqa: F811
    put(store, pending, wait_ms=-1)
    until = store.call("outbox_take", 10)[1]
    assert put(store, pending, wait_ms=DAY) == "ok"
    store.call("outbox_done", pending.id, until)
    assert store.stats()["outbox"]["count"] == 1


def test_only_a_replay_exceeds_the_bound_and_it_restores_the_record(store, pending):  # noqa: F811
    assert put(store, pending, bound=5) == "full"
    store.lose_all()
    assert put(store, pending, wait_ms=-1, bound=5, replay=["ok"]) == "ok"
    assert store.state(pending) == "pending" and taken(store) == [pending.id, "packed"]


def test_only_a_live_job_gets_an_entry(store, pending):  # noqa: F811
    store.cancel(pending)
    assert (put(store, pending), put(store, Job(store))) == ("terminal", "gone")
    assert store.stats()["outbox"]["count"] == 0
    unconfirmed = Job(store)
    store.create(unconfirmed)
    assert put(store, unconfirmed) == "ok" and store.state(unconfirmed) == "pending"
