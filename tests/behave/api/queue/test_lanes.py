# SPDX-License-Identifier: Apache-2.0
"""Lanes: in a fleet with several senders, no sender's job waits for another sender's whole backlog."""

import hashlib
import itertools
import time
import uuid

import pika
import pytest

from harness import eventually
from senders import (as_sender, await_lane_reports, completed, start_lane_worker, submit, submit_many, wait_for_lanes,
                     with_senders, write_keys)


@pytest.fixture
def senders(fleet, tmp_path):
    return with_senders(fleet, tmp_path)


def ended_before(fleet, job, others):
    """Returns how many of `others` completed while `job` was waiting."""
    own = fleet.wait_end(job, 60)
    records = [fleet.job(other) for other in others]
    return sum(record["state"] == "completed" and own["created"] <= record["finished"] <= own["started"]
               for record in records)


def has_backlog(fleet, batch):
    """A batch starts only roughly in order, so its last job may be among the first."""
    return any(fleet.job(job)["state"] == "pending" for job in reversed(batch))


def slot_times(fleet, jobs):
    """Returns the set of (start, end) in ms, which has a bundle once, or None unless all jobs have completed."""
    reads = fleet.servers.store().pipeline(transaction=False)
    for job in jobs:
        reads.hmget(f"job:{job}", "state", "started", "finished")
    records = reads.execute()
    if any(state != "completed" for state, _, _ in records):
        return None
    return {(int(start), int(end)) for _, start, end in records}


def largest_lead(own, others):
    """Returns the most ms of one slot that a sender was ahead when it got the slot while the other waited. The other's
    turn counts with the pauses around its jobs, since a worker also charges the time to claim and to finish them."""
    own, largest = sorted(own), 0
    lead = min(0, min(others)[0] - own[0][0])
    for (start, end), (next_start, _) in itertools.pairwise(own):
        lead += end - start
        if between := [last - first for first, last in others if start <= first < next_start]:
            lead -= max(next_start - end, sum(between))
        if next_start < max(others)[0]:
            largest = max(largest, lead)
    return largest


def lane_messages(servers, queue):
    """Returns the message count of each existing lane of the queue, starting at lane 1."""
    with servers.amqp() as connection:
        channel, found = connection.channel(), []
        while True:
            try:
                name = f"{queue}.lane.{len(found) + 1}"
                found.append(channel.queue_declare(name, passive=True).method.message_count)
            except pika.exceptions.ChannelClosedByBroker:
                return found


@pytest.mark.not_core
def test_a_short_job_does_not_wait_for_another_senders_backlog(senders):
    start_lane_worker(senders, 2)
    wait_for_lanes(senders)
    many = submit_many(senders, "ann", 60, seconds=1)
    one = submit(senders, "bob", "spin", seconds=0.1)
    why = senders.call("GET", f"/jobs/{one}/why").json()
    assert why.get("ahead", 0) == 0, why
    # The running jobs, and those that start before workers know bob's lane.
    assert ended_before(senders, one, many) <= 8
    assert has_backlog(senders, many) or max(senders.job(job)["started"] for job in many) > senders.job(one)["started"]


@pytest.mark.not_core
def test_a_worker_of_a_large_fleet_reports_once_a_second_and_still_serves_a_new_sender(senders, servers):
    store, reports = servers.store(), set()
    store.zadd("workers", {f"other-{number}": 2**52 for number in range(127)})
    start_lane_worker(senders, 1)
    wait_for_lanes(senders)
    many = submit_many(senders, "ann", 300, seconds=1)

    def has_six_reports():
        reports.update(ms for _, ms in store.zrange("lane-readers:spin", 0, -1, withscores=True))
        return len(reports) >= 6

    eventually(has_six_reports, deadline=60, what="six reports")
    assert max(reports) - min(reports) >= 4 * 900  # the first may have reached Redis late
    completed(senders, [submit(senders, "bob", "spin", seconds=0)])
    assert has_backlog(senders, many)


@pytest.mark.not_core
def test_a_full_worker_of_a_large_fleet_reports_less_on_other_kinds_and_still_serves_their_lanes(senders, servers):
    def has_left_hash_out():
        spin, other = (store.zscore(f"lane-readers:{kind}", name) for kind in ("spin", "hash"))
        return spin and other and spin > other

    store = servers.store()
    store.zadd("workers", {f"other-{number}": 2**52 for number in range(127)})
    start_lane_worker(senders, 1)
    name, = store.zrange("lane-readers:spin", 0, -1)
    wait_for_lanes(senders)
    many = submit_many(senders, "ann", 300, seconds=1)
    eventually(has_left_hash_out, deadline=60, what="a report without the kind hash")
    completed(senders, [submit(senders, "dave", "hash", b"x", iterations=1)])  # a key with a limit does not use lane 0
    assert has_backlog(senders, many)


