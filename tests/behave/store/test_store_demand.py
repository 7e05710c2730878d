# SPDX-License-Identifier: Apache-2.0
"""Each rule of demand.lua, with the horizon of 240 s, and what finish.lua learns for it."""

import json

import pytest

from demand_records import HORIZON, RUNNING, Records
from store_scripts import KIND, Group, finish_member, make_pending, server, store  # noqa: F401  (fixtures)


@pytest.fixture
def records(server):  # noqa: F811
    server.flushall()
    return Records(server)


# ---- work ----

@pytest.mark.parametrize("count, seconds, slots", [(0, 1, 0), (1, 1e-5, 1), (10_000, 2e-5, 1), (2400, 1, 10),
                                                   (100, 60, 25), (100, 240, 100), (100, 9000, 100)])
def test_a_backlog_needs_its_work_over_the_horizon_and_at_most_a_slot_per_job(records, count, seconds, slots):
    records.waiting(count, seconds)
    assert records.slots() == slots


def test_a_shorter_horizon_needs_more_slots(records):
    records.waiting(1000, 1)
    assert [records.slots(horizon=seconds) for seconds in (1000, 100, 2, 1)] == [1, 10, 500, 1000]


def test_arrivals_add_their_rate_whatever_has_become_of_them(records):
    records.waiting(2400, 1)
    for second in range(96):
        (records.completed if second % 2 else records.waiting)(5, 2, age=second + 0.5)
    found = records.demand()
    assert found["arriving"] == pytest.approx(10, rel=0.05)
    assert found["slots"] == 10 + 10 + 2


def test_one_batch_is_no_rate(records):
    records.waiting(2400, 1, age=3)
    assert records.slots() == 10


def test_running_jobs_keep_their_slots(records):
    records.running(30, 1, elapsed=0.5)
    records.waiting(50, 1)
    assert records.slots() == 30


@pytest.mark.parametrize("age", [5, 1000])
def test_slots_with_long_jobs_are_not_counted_on_for_the_backlog(records, age):
    records.running(50, 3000, elapsed=4, age=age)
    records.waiting(48, 10)
    assert records.slots() == 52


def test_alternating_long_and_short_jobs_are_both_sampled(records):
    for number in range(1024):
        records.waiting(1, 100 if number % 2 else 0.001, age=1000 - number / 10)
    assert records.slots() == pytest.approx(512 * 100 / HORIZON, rel=0.2)


def test_many_running_jobs_are_sampled_whatever_their_age(records):
    records.running(512, 1000, elapsed=100)
    records.running(100, 1000, elapsed=50, cores=16)
    assert records.slots() == pytest.approx(512 + 1600, rel=0.02)


def test_retries_count_when_they_are_due(records):
    due, later = records.waiting(50, 1000), records.waiting(9, 1000)
    records.r.zadd(f"ix:{KIND}", {**dict.fromkeys(due, 2 * RUNNING + records.ms(5)),
                                  **dict.fromkeys(later, 2 * RUNNING + records.ms(-60))})
    records.waiting(50, 1000)
    assert records.slots(ready=100) == 100


def test_jobs_that_may_not_start_yet_do_not_count(records):
    records.waiting(100, 1000, age=-3600)
    assert records.slots() == 0


# ---- standby ----

@pytest.mark.parametrize("horizon, seconds", [(240, 15), (2, 2)])
@pytest.mark.parametrize("key, field", [("count", "completed:{}"), ("count", "failed:{}"),
                                        ("hist", "retries:{}|count"), ("hist", "again:{}|count")])
def test_an_attempt_between_two_calls_keeps_a_slot_for_a_while(records, key, field, horizon, seconds):
    records.r.hset(key, field.format(KIND), 7)
    assert records.slots(horizon=horizon) == 0
    records.r.hincrby(key, field.format(KIND))
    for ms, slots in (5000, 1), (1000 * seconds - 1, 1), (1, 0):
        records.now += ms
        found = records.demand(horizon=horizon)
        assert (found["slots"], found["standby"]) == (slots, bool(slots))


