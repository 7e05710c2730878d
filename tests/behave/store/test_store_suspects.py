# SPDX-License-Identifier: Apache-2.0
"""Which jobs the store suspects to have lost their message, and what it does with them."""

import json

import pytest
from lost_jobs import MINUTE, look, make_spared, pass_time, relay, settle, watch
from store_scripts import (  # noqa: F401 - fixtures
    DAY,
    KIND,
    Job,
    complete,
    finish_member,
    group,
    make_pending,
    many_pending,
    run_tasks,
    server,
    store,
)

# ruff: noqa: F811 - the arguments of the tests name the imported fixtures

TEN_MINUTES = 20  # looks


def queue_up(store, count):
    """Jobs with spare copies, the oldest first."""
    jobs = []
    for _ in range(count):
        jobs.append(make_spared(store))
        pass_time(store.r, 10)
    return jobs


def ids(*jobs):
    return {job.id for job in jobs}


def run_newer(store, **fields):
    """A new job completes. With `turn` it was in a bundle."""
    job = complete(store, make_pending(store))
    store.r.hset(f"job:{job.id}", mapping={"label": "newer", **fields})


def hold(store, count):
    store.beat("w1", queues={KIND: {"held": count}})


def suspicion(store, job):
    return json.loads(store.ask("why", id=job.id).data)["suspect"]


def test_the_oldest_jobs_beyond_the_messages_are_published_again_at_the_second_look(store):
    jobs = queue_up(store, 5)
    assert not watch(store, 1, singles=3)
    pass_time(store.r, 5000)
    assert not look(store, singles=3)
    assert [suspicion(store, job) for job in jobs] == [1, 1, 0, 0, 0]
    assert json.loads([store.call("audit", "walk", 1) for _ in range(3)][-1][1])["suspects"] == {KIND: 2}
    assert watch(store, 1, singles=3) == dict.fromkeys(ids(*jobs[:2]), "packed")
    assert not any(suspicion(store, job) for job in jobs)
    assert store.r.zscore(f"ix:{KIND}", jobs[0].id) == int(store.record(jobs[0])["created"]), "it keeps its age"
    assert not watch(store, TEN_MINUTES, singles=5)


@pytest.mark.parametrize(("counted", "each"), [
    ({"singles": 5}, lambda store: None),
    ({"bundles": 1}, lambda store: None),
    ({"singles": 3, "due": 2}, lambda store: None),
    ({"singles": 3}, lambda store: hold(store, 2)),
    ({"singles": 5}, lambda store: run_newer(store, turn=1)),
    ({"bundles": 1}, run_newer),
    ({}, lambda store: store.r.hset("paused", KIND, 1)),
], ids=["singles", "one bundle", "due", "held", "beside bundles", "beside singles", "paused"])
def test_healthy_jobs_that_wait_for_ten_minutes_get_no_second_message(store, counted, each):
    queue_up(store, 5)
    assert not watch(store, TEN_MINUTES, lambda: each(store), **counted)


def test_a_count_that_is_too_low_only_once_has_no_effect(store):
    queue_up(store, 2)
    assert not any(watch(store, 1, singles=count) for count in (0, 2, 0, 2))


@pytest.mark.parametrize(("counted", "fields"), [({"bundles": 9}, {"turn": 1}), ({"singles": 9}, {})])
def test_jobs_that_were_overtaken_are_found_although_the_totals_agree(store, counted, fields):
    jobs = queue_up(store, 3)
    assert set(watch(store, 2, lambda: (run_newer(store, **fields), hold(store, 256)), **counted)) == ids(*jobs)


@pytest.mark.not_core
def test_a_lane_overtakes_only_jobs_that_no_other_lane_can_have(store):
    store.r.hset(f"lanes:{KIND}", mapping={"top": 1, "owner:0": "", "owner:1": "bob"})
    jobs = queue_up(store, 3)

    def others_run():
        run_newer(store, sender="bob")
        run_newer(store, sender="one whose lane was given away")
    assert not watch(store, TEN_MINUTES, others_run, lanes={0: (3, 0), 1: (50, 0)})
    assert set(watch(store, 2, others_run, lanes={1: (50, 0)})) == ids(*jobs)


