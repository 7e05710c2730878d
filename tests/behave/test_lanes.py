# SPDX-License-Identifier: Apache-2.0
"""Several owners, one fleet: nobody waits behind all jobs of another one."""

import hashlib
import time
import uuid

import pika
import pytest

from harness import eventually
from owners import as_owner, completed, start_reader, submit, submit_many, wait_for_lanes, with_owners, write_keys


@pytest.fixture
def owners(fleet, tmp_path):
    return with_owners(fleet, tmp_path)


def ended_before(fleet, job, others):
    """How many of these ended while this job waited."""
    own = fleet.wait_end(job, 60)
    records = [fleet.job(other) for other in others]
    return sum(record["state"] == "completed" and own["created"] <= record["finished"] <= own["started"]
               for record in records)


def lane_messages(servers, queue):
    """By lane, from the second on, as far as there are any."""
    with servers.amqp() as connection:
        channel, found = connection.channel(), []
        while True:
            try:
                name = f"{queue}.lane.{len(found) + 1}"
                found.append(channel.queue_declare(name, passive=True).method.message_count)
            except pika.exceptions.ChannelClosedByBroker:
                return found


def test_a_short_job_does_not_wait_for_those_of_another_owner(owners):
    start_reader(owners, 2)
    wait_for_lanes(owners)
    many = [submit(owners, "ann", "spin", seconds=1) for _ in range(60)]
    one = submit(owners, "bob", "spin", seconds=0.1)
    why = owners.call("GET", f"/jobs/{one}/why").json()
    assert why.get("ahead", 0) == 0, why
    assert ended_before(owners, one, many) <= 8  # what runs when he comes, and what begins until it is known
    last = owners.job(many[-1])
    assert last["state"] == "pending" or last["started"] > owners.job(one)["started"]


def test_an_owner_alone_uses_the_one_queue(owners, servers):
    start_reader(owners, 1)
    wait_for_lanes(owners)
    jobs = [submit(owners, "ann", "spin", seconds=0.01) for _ in range(100)]
    owners.wait_end(jobs[-1])
    used = servers.store().hgetall("lanes:spin")
    assert used["owner:0"] == "ann" and "owner:1" not in used


def test_small_jobs_that_travel_together_do_not_keep_others_waiting(owners):
    """Ten seconds of them, in both directions."""
    start_reader(owners, 1, MILLRACE_PASS_JOBS=1)
    wait_for_lanes(owners)
    owners.call("POST", "/kinds/hash/pause")
    small = [submit(owners, "ann", "hash", b"x", iterations=4000) for _ in range(1500)]
    large = [submit(owners, "bob", "hash", b"x", iterations=500_000) for _ in range(20)]
    owners.call("POST", "/kinds/hash/resume")
    fifth = owners.wait_end(large[4], 60)
    records = [owners.job(job) for job in small[::50]]
    assert any(record["state"] == "completed" for record in records)
    assert any(record["state"] == "pending" or record.get("started", "") > fifth["finished"] for record in records)
    assert owners.wait_end(large[-1], 60)["state"] == owners.wait_end(small[-1], 60)["state"] == "completed"
    owners.assert_adds_up()


def test_jobs_that_came_before_any_worker_keep_no_later_owner_waiting(owners):
    """Not even bob, whose job was the first in that queue."""
    submit(owners, "bob", "spin", seconds=0)
    many = submit_many(owners, "ann", 300, seconds=0.3)
    start_reader(owners)
    completed(owners, [submit(owners, owner, "spin", seconds=0) for owner in ("bob", "eve")])
    assert owners.job(many[-1])["state"] == "pending"


def test_jobs_of_a_key_without_a_name_keep_no_owner_waiting(owners):
    with owners.keys.open("a") as keys:
        keys.write(f"{hashlib.sha256(b'nameless').hexdigest()}  -\n")
    start_reader(owners)
    eventually(lambda: owners.call("GET", "/stats", **as_owner(owners, "nameless")).ok, what="a key that is known")
    wait_for_lanes(owners)
    submit(owners, "bob", "spin", seconds=0)
    many = submit_many(owners, "nameless", 300, seconds=0.3)
    completed(owners, [submit(owners, "bob", "spin", seconds=0)])
    assert owners.job(many[-1])["state"] == "pending"


def test_a_flood_of_small_jobs_leaves_the_lane_of_another_owner(owners, servers):
    """The pace says that jobs take no time, and the worker tells no other."""
    worker = start_reader(owners)
    wait_for_lanes(owners)
    completed(owners, [submit(owners, "bob", "hash", b"x", iterations=1)])
    worker.sigstop()
    try:
        store = servers.store()
        for readers in "readers:hash", "lane-readers:hash":
            store.persist(readers)
        store.hset("pace", mapping={"hash|jobs": 100, "hash|seconds": 0.0001})
        store.hset("lanes:hash", "until:0", 2**52)
        submit_many(owners, "ann", 500, "hash", iterations=30_000)
        assert sum(lane_messages(servers, "millrace.hash.bundles") + lane_messages(servers, "millrace.hash")) > 250
    finally:
        worker.sigcont()


