# SPDX-License-Identifier: Apache-2.0
"""The scripts that list groups, and that return the states of a group's members or a job's tiles, one letter each."""

import uuid

from store_scripts import (  # noqa: F401  (some are fixtures)
    CHECK, DAY, Group, by_name, finish_member, make_pending, server, store)


def listed(store, limit=100):
    """Returns the ids of all groups, newest first, read in pages of `limit`."""
    found, score, last, has_more = [], 0, "", 1
    while has_more:
        page = store.ask("group_list", limit=limit, position=score, last_id=last)
        has_more, score, last = page.has_more, page.position, page.last_id
        found += [by_name(group)["id"] for group in page.groups]
    return found


def fail(store, job):
    assert store.fail(store.leased(job, copy=uuid.uuid4().hex), "permanent") == "failed"


# ---- the list ----------------------------------------------------------------------------

def test_groups_are_listed_newest_first(store):
    made = [store.make_set(f"set {number}") for number in range(7)]
    expected = sorted(made, key=lambda group: (store.view(group)["created_ms"], group), reverse=True)
    for limit in (1, 2, 3, 7, 100):
        assert listed(store, limit) == expected
    page = store.ask("group_list", limit=1, position=0, last_id="")
    assert page.has_more and list(map(store._view, page.groups)) == [store.view(expected[0])]


def test_groups_of_the_same_millisecond_are_all_listed_across_pages(store):
    made = [store.make_set() for _ in range(5)]
    store.r.zadd("groups", {group: 1000 for group in made})
    assert listed(store, 2) == sorted(made, reverse=True)


def test_listing_does_not_extend_a_groups_ttl(store):
    group = store.make_set()
    store.r.pexpire(f"set:{group}", 50_000)
    assert listed(store) == [group]
    assert store.ttl(f"set:{group}") <= 50_000


def test_expired_groups_leave_the_list(store):
    first = [store.make_set() for _ in range(40)]
    for group in first:
        store.r.delete(f"set:{group}")
    kept = [store.make_set() for _ in range(300)]
    assert store.r.zcard("groups") < 340  # the list shrinks even without a reader
    assert sorted(listed(store, 7)) == sorted(kept)
    assert store.r.zcard("groups") == 300


def test_expired_groups_leave_the_list_of_an_idle_fleet(store):
    kept = store.make_set()
    store.r.zadd("groups", {f"expired-{number}": number for number in range(300)})
    for _ in range(300):
        store.call("overdue", "g1", DAY)
    assert store.r.zrange("groups", 0, -1) == [kept.encode()]


def test_a_group_that_its_member_has_restored_is_listed(store):
    group = store.make_set()
    job = make_pending(store, group=group)
    store.lose_all()
    store.leased(job)
    assert listed(store) == [group]


# ---- states -------------------------------------------------------------------------------

def states(store, group, count=1000):
    """Returns the latest state of each member."""
    letters = {}
    for live in True, False:
        cursor = "0"
        while cursor:
            page = store.ask("group_states", id=group, live=live, cursor=cursor, count=count)
            cursor, text = page.last_id, page.data
            assert len(text) % 50 == 0
            letters.update({text[at + 13:at + 49]: text[at + 49] for at in range(0, len(text), 50)})
    assert int(by_name(page.group)["accepted"]) == len(letters)
    return letters


def test_group_states_cover_all_members(store):
    group = store.make_set()
    jobs = [make_pending(store, group=group) for _ in range(7)]
    waits, runs, retries, completes, fails, cancelled, expired = jobs
    store.leased(runs)
    assert store.fail(store.leased(retries), "transient") == "retrying"
    store.finish(store.leased(completes))
    store.finish(store.leased(expired))
    fail(store, fails)
    assert store.cancel(cancelled) == "ok"
    store.r.delete(f"job:{expired.id}")
    assert states(store, group) == dict(zip([job.id for job in jobs], "pircfx-"))
    assert waits.id in states(store, group, count=1)


def test_group_states_show_a_retried_job_as_pending(store):
    group = store.make_set()
    job = make_pending(store, group=group)
    fail(store, job)
    assert states(store, group) == {job.id: "f"}
    assert store.ask("retry", id=job.id) == "ok"
    assert states(store, group) == {job.id: "p"}


def test_group_states_of_many_members_come_in_pages(store):
    group = store.make_set()
    jobs = [make_pending(store, group=group) for _ in range(400)]
    for job in jobs[:250]:
        store.finish(store.leased(job))
    letters = states(store, group, count=30)
    assert [letters[job.id] for job in jobs] == ["c"] * 250 + ["p"] * 150


def test_group_states_of_an_unknown_group_are_gone(store):
    assert store.ask("group_states", id=uuid.uuid4(), live=True, cursor=0, count=10) == "gone"


def tiles(store, parent, first=0, last=0):
    answer = store.ask("tile_states", id=parent.id, to=last, **{"from": first})
    assert "state" in answer.record
    return answer.data, answer.names


def test_tile_states_follow_the_tiles_from_split_to_completion(store):
    product = Group(store, 6)
    assert tiles(store, product.parent) == ("", [])
    product.split()
    assert tiles(store, product.parent)[0] == "pppppp"
    by_number = product.relay()
    assert tiles(store, product.parent, 1, 3)[1] == [by_number[1].id, by_number[2].id]
    finish_member(store, by_number[1])
    lease = store.leased(by_number[2])
    assert tiles(store, product.parent)[0] == "pcippp"
    for number, job in by_number.items():
        if number not in (1, 2):
            finish_member(store, job)
    assert store.finish(lease, b"", 0, CHECK % 0.5, f"{product.parent.id}-2-{lease.fence}", 100) == "ok"
    for job in product.relay().values():
        finish_member(store, job)
    assert product.state() == "completed" and tiles(store, product.parent, 4, 100)[0] == "cccccc"


def test_tile_states_of_a_failed_product(store):
    product = Group(store, 6)
    product.split()
    by_number = product.relay()
    finish_member(store, by_number[0])
    fail(store, by_number[1])
    assert product.state() == "failed"
    assert tiles(store, product.parent)[0] == "cfpppx"  # three are cancelled at their claim; one was never created


def test_tile_states_of_an_unknown_job_are_gone(store):
    assert store.ask("tile_states", id=uuid.uuid4(), to=0, **{"from": 0}) == "gone"
