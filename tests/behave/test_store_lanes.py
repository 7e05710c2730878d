# SPDX-License-Identifier: Apache-2.0
"""The script that says whose jobs travel in which queue, on its own."""

import pytest

from store_scripts import KIND, make_pending, server, store  # noqa: F401  (some are fixtures)

SLOTS = 2


class Lanes:
    def __init__(self, store):
        self.store, self.said = store, {}

    def told(self, *lanes, worker="w1", slots=SLOTS):
        """Of a worker: (lane, ms, waiting) each. Answers {lane: what it has had}."""
        rows = [part for lane, ms, waiting in lanes or [(0, 0, -1)] for part in (KIND, lane, ms, waiting)]
        word, text = self.store.call("lanes", "told", worker, slots, *rows)
        assert word == "ok"
        self.said = {int(words[1]): words for words in map(str.split, text.splitlines())}
        assert {words[0] for words in self.said.values()} <= {KIND}
        return {lane: float(words[3]) for lane, words in self.said.items()}

    def pick(self, owner, weight=1, small=0, priority="normal", admin=0, coming=0, mute=0):
        word, text = self.store.call("lanes", "pick", KIND, owner, priority, weight, admin, small, coming, mute)
        assert word == "ok"
        return int(text.split()[0])

    def look(self, known=0, waiting=0):
        return self.store.call("lanes", "look", KIND, known, waiting)[1]


@pytest.fixture
def lanes(store):
    return Lanes(store)


def fill(store, count=SLOTS):
    for _ in range(count):
        make_pending(store)


def forget(store, *fields):
    """As if some time had passed."""
    store.r.hset(f"lanes:{KIND}", mapping={f"until:{lane}": 1 for lane in fields})


def test_without_a_worker_that_serves_lanes_all_go_to_the_first(lanes, store):
    fill(store)
    assert [lanes.pick(owner) for owner in ("ann", "bob")] == [0, 0]
    assert lanes.look() == "0 0 0"


@pytest.mark.parametrize(("owner", "priority", "lane"), [("ann", "normal", 0), ("ann", "low", 1), ("bob", "normal", 1)])
def test_the_first_stays_an_owners_only_if_no_other_jobs_came_before_a_worker(lanes, store, owner, priority, lane):
    lanes.pick("ann")
    fill(store)
    assert lanes.pick(owner, priority=priority) == 0
    lanes.told()
    assert lanes.pick("ann") == lane


@pytest.mark.parametrize(("waiting", "lane"), [(0b01, 0), (0b11, 2)])
def test_the_first_is_nobodys_when_other_lanes_are_moved_into_it(lanes, store, waiting, lane):
    lanes.told()
    fill(store)
    assert [lanes.pick("ann"), lanes.pick("bob")] == [0, 1]
    store.r.delete(f"lane-readers:{KIND}")
    lanes.look(waiting=waiting)
    lanes.told()
    assert lanes.pick("ann") == lane


def test_while_fewer_wait_than_there_are_slots_all_share_the_first(lanes, store):
    lanes.told()
    fill(store, SLOTS - 1)
    assert [lanes.pick(owner) for owner in ("ann", "bob", "ann")] == [0, 0, 0]
    fill(store, 1)
    assert [lanes.pick(owner) for owner in ("ann", "bob", "carl", "bob")] == [0, 1, 2, 1]
    assert lanes.look() == "2 0 1"


def test_small_jobs_share_it_as_long_as_they_wait_for_a_moment(lanes, store):
    lanes.told()
    fill(store, 10)
    store.r.hset("pace", mapping={f"{KIND}|jobs": 100, f"{KIND}|seconds": 0.1})
    assert [lanes.pick(owner, small=1) for owner in ("ann", "bob")] == [0, 0]
    assert lanes.pick("bob", small=5000, coming=100) == 1  # his take longer than those before
    store.r.hset("pace", f"{KIND}|seconds", 100)
    assert [lanes.pick(owner, small=1) for owner in ("ann", "bob")] == [0, 1]