def test_a_single_sender_uses_only_the_kinds_queue(senders, servers):
    start_lane_worker(senders, 1)
    wait_for_lanes(senders)
    jobs = [submit(senders, "ann", "spin", seconds=0.01) for _ in range(100)]
    senders.wait_end(jobs[-1])
    used = servers.store().hgetall("lanes:spin")
    assert used["owner:0"] == "ann" and "owner:1" not in used


@pytest.mark.not_core
def test_bundled_and_large_jobs_of_two_senders_take_turns(senders):
    """While both wait, neither gets ahead in slot time by more than a turn, a tick and the job that is running."""
    start_lane_worker(senders, 1, MILLRACE_PASS_JOBS=1)
    wait_for_lanes(senders)
    blocker = senders.submit("spin", seconds=600)  # not a pause: the jobs of a paused kind are not bundled
    senders.wait_state(blocker, "in-progress")
    await_lane_reports(senders, "hash")
    small = submit_many(senders, "ann", 6000, "hash", iterations=4000)
    large = [submit(senders, "bob", "hash", b"x", iterations=100_000) for _ in range(40)]
    await_lane_reports(senders, "hash")
    senders.call("DELETE", f"/jobs/{blocker}")
    eventually(lambda: all(senders.job(jobs[-1])["state"] == "completed" for jobs in (small, large)), 600, every=0.5)
    anns, bobs = (eventually(lambda jobs=jobs: slot_times(senders, jobs), 600, every=1) for jobs in (small, large))
    assert any("bundle" in line for line in senders.events("job-completed"))
    allowed_ms = 100 + 250 + max(end - start for start, end in anns | bobs)
    assert largest_lead(anns, bobs) <= allowed_ms and largest_lead(bobs, anns) <= allowed_ms
    senders.assert_adds_up()


@pytest.mark.not_core
def test_a_backlog_from_before_the_first_worker_does_not_block_later_senders(senders):
    """This holds even for bob, whose job was the first in the backlog's queue."""
    submit(senders, "bob", "spin", seconds=0)
    many = submit_many(senders, "ann", 300, seconds=0.3)
    start_lane_worker(senders)
    completed(senders, [submit(senders, sender, "spin", seconds=0) for sender in ("bob", "eve")])
    assert has_backlog(senders, many)


@pytest.mark.not_core
def test_the_backlog_of_a_nameless_key_does_not_block_other_senders(senders):
    with senders.keys.open("a") as keys:
        keys.write(f"{hashlib.sha256(b'nameless').hexdigest()}  -\n")
    start_lane_worker(senders)
    eventually(lambda: senders.call("GET", "/stats", **as_sender(senders, "nameless")).ok, what="the key is loaded")
    wait_for_lanes(senders)
    submit(senders, "bob", "spin", seconds=0)
    many = submit_many(senders, "nameless", 300, seconds=0.3)
    completed(senders, [submit(senders, "bob", "spin", seconds=0)])
    assert has_backlog(senders, many)


@pytest.mark.not_core
def test_a_flood_of_small_jobs_moves_out_of_another_senders_lane(senders, servers):
    """The hash `pace` claims that jobs take no time, and the stopped worker cannot correct it."""
    worker = start_lane_worker(senders)
    wait_for_lanes(senders)
    completed(senders, [submit(senders, "bob", "hash", b"x", iterations=1)])
    worker.sigstop()
    try:
        store = servers.store()
        store.persist("lane-readers:hash")
        store.hset("pace", mapping={"hash|jobs": 100, "hash|seconds": 0.0001})
        store.hset("lanes:hash", "until:0", 2**52)
        submit_many(senders, "ann", 500, "hash", iterations=30_000)
        assert sum(lane_messages(servers, "millrace.hash.bundles") + lane_messages(servers, "millrace.hash")) > 250
    finally:
        worker.sigcont()


@pytest.mark.not_core
def test_lanes_are_added_when_there_are_more_senders(senders, servers):
    names = [f"owner-{number}" for number in range(11)]
    write_keys(senders, **dict.fromkeys(names, ":submit"))
    start_lane_worker(senders)
    senders.call("POST", "/kinds/spin/pause")
    for name in names:
        eventually(lambda name=name: submit(senders, name, "spin", seconds=0), what="the key is loaded")
    assert [count for count in lane_messages(servers, "millrace.spin") if count] == [1] * 10