def test_more_owners_than_lanes_were_made_for_have_their_own(owners, servers):
    names = [f"owner-{number}" for number in range(11)]
    write_keys(owners, **dict.fromkeys(names, ":submit"))
    start_reader(owners)
    owners.call("POST", "/kinds/spin/pause")
    for name in names:
        eventually(lambda name=name: submit(owners, name, "spin", seconds=0), what="a key that is known")
    assert [count for count in lane_messages(servers, "millrace.spin") if count] == [1] * 10


def test_a_worker_of_one_kind_comes_back_from_a_lane_that_is_given_up(owners, servers):
    start_reader(owners, MILLRACE_KINDS="spin")
    completed(owners, [submit(owners, "bob", "spin", seconds=0.5, priority="low")])
    eventually(lambda: lanes_in_use(servers) == 0, deadline=20, what="lanes that nobody uses")
    completed(owners, [submit(owners, "ann", "spin", seconds=0)])


def test_what_no_worker_reads_any_more_goes_where_all_look(owners, servers):
    """As after a change back to older workers, or when an older ScaledObject has to see that jobs wait."""
    worker = start_reader(owners, 1)
    wait_for_lanes(owners)
    jobs = [submit(owners, owner, "spin", seconds=1) for _ in range(10) for owner in ("ann", "bob", "carl")]
    assert sum(lane_messages(servers, "millrace.spin")) > 10
    worker.kill9()
    eventually(lambda: not sum(lane_messages(servers, "millrace.spin")), deadline=60, what="lanes without messages")
    live = {job for job in jobs if owners.job(job)["state"] != "completed"}
    waiting = []

    def take_waiting():
        with servers.amqp() as connection:
            channel = connection.channel()
            while properties := channel.basic_get("millrace.spin", auto_ack=True)[1]:
                waiting.append(properties.message_id)
        return live <= set(waiting)

    eventually(take_waiting, what="a message for each live job")  # a gateway may still be moving the last one
    assert len(waiting) == len(set(waiting))
    assert len(set(waiting) - live) <= 1  # the worker may have died between completing a job and its ack
    submit(owners, "carl", "spin", seconds=0)
    assert not sum(lane_messages(servers, "millrace.spin"))


def test_a_job_that_comes_back_when_its_lane_is_not_used_any_more_runs(owners, servers):
    """As one that was tried before does, after its delay."""
    start_reader(owners, 1)
    wait_for_lanes(owners)
    jobs = [submit(owners, owner, "spin", seconds=0.3) for _ in range(4) for owner in ("ann", "bob")]
    for job in jobs:
        owners.wait_end(job)
    assert not sum(lane_messages(servers, "millrace.spin"))
    eventually(lambda: lanes_in_use(servers) == 0, what="lanes that nobody uses")
    late = str(uuid.uuid4())
    with servers.amqp() as connection:
        connection.channel().basic_publish("", "millrace.spin.lane.1", b"", pika.BasicProperties(
            message_id=late, delivery_mode=2, headers={"params": '{"seconds": 0}'}))
    eventually(lambda: (owners.job(late) or {}).get("state") == "completed", deadline=20, what="the late job")


def lanes_in_use(servers):
    now = time.time() * 1000
    fields = servers.store().hgetall("lanes:spin").items()
    return sum(float(until) > now for field, until in fields if field.startswith("until:") and field != "until:0")


def test_the_key_file_says_whose_jobs_weigh_how_much(owners, servers):
    start_reader(owners, 1)
    wait_for_lanes(owners)
    for owner in ("ann", "bob", "carl") * 2:
        submit(owners, owner, "spin", seconds=1)
    lanes = servers.store().hgetall("lanes:spin")
    weights = {owner: lanes[field.replace("owner", "weight")] for field, owner in lanes.items() if "owner" in field}
    assert weights["ann"] == "1" and weights["carl"] == "3"


def test_the_books_count_all_lanes(owners):
    start_reader(owners, 1, MILLRACE_GRACE_SECONDS=0)
    wait_for_lanes(owners)
    for owner in ("ann", "bob", "carl") * 4:
        submit(owners, owner, "spin", seconds=600)
    eventually(lambda: (queue := owners.stats()["queues"]["spin"])["ready"] == 11 and queue["unacknowledged"] == 1,
               what="11 that wait and one that is claimed")
    audit = owners.call("GET", "/audit").json()
    assert audit["ok"] and audit["kinds"]["spin"]["messages"] == 12, audit


def test_a_full_pass_has_a_seat_for_another_owner(owners):
    start_reader(owners, MILLRACE_PASS_JOBS=3)
    wait_for_lanes(owners)
    endless = [submit(owners, "ann", "hash", b"x", iterations=10**12) for _ in range(6)]
    owners.wait_state(endless[2], "in-progress")
    assert owners.wait_end(submit(owners, "bob", "hash", b"x", iterations=100_000))["state"] == "completed"
    assert owners.job(endless[3])["state"] == "pending"


def test_a_lane_that_was_deleted_is_made_again(owners, servers):
    start_reader(owners)
    completed(owners, [submit(owners, "bob", "spin", seconds=0, priority="low")])
    with servers.amqp() as connection:
        connection.channel().queue_delete("millrace.spin.lane.1")
    completed(owners, [submit(owners, "bob", "spin", seconds=0, priority="low")])
    eventually(lambda: lane_messages(servers, "millrace.spin"), what="the lane")
