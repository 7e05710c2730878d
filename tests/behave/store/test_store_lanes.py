# SPDX-License-Identifier: Apache-2.0
"""The script that assigns each sender's jobs to a lane, and tracks the lanes' slot time."""

import pytest

from harness import eventually
from store_scripts import KIND, expire_lease, make_pending, server, store  # noqa: F401  (some are fixtures)

SLOTS = 2


class Lanes:
    def __init__(self, store):
        self.store, self.rows = store, {}

    def report(self, *lanes, worker="w1", slots=SLOTS):
        """A worker's report of (lane, ms, waiting) tuples. Returns {lane: slot time spent}."""
        rows = [{"kind": KIND, "lane": lane, "ms": ms, "waiting": waiting}
                for lane, ms, waiting in lanes or [(0, 0, -1)]]
        text = self.store.ask("lanes", verb="report", worker=worker, slots=slots, lanes=rows).data
        self.rows = {int(words[1]): words for words in map(str.split, text.splitlines())}
        assert {words[0] for words in self.rows.values()} <= {KIND}
        return {lane: float(words[3]) for lane, words in self.rows.items()}

    def pick(self, sender, weight=1, small=0, priority="normal", admin=0, coming=0, unconfirmed=0):
        text = self.store.ask("lanes", verb="pick", kind=KIND, owner=sender, priority=priority, weight=weight,
                              admin=admin, small_us=small, coming=coming, unconfirmed=unconfirmed).data
        return int(text.split()[0])

    def poll(self, durable=0, waiting=0):
        queue = {"kind": KIND, "durable": durable, "waiting": waiting}
        return self.store.ask("lanes", verb="poll", queues=[queue]).data


@pytest.fixture
def lanes(store):
    store.r.zadd("work:gateways", {"g1": 10 ** 15})
    return Lanes(store)


def fill(store, count=SLOTS):
    for _ in range(count):
        make_pending(store)


def expire(store, *numbers):
    """Ends the time for which these lanes are reserved for their senders."""
    store.r.hset(f"lanes:{KIND}", mapping={f"until:{lane}": 1 for lane in numbers})


def test_senders_get_their_own_lanes_without_a_worker(lanes, store):
    assert lanes.pick("ann") == 0
    fill(store)
    expire(store, 0)
    assert [lanes.pick("bob"), lanes.pick("ann", priority="low"), lanes.pick("ann")] == [1, 2, 0]
    assert lanes.poll() == "2 0 0"


def test_workers_poll_all_lanes_while_no_gateway_reports_which_have_messages(lanes, store):
    lanes.poll(durable=2)
    assert set(lanes.report()) == set()
    store.r.delete("work:gateways")
    assert set(lanes.report()) == {1, 2}


def test_senders_share_lane_0_while_fewer_jobs_wait_than_there_are_slots(lanes, store):
    lanes.report()
    fill(store, SLOTS - 1)
    assert [lanes.pick(sender) for sender in ("ann", "bob", "ann")] == [0, 0, 0]
    fill(store, 1)
    assert [lanes.pick(sender) for sender in ("ann", "bob", "carl", "bob")] == [0, 1, 2, 1]
    assert lanes.poll() == "2 0 1"


def test_small_jobs_share_lane_0_while_their_wait_is_short(lanes, store):
    lanes.report()
    fill(store, 10)
    store.r.hset("pace", mapping={f"{KIND}|jobs": 100, f"{KIND}|seconds": 0.1})
    assert [lanes.pick(sender, small=1) for sender in ("ann", "bob")] == [0, 0]
    assert lanes.pick("bob", small=5000, coming=100) == 1  # these jobs take longer than the earlier ones
    store.r.hset("pace", f"{KIND}|seconds", 100)
    assert [lanes.pick(sender, small=1) for sender in ("ann", "bob")] == [0, 1]


def test_a_sender_keeps_its_lane_while_its_jobs_wait(lanes, store):
    lanes.report()
    fill(store)
    assert [lanes.pick(sender) for sender in ("ann", "bob")] == [0, 1]
    expire(store, 0, 1)
    lanes.report((0, 0, 1), (1, 0, 1))
    assert lanes.pick("carl") == 2
    expire(store, 0, 1, 2)
    lanes.report((0, 0, 1), (1, 0, 0))
    assert lanes.pick("carl") == 2 and lanes.pick("dave") == 1