@pytest.mark.parametrize("age, slots", [(14, 1), (16, 0)])
def test_the_first_call_finds_recent_jobs_too(records, age, slots):
    records.completed(1, 1e-5, age=age)
    assert [records.slots(), records.slots()] == [slots, slots]


def test_no_slot_stands_by_for_cancelled_jobs_or_a_paused_kind_or_beside_work(records):
    records.demand()
    records.r.hincrby("count", f"cancelled:{KIND}")
    assert records.slots() == 0
    records.r.hincrby("count", f"completed:{KIND}")
    records.r.hset("paused", KIND, 1)
    assert records.slots() == 0
    records.r.delete("paused")
    records.running(2, 1000)
    assert (records.slots(), records.demand()["standby"]) == (2, False)


# ---- lengths ----

def test_a_program_counts_a_slot_per_job_until_three_have_run(records):
    records.waiting(480, history="p")
    records.history("p", 1, runs=1.99)
    assert records.demand()["unknown"] == records.slots() == 480
    records.history("p", 1, runs=2.97)
    assert records.slots() == 2


def test_a_history_corrects_a_formula(records):
    records.waiting(240, 100, history="p")
    assert records.slots() == 100
    records.history("p", 0.1)
    assert records.slots() == 10


def test_running_jobs_that_outlast_their_estimate_correct_it(records):
    records.waiting(2400, 1)
    records.running(3, 1, elapsed=10)
    assert records.slots() == 100


def test_one_job_that_hangs_corrects_nothing(records):
    records.waiting(2400, 1)
    records.running(3, 1, elapsed=1)
    records.running(1, 1, elapsed=5000)
    assert records.slots() == 10 + 1


def test_the_jobs_of_a_simd_pass_share_their_slot(records):
    records.running(16, 2, elapsed=8, owner="one")
    records.waiting(240, 2)
    assert (records.demand()["running"], records.slots()) == (1, 3)


@pytest.mark.parametrize("pace, slots", [(None, 1), (0.004, 10), (20, 1)])
def test_bundled_jobs_take_as_long_as_the_last_small_ones(records, pace, slots):
    records.bundled(5000)
    if pace:
        records.r.hset("pace", mapping={f"{KIND}|jobs": 100, f"{KIND}|seconds": 100 * pace})
    assert records.slots(horizon=2) == slots


def test_the_job_of_an_older_gateway_is_of_unknown_length(records):
    records.waiting(77)
    assert records.slots() == 77


def test_a_restored_record_is_of_unknown_length(store):  # noqa: F811
    jobs = [make_pending(store) for _ in range(3)]
    store.lose_all()
    for job in jobs:
        assert store.call("accept", job.id, job.epoch, job.born()) == "ok"
    answer = store.ask("demand", horizon=HORIZON, queues=json.dumps({KIND: {"ready": 3, "bundles": True}})).data
    assert json.loads(answer)[KIND]["slots"] == 3


def test_messages_without_a_record_count_a_slot_each_until_some_have_run(records):
    assert records.slots(ready=480) == 480
    records.r.hset("pace", mapping={f"{KIND}|jobs": 10, f"{KIND}|seconds": 50})
    assert records.slots(ready=480) == 10


def test_messages_just_ahead_of_their_records_do_not_count(records):
    records.waiting(1000, 2e-5)
    assert records.slots(ready=1200) == 1


# ---- what is no work for more workers ----

def cancel_waiting(store, count, is_retrying=False):  # noqa: F811
    for job in [make_pending(store) for _ in range(count)]:
        if is_retrying:
            store.fail(store.leased(job), wait=100_000)
        store.cancel(job)


def slots_for(store, ready, **more):  # noqa: F811
    queues = {KIND: {"ready": ready, "bundles": True, **more}}
    answer = store.ask("demand", horizon=HORIZON, queues=json.dumps(queues)).data
    return json.loads(answer)[KIND]["slots"]


def test_stale_messages_hide_no_others_and_no_later_ones(store):  # noqa: F811
    cancel_waiting(store, 20)
    assert [slots_for(store, ready) for ready in (20, 50, 5, 50, 0, 50)] == [1, 30, 1, 45, 0, 50]


def test_stale_messages_are_awaited_from_a_delay_queue(store):  # noqa: F811
    cancel_waiting(store, 20, is_retrying=True)
    assert [slots_for(store, ready) for ready in (0, 20)] == [0, 1]