def test_a_lane_is_its_owners_while_his_jobs_wait(lanes, store):
    lanes.told()
    fill(store)
    assert [lanes.pick(owner) for owner in ("ann", "bob")] == [0, 1]
    forget(store, 0, 1)
    lanes.told((0, 0, 1), (1, 0, 1))
    assert lanes.pick("carl") == 2
    forget(store, 0, 1, 2)
    lanes.told((0, 0, 1), (1, 0, 0))
    assert lanes.pick("carl") == 2 and lanes.pick("dave") == 1


def test_a_worker_that_serves_the_first_lane_alone_need_not_count(lanes, store):
    lanes.told()
    lanes.pick("ann")
    fill(store)
    forget(store, 0)
    lanes.told()
    assert lanes.pick("bob") == 1
    assert set(lanes.told()) == {0, 1}


def test_slots_are_counted_by_weight(lanes, store):
    lanes.told()
    fill(store)
    lanes.pick("ann", weight=4), lanes.pick("bob")
    assert lanes.told((0, 1000, 1), (1, 1000, 1)) == {0: 250, 1: 1000}


def test_who_comes_back_starts_level_with_the_others(lanes, store):
    lanes.told()
    fill(store)
    lanes.pick("ann"), lanes.pick("bob")
    lanes.told((0, 5000, 1), (1, 1000, 1))
    assert lanes.pick("carl") == 2
    assert lanes.told() == {0: 5000, 1: 1000, 2: 1000}
    forget(store, 1, 2)
    assert lanes.pick("bob") == 1
    assert lanes.told() == {0: 5000, 1: 5000}


def test_when_all_are_taken_an_owner_shares_one(lanes, store):
    lanes.told()
    fill(store)
    assert [lanes.pick(f"owner {number}") for number in range(32)] == list(range(32))
    shared = lanes.pick("one more")
    assert 1 <= shared < 32 and lanes.pick("one more") == shared


def test_lanes_that_redis_has_lost_are_told_to_it_again(lanes, store):
    assert lanes.look(known=7) == "7 7 0"
    assert lanes.look() == "7 7 0"


def test_a_message_that_comes_late_is_seen_though_nobody_uses_its_lane(lanes):
    assert lanes.told() == {}
    assert lanes.look(known=3, waiting=1 << 2) == "3 3 1"
    assert set(lanes.told()) == {2}


def test_who_sends_a_job_now_and_then_saves_up_no_claim(lanes, store):
    lanes.told()
    fill(store)
    lanes.pick("ann"), lanes.pick("bob")
    assert lanes.told((0, 60000, 9), (1, 10, 0)) == {0: 60000, 1: 60000}


def test_jobs_that_are_not_counted_yet_end_the_quiet(lanes):
    lanes.told()
    assert [lanes.pick("ann"), lanes.pick("bob"), lanes.pick("bob", coming=SLOTS)] == [0, 0, 1]


def test_an_owner_leaves_a_lane_that_confirms_nothing(lanes, store):
    lanes.told()
    fill(store)
    assert [lanes.pick("ann"), lanes.pick("bob"), lanes.pick("bob", mute=1 << 1), lanes.pick("bob")] == [0, 1, 2, 2]


def test_priorities_give_only_an_admin_more_than_his_share(lanes, store):
    lanes.told()
    fill(store)
    lanes.pick("ann"), lanes.pick("ann", priority="high"), lanes.pick("root", priority="high", admin=1)
    assert lanes.told((0, 1000, 1), (1, 1000, 1), (2, 1000, 1)) == {0: 2000, 1: 2000, 2: -400}


def test_a_worker_is_allowed_what_others_leave_of_a_limit(lanes, store):
    def allowed(worker):
        lanes.told((1, 0, 5), worker=worker)
        return int(lanes.said[1][7])

    lanes.told()
    store.call("lanes", "limits", '{"ann": 3}')
    assert lanes.pick("ann") == 1
    first, second = make_pending(store), make_pending(store)
    for job in first, second:
        store.r.hset(f"job:{job.id}", "sender", "ann")
    lease = store.leased(first, "w1-0", slots=2)
    assert (allowed("w1"), allowed("w2")) == (3, 1)
    assert store.claim(second, "w2-0", slots=2) == ["later", 1000, 2]
    assert (allowed("w1"), allowed("w2")) == (2, 0)  # or it would be refused again and again
    store.finish(lease)
    assert allowed("w2") == 3 and store.claim(second, "w2-0", slots=4)[0] == "run"