def test_a_worker_that_serves_only_lane_0_need_not_count_messages(lanes, store):
    lanes.report()
    lanes.pick("ann")
    fill(store)
    expire(store, 0)
    lanes.report()
    assert lanes.pick("bob") == 1
    assert set(lanes.report()) == {0, 1}


def test_slot_time_is_divided_by_weight(lanes, store):
    lanes.report()
    fill(store)
    lanes.pick("ann", weight=4), lanes.pick("bob")
    assert lanes.report((0, 1000, 1), (1, 1000, 1)) == {0: 250, 1: 1000}


def test_a_returning_sender_starts_level_with_the_others(lanes, store):
    lanes.report()
    fill(store)
    lanes.pick("ann"), lanes.pick("bob")
    lanes.report((0, 5000, 1), (1, 1000, 1))
    assert lanes.pick("carl") == 2
    assert lanes.report() == {0: 5000, 1: 1000, 2: 1000}
    expire(store, 1, 2)
    assert lanes.pick("bob") == 1
    assert lanes.report() == {0: 5000, 1: 5000}


def test_a_sender_shares_a_lane_when_all_are_taken(lanes, store):
    lanes.report()
    store.r.persist(f"lane-readers:{KIND}")
    fill(store)
    for number in range(32):
        assert lanes.pick(f"owner {number}") == number
        store.r.hset(f"lanes:{KIND}", f"until:{number}", 10 ** 15)  # however long the other picks take
    shared = lanes.pick("one more")
    assert 1 <= shared < 32 and lanes.pick("one more") == shared


def test_a_gateway_restores_lanes_that_redis_has_lost(lanes, store):
    assert lanes.poll(durable=7) == "7 7 0"
    assert lanes.poll() == "7 7 0"


def test_a_late_message_in_an_unused_lane_is_reported_to_workers(lanes):
    assert lanes.report() == {}
    assert lanes.poll(durable=3, waiting=1 << 2) == "3 3 1"
    assert set(lanes.report()) == {2}


def test_a_mostly_idle_sender_accumulates_no_credit(lanes, store):
    lanes.report()
    fill(store)
    lanes.pick("ann"), lanes.pick("bob")
    assert lanes.report((0, 60000, 9), (1, 10, 0)) == {0: 60000, 1: 60000}


def test_uncounted_jobs_are_considered_when_a_lane_is_assigned(lanes):
    lanes.report()
    assert [lanes.pick("ann"), lanes.pick("bob"), lanes.pick("bob", coming=SLOTS)] == [0, 0, 1]


def test_a_sender_leaves_a_lane_without_confirms(lanes, store):
    lanes.report()
    fill(store)
    picked = [lanes.pick("ann"), lanes.pick("bob"), lanes.pick("bob", unconfirmed=1 << 1), lanes.pick("bob")]
    assert picked == [0, 1, 2, 2]


def test_only_an_admin_gains_a_larger_share_by_priority(lanes, store):
    lanes.report()
    fill(store)
    lanes.pick("ann"), lanes.pick("ann", priority="high"), lanes.pick("root", priority="high", admin=1)
    assert lanes.report((0, 1000, 1), (1, 1000, 1), (2, 1000, 1)) == {0: 2000, 1: 2000, 2: -400}


def test_a_worker_may_use_what_other_workers_leave_of_a_slot_limit(lanes, store):
    def allowed(worker):
        lanes.report((1, 0, 5), worker=worker)
        return int(lanes.rows[1][7])

    lanes.report()
    store.ask("lanes", verb="limits", json='{"ann": 3}')
    assert lanes.pick("ann") == 1
    first, second = make_pending(store), make_pending(store)
    for job in first, second:
        store.r.hset(f"job:{job.id}", "sender", "ann")
    lease = store.leased(first, "w1-0", slots=2)
    assert (allowed("w1"), allowed("w2")) == (3, 1)
    assert store.claim(second, "w2-0", slots=2) == ["later", 1000, 2]
    assert (allowed("w1"), allowed("w2")) == (2, 0)  # otherwise the job would be refused repeatedly
    store.finish(lease)
    assert allowed("w2") == 3 and store.claim(second, "w2-0", slots=4)[0] == "run"