def test_stale_messages_are_awaited_after_an_outage_of_the_broker(store):  # noqa: F811
    cancel_waiting(store, 20)
    assert [slots_for(store, ready) for ready in (-1, 0, 20)] == [0, 0, 1]


def test_stale_messages_of_a_pool_start_no_worker(store):  # noqa: F811
    cancel_waiting(store, 20)
    assert slots_for(store, 20, pool="default") == 0


def test_a_job_that_runs_alone_needs_a_whole_worker(records):
    records.worker()
    records.running(2, 1000, alone=1)
    assert records.slots() == 8


def test_a_paused_kind_needs_only_the_slots_of_its_running_jobs(records):
    records.running(2, 1000)
    records.waiting(500, 1000)
    records.r.hset("paused", KIND, 1)
    assert records.slots(ready=5000) == 2


def test_a_sender_needs_no_more_than_its_slot_limit(records):
    records.waiting(60, 1000, sender="ann")
    records.waiting(7, 1000, sender="bob")
    records.r.hset("slot-limits", "ann", 5)
    found = records.demand()
    assert (found["slots"], found["limited"]) == (12, 55)


def test_the_long_backlog_of_a_limited_sender_does_not_hide_newer_jobs(records):
    records.waiting(20_000, 1000, sender="ann", age=5000)
    records.waiting(150, sender="bob")
    records.r.hset("slot-limits", "ann", 4)
    assert records.slots() == pytest.approx(154, abs=16)


def test_a_job_that_fits_no_worker_asks_for_no_more_of_them(records):
    records.worker()
    records.waiting(3, 10, cores=64)
    assert (records.slots(), records.demand()["too_large"]) == (1, 3)
    records.now += 3_600_000
    records.waiting(100, 24)
    assert records.slots() == 10


# ---- more slots than messages ----

def test_a_short_job_of_several_cores_does_not_wait_for_long_ones(records):
    records.running(2, 5000, elapsed=100)
    records.waiting(1, 20, cores=4)
    assert records.slots() == 6


def test_a_product_has_a_slot_while_a_worker_joins_it(records):
    parent, = records.running(1, 100, elapsed=50, total=2)
    records.r.hset(f"sealed:{parent}", mapping={0: 1, 1: 1})
    assert records.slots() == 1


def test_a_job_counts_its_cores_and_its_memory(records):
    records.waiting(3, 1000, cores=4)
    records.waiting(2, 1000, memory=300)
    assert "workers" not in records.demand() and records.slots() == 14
    records.worker(slot_memory=100)
    assert (records.slots(), records.demand()["workers"]) == (18, 5)


def test_a_short_job_of_many_cores_needs_them_all(records):
    records.waiting(1, 0.1, cores=16, sender="ann")
    records.r.hset("slot-limits", "ann", 2)
    assert records.slots() == 16


def test_all_remaining_tiles_count(records):
    parent, = records.running(1, 1000 * 24, elapsed=50, total=1000)
    records.r.hdel(f"job:{parent}", "owner")
    records.r.hset(f"sealed:{parent}", mapping=dict.fromkeys(range(200), 1))
    records.r.sadd(f"open:{parent}", *range(200, 204))
    records.waiting(4, 24, parent=parent, age=1)
    assert (records.demand()["waiting"], records.slots()) == (800, 80)


def test_new_workers_get_tiles_when_the_next_one_ends(store):  # noqa: F811
    product = Group(store, total=40)
    product.split()
    tiles = product.relay()
    assert len(tiles) == 4
    store.beat("w", slots=8)
    finish_member(store, tiles[0])
    assert len(product.relay()) == 16 - 3


# ---- clients that keep a window of jobs ----

@pytest.mark.parametrize("group, slots", [({}, 65), ({"size": 900, "accepted": 65}, 65),
                                          ({"size": 65, "accepted": 65}, 1), ({"closed": 1}, 1)])
def test_the_jobs_of_a_group_that_expects_more_count_a_slot_each(records, group, slots):
    records.r.hset("set:g", mapping={"created": 1, **group})
    records.history("p", 0.002)
    records.waiting(65, history="p", group="g")
    assert records.slots() == slots