@pytest.mark.not_core
def test_a_worker_of_one_kind_returns_from_a_released_lane(senders, servers):
    start_lane_worker(senders, MILLRACE_KINDS="spin")
    completed(senders, [submit(senders, "bob", "spin", seconds=0.5, priority="low")])
    eventually(lambda: lanes_in_use(servers) == 0, deadline=20, what="all lanes are released")
    completed(senders, [submit(senders, "ann", "spin", seconds=0)])


@pytest.mark.parametrize("has_gateway", [True, pytest.param(False, marks=pytest.mark.not_core)])
def test_senders_take_turns_after_scaling_from_zero(senders, has_gateway):
    wait_for_lanes(senders)
    jobs = [submit(senders, sender, "spin", seconds=0.3) for sender in ["ann"] * 30 + ["bob"]]
    if not has_gateway:
        senders.gateways.pop().stop()
        senders.servers.store().delete("work:gateways")
    worker = senders.start_worker(MILLRACE_SLOTS=1, MILLRACE_KINDS="spin")
    eventually(lambda: worker.events("job-started", job_id=jobs[-1]), 60)
    assert [line["job_id"] for line in worker.events("job-started")].index(jobs[-1]) < 20


@pytest.mark.not_core
def test_a_job_that_arrives_in_a_released_lane_still_runs(senders, servers):
    """A retried job can arrive there after its delay."""
    start_lane_worker(senders, 1)
    wait_for_lanes(senders)
    jobs = [submit(senders, sender, "spin", seconds=0.3) for _ in range(4) for sender in ("ann", "bob")]
    for job in jobs:
        senders.wait_end(job)
    assert not sum(lane_messages(servers, "millrace.spin"))
    eventually(lambda: lanes_in_use(servers) == 0, what="all lanes are released")
    late = str(uuid.uuid4())
    with servers.amqp() as connection:
        connection.channel().basic_publish("", "millrace.spin.lane.1", b"", pika.BasicProperties(
            message_id=late, delivery_mode=2, headers={"params": '{"seconds": 0}'}))
    eventually(lambda: (senders.job(late) or {}).get("state") == "completed", deadline=20, what="the late job")


def lanes_in_use(servers):
    now = time.time() * 1000
    fields = servers.store().hgetall("lanes:spin").items()
    return sum(float(until) > now for field, until in fields if field.startswith("until:") and field != "until:0")


@pytest.mark.not_core
def test_lanes_get_their_weights_from_the_key_file(senders, servers):
    start_lane_worker(senders, 1, MILLRACE_GRACE_SECONDS=0)
    wait_for_lanes(senders)
    for sender in ("ann", "bob", "carl") * 2:
        submit(senders, sender, "spin", seconds=600)
    lanes = servers.store().hgetall("lanes:spin")
    weights = {name: lanes[field.replace("owner", "weight")] for field, name in lanes.items() if "owner" in field}
    assert weights["ann"] == "1" and weights["carl"] == "3"


@pytest.mark.not_core
def test_stats_and_audit_count_all_lanes(senders):
    start_lane_worker(senders, 1, MILLRACE_GRACE_SECONDS=0)
    wait_for_lanes(senders)
    for sender in ("ann", "bob", "carl") * 4:
        submit(senders, sender, "spin", seconds=600)
    eventually(lambda: (queue := senders.stats()["queues"]["spin"])["ready"] == 11 and queue["unacknowledged"] == 1,
               what="11 ready jobs and one claimed job")
    audit = senders.call("GET", "/audit").json()
    assert audit["ok"] and audit["kinds"]["spin"]["messages"] == 12, audit


@pytest.mark.not_core
def test_a_full_simd_pass_admits_another_senders_job(senders):
    start_lane_worker(senders, MILLRACE_PASS_JOBS=3)
    wait_for_lanes(senders)
    endless = [submit(senders, "ann", "hash", b"x", iterations=10**12) for _ in range(6)]
    senders.wait_state(endless[2], "in-progress")
    assert senders.wait_end(submit(senders, "bob", "hash", b"x", iterations=100_000))["state"] == "completed"
    assert senders.job(endless[3])["state"] == "pending"


@pytest.mark.not_core
def test_a_deleted_lane_is_declared_again(senders, servers):
    start_lane_worker(senders)
    completed(senders, [submit(senders, "bob", "spin", seconds=0, priority="low")])
    with servers.amqp() as connection:
        connection.channel().queue_delete("millrace.spin.lane.1")
    completed(senders, [submit(senders, "bob", "spin", seconds=0, priority="low")])
    eventually(lambda: lane_messages(servers, "millrace.spin"), what="the lane")