@pytest.mark.not_core
def test_a_job_for_which_a_worker_collects_slots_may_be_overtaken(store):
    store.r.hset(f"job:{make_spared(store).id}", "cores", 4)
    assert not watch(store, 4, lambda: (run_newer(store), hold(store, 1)))


def test_a_republished_job_becomes_the_newest_and_waits_twice_as_long_each_time(store):
    first, second = queue_up(store, 2)
    assert set(watch(store, singles=1)) == ids(first)
    assert set(watch(store, singles=1)) == ids(second)
    store.cancel(first)
    assert [number for number in range(1, 15) if watch(store, 1)] == [2, 6, 14]
    store.cancel(second)
    look(store)
    assert not store.r.keys("work:enqueued*") + store.r.keys("work:lost*")


@pytest.mark.not_core
@pytest.mark.parametrize("way", ["unfit", "through a gateway"])
def test_a_job_that_is_being_passed_on_gets_no_second_message(store, way):
    job = make_spared(store)
    question = {"offer": {"kinds": {}, "entries": {}}, "learned": {"is_certain": True}, "slots": 1, "unfit_ms": DAY}
    each = {"unfit": lambda: store.call("unfit", job.id, "{}", "w1", "host", json.dumps(question)),
            "through a gateway": lambda: store.call("due", job.id, job.epoch, job.born())}[way]
    assert not watch(store, TEN_MINUTES, each)
    assert set(watch(store, 6)) == ids(job), "once the passes have stopped"


def test_a_job_whose_lease_has_long_ended_is_published_again_unless_its_message_waits(store):
    job = make_spared(store)
    store.leased(job)
    assert not watch(store, TEN_MINUTES, singles=1)
    assert not watch(store, 1) and suspicion(store, job) == 1
    assert watch(store, 1) == {job.id: "packed"}
    store.leased(job, "w2", lease=DAY)
    assert not watch(store, TEN_MINUTES)


@pytest.mark.not_core
def test_a_job_whose_owner_a_local_worker_awaits_gets_no_second_message(store):
    job = make_spared(store)
    store.leased(job, "far-70-1800000000000-0")

    def claim():
        contact = [1, store.now() + DAY, False, True]
        assert store.claim(job, "near-71-1800000000000-0", lease=DAY, contact=contact)[0] == "held"
    assert not watch(store, 6, claim)
    assert set(watch(store, 4)) == ids(job), "once the claims have stopped"


@pytest.mark.not_core
def test_a_late_retry_is_published_again_only_if_messages_are_missing(store):
    job = make_pending(store)
    store.fail(store.leased(job))
    for singles, expected in ((1, set()), (0, ids(job))):
        watch(store, 3, singles=singles)
        store.call("overdue", "g1", DAY)
        assert set(relay(store)) == expected


@pytest.mark.not_core
def test_a_large_loss_is_settled_in_one_round_but_no_faster_than_the_broker_confirms(store):
    many_pending(store, 2500)
    store.call("save_copies", 0, *(part for job in store.r.zrange("jobs", 0, -1) for part in (job, 1, "m")))
    watch(store, 1)
    pass_time(store.r, 31_000)
    assert look(store)
    assert [len(settle(store)["again"]) for _ in range(3)] == [250, 0, 0]
    sent = relay(store)
    assert len(settle(store, outbox_max=20)["again"]) == 11, "half of the outbox is left to new jobs"
    while settle(store)["has_more"]:
        sent |= relay(store)
    assert len(sent | relay(store)) == 2500


@pytest.mark.not_core
def test_a_queue_that_returns_with_its_messages_gets_no_further_step(store):
    many_pending(store, 600)
    store.call("save_copies", 0, *(part for job in store.r.zrange("jobs", 0, -1) for part in (job, 1, "m")))
    watch(store, 1)
    pass_time(store.r, 31_000)
    assert look(store) and settle(store)["again"]
    pass_time(store.r, 5000)
    assert not look(store)
    assert len(relay(store)) == 250 and not settle(store)["again"]
    pass_time(store.r, 5000)
    look(store, singles=850)
    assert not settle(store)["again"] and not watch(store, singles=850)


@pytest.mark.not_core
def test_a_job_in_the_outbox_neither_stops_the_search_nor_causes_a_suspicion(store):
    queued, held = make_spared(store), Job(store)
    pass_time(store.r, 10)
    store.create(held)
    store.outbox(held)
    store.r.zadd("outbox", {held.id: store.now() + DAY})
    assert not watch(store, 4, singles=1)
    assert set(watch(store)) == ids(queued)