def test_tiny_jobs_of_an_open_group_count_by_their_work(records):
    records.r.hset("set:g", "created", 1)
    records.waiting(1000, 2e-5, group="g")
    assert records.slots() == 1


def test_a_backlog_that_stays_gets_more_slots_until_it_is_gone(records):
    jobs = records.waiting(100, 2.4)
    slots = []
    for _ in range(15):
        slots.append(records.slots())
        records.now += 80_000
    assert slots == [1] * 7 + [2, 4, 8, 16, 32, 64, 100, 100]
    records.r.zrem(f"ix:{KIND}", *jobs)
    assert records.slots() == 0
    records.waiting(100, 2.4)
    assert records.slots() == 1


def test_the_backlog_of_a_sender_at_its_limit_does_not_hurry_others(records):
    records.waiting(100, 1000, sender="ann")
    records.r.hset("slot-limits", "ann", 5)
    records.demand()
    records.now += 3_600_000
    assert records.demand()["within_seconds"] == HORIZON


# ---- learning ----

def run_for(store, seconds, **fields):  # noqa: F811
    job = make_pending(store)
    lease = store.leased(job)
    store.r.hset(f"job:{job.id}", mapping={"history": "p", "started": store.now() - 1000 * seconds, **fields})
    assert store.finish(lease) == "ok"


def test_a_completed_job_adds_to_its_history(store):  # noqa: F811
    run_for(store, 1000, estimate=4_000_000_000)
    run_for(store, 3000, estimate=4_000_000_000)
    run_for(store, 7, resumed=1)
    sums = [float(word) for word in store.r.get("work:length:p").split()]
    assert sums == pytest.approx([1.99, 7960, 3990], rel=0.01)
    assert store.ttl("work:length:p") > 31 * 86_400_000


def test_the_least_recently_used_history_goes_when_there_are_too_many(store):  # noqa: F811
    store.r.zadd("work:lengths", {f"h{number}": number for number in range(10_000)})
    store.r.mset({f"work:length:h{number}": "1 1 1" for number in range(3)})
    run_for(store, 1, history="h0")
    run_for(store, 1)
    assert [store.r.exists(f"work:length:{name}") for name in ("h0", "h1", "h2", "p")] == [1, 0, 1, 1]
    assert store.r.zcard("work:lengths") == 10_000


# ---- workers of a declared size ----

@pytest.mark.parametrize("seconds", [None, 9000])
@pytest.mark.parametrize("running, waiting, slots", [
    ([], [9, 9, 9], 48), ([[9], [9]], [9], 48), ([[9], [9], [9]], [], 48), ([], [6] * 5, 40), ([], [5] * 3, 16),
    ([], [8, 4, 1], 13), ([[9, 7]], [], 16), ([[9, 1, 1]], [9], 32), ([[20]], [], 20)])
def test_a_job_also_counts_for_the_slots_that_it_leaves_free(records, seconds, running, waiting, slots):
    for worker, jobs in enumerate(running):
        for slot, cores in enumerate(jobs):
            records.running(1, seconds, cores=cores, params0="x", owner=f"host-{worker}-{slot}")
    for cores in waiting:
        records.waiting(1, seconds, cores=cores)
    found = records.demand(declared_slots=16)
    assert (found["slots"], found["running"], found["waiting"]) == (slots, sum(map(sum, running)), sum(waiting))
    records.worker(slots=16)
    assert records.slots() == found["running"] + found["waiting"]


@pytest.mark.parametrize("limit, workers", [(4, 1), (17, 1), (18, 2), (27, 3)])
def test_a_slot_limit_gets_the_workers_for_the_jobs_that_it_allows(records, limit, workers):
    records.r.hset("slot-limits", "ann", limit)
    records.waiting(10, cores=9, sender="ann")
    assert records.demand(declared_slots=16)["workers"] == workers


def test_the_first_call_for_an_idle_kind_reads_no_records(records):
    records.completed(500, age=1)
    records.r.config_resetstat()
    assert records.demand()["standby"]
    assert records.r.info("stats")["total_commands_processed"] < 30