def test_an_outdated_length_costs_a_lane_no_credit(lanes, store):
    lanes.report()
    fill(store)
    lanes.pick("ann"), lanes.pick("bob")
    assert lanes.report((0, 60000, 9), (1, 10, -2)) == {0: 60000, 1: 10}


class Limited:
    """ann has this limit, and lane 1."""

    def __init__(self, lanes, limit):
        self.lanes, self.store = lanes, lanes.store
        lanes.report()
        self.store.ask("lanes", verb="limits", json=f'{{"ann": {limit}}}')
        assert lanes.pick("ann") == 1

    def job(self):
        job = make_pending(self.store)
        self.store.r.hset(f"job:{job.id}", "sender", "ann")
        return job

    def allowed(self, worker):
        self.lanes.report((1, 0, 5), worker=worker)
        return int(self.lanes.rows[1][7])

    def keep_sums(self):
        """As if all that follows came within a second of a count."""
        eventually(lambda: self.allowed("w1") >= 0 and self.store.r.persist("work:slots:ann"))


def test_commands_do_not_grow_with_the_jobs_of_a_sender_at_its_limit(lanes, store):
    def commands_of_a_turn(limit):
        store.lose_all()
        ann = Limited(lanes, limit)
        leases, waiting = [store.leased(ann.job(), f"w{number}-0") for number in range(limit)], ann.job()
        ann.keep_sums()
        store.r.config_resetstat()
        store.finish(leases[0])
        assert ann.allowed("w0") == 1
        store.leased(waiting, "w0-0")
        return store.r.info("commandstats")["cmdstat_hmget"]["calls"]

    assert commands_of_a_turn(2) == commands_of_a_turn(40)


ENDS = {"finish": lambda store, lease: store.finish(lease),
        "retry": lambda store, lease: store.fail(lease),
        "fail": lambda store, lease: store.fail(lease, "permanent"),
        "drain": lambda store, lease: store.drain(lease),
        "cancel": lambda store, lease: store.cancel(lease.job)}


@pytest.mark.parametrize("end", ENDS)
def test_workers_learn_of_claims_and_ends_without_a_new_count(lanes, store, end):
    ann = Limited(lanes, 3)
    ann.keep_sums()
    lease, _ = store.leased(ann.job(), "w1-0", slots=2), store.leased(ann.job(), "w2-0")
    assert [ann.allowed(worker) for worker in ("w1", "w2", "w3")] == [2, 1, 0]
    ENDS[end](store, lease)
    store.cancel(lease.job)  # frees nothing more
    assert [ann.allowed(worker) for worker in ("w1", "w2", "w3")] == [2, 3, 2]


def test_a_claim_trusts_no_sum(lanes, store):
    """A lease that lapses does not update the sums."""
    ann = Limited(lanes, 1)
    first, second = ann.job(), ann.job()
    store.leased(first, "w1-0")
    store.r.hset("work:slots:ann", mapping={"all": 0, "wanted": 1})
    assert store.claim(second, "w2-0") == ["later", 1000, 2]
    expire_lease(store, first)
    store.leased(second, "w2-0")


def test_workers_learn_of_a_lapsed_lease_at_the_next_count(lanes, store):
    ann = Limited(lanes, 1)
    job = store.leased(ann.job(), "w1-0", lease=600_000).job
    assert ann.allowed("w2") == 0
    expire_lease(store, job)
    eventually(lambda: ann.allowed("w2") == 1)


def test_a_large_fleet_counts_a_new_worker_at_once_and_a_lost_one_at_the_next_count(lanes, store):
    def slots_after_report():
        lanes.report(slots=128)
        return store.r.hget(f"lanes:{KIND}", "slots")

    lanes.report(slots=128), lanes.report(worker="w2", slots=128)
    assert store.r.hget(f"lanes:{KIND}", "slots") == b"256"
    store.r.zadd(f"lane-readers:{KIND}", {"w2": 1})
    eventually(lambda: slots_after_report() == b"128")
    fill(store)
    eventually(lambda: 0 in lanes.report(slots=128), what="the pending jobs hold lane 0")