@pytest.mark.not_core
def test_a_job_that_may_still_run_in_place_does_not_fail(store):
    job = make_pending(store)
    store.leased(job)
    store.r.hset(f"job:{job.id}", mapping={"guard": DAY, "started": 1})
    watch(store, 2 * TEN_MINUTES)
    assert store.state(job) == "in-progress"
    store.r.hset(f"job:{job.id}", "guard", MINUTE)
    watch(store)
    assert store.record(job)["code"] == "message-lost"


def test_a_job_without_a_copy_fails_after_ten_minutes_of_empty_queues(store):
    name = store.make_set()
    job = make_pending(store, group=name)
    watch(store, TEN_MINUTES - 2)
    assert store.state(job) == "pending" and suspicion(store, job) == 2
    watch(store, 3)
    assert (store.state(job), store.record(job)["code"]) == ("failed", "message-lost")
    assert store.view(name)["failed"] == 1
    assert store.claim(job) == "terminal", "a message that turns up later must not run"


@pytest.mark.not_core
@pytest.mark.parametrize("sign", ["a message", "held", "passed on", "a new epoch", "a foreign worker"])
def test_those_ten_minutes_start_over(store, sign):
    job, other = make_pending(store), make_pending(store)
    watch(store, 15)
    each = {"held": lambda: hold(store, 1), "a new epoch": store.new_epoch,
            "a foreign worker": lambda: store.beat("w1"),
            "passed on": lambda: store.call("due", other.id, other.epoch, other.born())}
    watch(store, 1, each.get(sign, lambda: None), is_empty=sign != "a message")
    hold(store, 0)
    watch(store, 15)
    assert store.state(job) == "pending"
    watch(store, 8)
    assert store.state(job) == "failed"


@pytest.mark.not_core
def test_a_copy_in_a_blob_is_given_up_after_three_failed_reads(store):
    job = make_spared(store, "name", -70_000)
    store.r.hset(f"job:{job.id}", "sent", 2)  # earlier reads that succeeded
    for _ in range(3):
        while not look(store) or not (blobs := settle(store)["blobs"]):
            assert store.r.hexists("work:spares", job.id)
            pass_time(store.r, 31_000)
        assert blobs == [{"id": job.id, "name": "name", "bytes": 70_000}]
        store.call("lost", "restore", job.id)
    assert not store.r.exists("work:spares")


def test_a_job_that_waits_for_hours_for_another_needs_no_message(store):
    first, job = make_pending(store), Job(store)
    packed = f'{{"id":"{job.id}","after":"{first.id}","body":1}}\nx'
    store.call("create", job.id, KIND, job.created, 0, 3, *[""] * 5, packed, "", json.dumps({"after": first.id}))
    store.accept(job)
    watch(store, 1, singles=1)
    run_tasks(store)
    store.r.pexpire(f"after:{first.id}", 50 * MINUTE)
    assert not watch(store, TEN_MINUTES, singles=1)
    run_tasks(store)
    assert store.ttl(f"after:{first.id}") > 50 * MINUTE
    complete(store, first)
    run_tasks(store)
    released = {job.id: f'{{"id":"{job.id}","body":1}}\nx'}
    assert relay(store) == released

    def first_returns():
        assert store.call("due", job.id, job.epoch, job.born(), packed) == "ok"
    assert watch(store, each=first_returns) == released, "the second message is lost, and the first cannot replace it"
    store.drain(store.leased(job))
    assert watch(store) == released, "and the third, after the job has started once"


def test_a_product_and_its_tiles_are_published_again(store, group):
    group.split()
    tiles = group.relay()
    store.leased(tiles[1])
    assert not watch(store, TEN_MINUTES, singles=4)
    assert set(watch(store)) == ids(group.parent, *tiles.values())
    for job in tiles.values():
        finish_member(store, job)
    assert group.state() == "completed"


@pytest.mark.not_core
def test_a_tile_of_a_cancelled_product_is_cancelled(store, group):
    group.split()
    tiles = group.relay()
    store.cancel(group.parent)
    assert not watch(store) and store.state(tiles[0]) == "cancelled"
