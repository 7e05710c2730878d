# SPDX-License-Identifier: Apache-2.0
"""The scripts that list clients' groups ("sets") and give the states of their jobs, and of tiles, as letters."""

import uuid

import pytest

from store_scripts import (  # noqa: F401  (some are fixtures)
    CHECK, DAY, Group, finish_member, make_pending, server, store)


def listed(store, limit=100):
    """Ids of all sets, the newest first, read in pages of so many."""
    found, score, last, has_more = [], 0, "", 1
    while has_more:
        word, has_more, score, last, *rest = store.call("group_list", limit, score, last)
        assert word == "ok"
        found += rest[::2]
    return found


def fail(store, job):
    assert store.fail(store.leased(job, copy=uuid.uuid4().hex), "permanent") == "failed"


# ---- the list ----------------------------------------------------------------------------

def test_sets__are_listed_the_newest_first(store):
    made = [store.make_set(f"set {number}") for number in range(7)]
    right = [name for _, name in sorted(((store.view(name)["created"], name) for name in made), reverse=True)]
    for limit in (1, 2, 3, 7, 100):
        assert listed(store, limit) == right
    _, has_more, _, _, name, view = store.call("group_list", 1, 0, "")
    assert has_more == 1 and store._view(view) == store.view(name)


def test_sets_of_one_moment__are_all_listed_in_pages(store):
    made = [store.make_set() for _ in range(5)]
    store.r.zadd("groups", {name: 1000 for name in made})
    assert listed(store, 2) == sorted(made, reverse=True)


def test_look_at_the_list__keeps_no_set(store):
    name = store.make_set()
    store.r.pexpire(f"set:{name}", 50_000)
    assert listed(store) == [name]
    assert store.ttl(f"set:{name}") <= 50_000


def test_sets_that_expired__leave_the_list(store):
    first = [store.make_set() for _ in range(40)]
    for name in first:
        store.r.delete(f"set:{name}")
    kept = [store.make_set() for _ in range(300)]
    assert store.r.zcard("groups") < 340  # without anybody who reads it
    assert sorted(listed(store, 7)) == sorted(kept)
    assert store.r.zcard("groups") == 300


@pytest.mark.parametrize("how", ["view", "end", "loss"])
def test_set_of_an_older_program__is_listed_when_something_is_done_for_it(store, how):
    name = store.make_set()
    job = make_pending(store, group=name)
    store.r.delete("groups")
    if how == "view":
        store.view(name)
    elif how == "end":
        fail(store, job)
    else:
        store.lose_all()
        store.leased(job)
    assert listed(store) == [name]


# ---- letters ------------------------------------------------------------------------------

def states(store, name, count=1000):
    """The last letter that came for each member."""
    letters = {}
    for part in ("live", "ends"):
        cursor = "0"
        while cursor:
            word, _, accepted, cursor, text = store.call("group_states", name, part, cursor, count)
            assert word == "ok" and len(text) % 50 == 0
            letters.update({text[at + 13:at + 49]: text[at + 49] for at in range(0, len(text), 50)})
    assert int(accepted) == len(letters)
    return letters


def test_letters__are_the_states_of_all_members(store):
    name = store.make_set()
    waits, runs, again, done, bad, gone, expired = jobs = [make_pending(store, group=name) for _ in range(7)]
    store.leased(runs)
    assert store.fail(store.leased(again), "transient") == "retrying"
    store.finish(store.leased(done))
    store.finish(store.leased(expired))
    fail(store, bad)
    assert store.call("cancel", gone.id, DAY)[0] == "ok"
    store.r.delete(f"job:{expired.id}")
    assert states(store, name) == dict(zip([job.id for job in jobs], "pircfx-"))
    assert waits.id in states(store, name, count=1)


def test_letters__hold_for_a_failed_job_that_waits_again(store):
    name = store.make_set()
    job = make_pending(store, group=name)
    fail(store, job)
    assert states(store, name) == {job.id: "f"}
    assert store.call("retry", job.id)[0] == "ok"
    assert states(store, name) == {job.id: "p"}


def test_letters__of_many_come_in_parts(store):
    name = store.make_set()
    jobs = [make_pending(store, group=name) for _ in range(400)]
    for job in jobs[:250]:
        store.finish(store.leased(job))
    letters = states(store, name, count=30)
    assert [letters[job.id] for job in jobs] == ["c"] * 250 + ["p"] * 150


def test_letters__of_no_set(store):
    assert store.call("group_states", str(uuid.uuid4()), "live", "0", 10) == "gone"


def tiles(store, parent, first=0, last=0):
    word, record, letters, *ids = store.call("tile_states", parent.id, first, last)
    assert word == "ok" and "state" in record
    return letters, ids


def test_tiles__have_letters_from_the_cut_to_the_end(store):
    group = Group(store, 6)
    assert tiles(store, group.parent) == ("", [])
    group.split()
    assert tiles(store, group.parent)[0] == "pppppp"
    members = group.relay()
    assert tiles(store, group.parent, 1, 3)[1] == [members[1].id, members[2].id]
    finish_member(store, members[1])
    lease = store.leased(members[2])
    assert tiles(store, group.parent)[0] == "pcippp"
    for number, job in members.items():
        if number not in (1, 2):
            finish_member(store, job)
    assert store.finish(lease, b"", 0, CHECK % 0.5, f"{group.parent.id}-2-{lease.fence}", 100) == "ok"
    for job in group.relay().values():
        finish_member(store, job)
    assert group.state() == "completed" and tiles(store, group.parent, 4, 100)[0] == "cccccc"


def test_tiles__of_a_product_that_failed(store):
    group = Group(store, 6)
    group.split()
    members = group.relay()
    finish_member(store, members[0])
    fail(store, members[1])
    assert group.state() == "failed"
    assert tiles(store, group.parent)[0] == "cfpppx"  # three are cancelled when a worker takes them, one was never made


def test_tiles__of_no_job(store):
    assert store.call("tile_states", str(uuid.uuid4()), 0, 0) == "gone"
