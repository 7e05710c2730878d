# SPDX-License-Identifier: Apache-2.0
"""A worker prefetches short jobs, and requeues them for other workers while its slots run long ones."""

import contextlib
import json
import re
import time

import pytest

from harness import eventually
from job_lists import start_times
from proxy import Proxy
from senders import submit_many

BASIC_ACK = b"\0\x3c\0\x50"


def short_jobs(fleet, count):
    """Jobs with a deadline are not bundled."""
    return submit_many(fleet, None, count, seconds=0, deadline=3600)


@pytest.mark.not_core
def test_a_killed_worker_costs_no_loss_for_prefetched_jobs(fleet):
    fleet.start_gateway()
    jobs = short_jobs(fleet, 300)
    worker = fleet.start_worker(MILLRACE_SLOTS=1, wait=False)
    fleet.wait_end(jobs[10])
    worker.kill9()
    fleet.start_worker(MILLRACE_SLOTS=1)
    records = [fleet.wait_end(job) for job in jobs]
    assert {record["state"] for record in records} == {"completed"}
    assert sum(record["losses"] for record in records) <= 1


def test_jobs_held_during_a_long_job_are_requeued_once(fleet, servers):
    fleet.start_gateway()
    before = short_jobs(fleet, 50)  # the long job may overtake some that were prefetched
    long = fleet.submit("spin", seconds=600)
    after = short_jobs(fleet, 30)
    fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_GRACE_SECONDS=0)
    eventually(lambda: fleet.job(long).get("progress"), deadline=30)
    with servers.amqp() as connection:
        channel = connection.channel()
        waiting = sum(fleet.job(job)["state"] == "pending" for job in before + after)
        eventually(lambda: channel.queue_declare("millrace.spin", passive=True).method.message_count == waiting > 0,
                   what=f"{waiting} messages that are ready")
        assert channel.basic_get("millrace.spin")[1].headers.get("x-delivery-count", 0) < 10
    fleet.start_worker(MILLRACE_SLOTS=1)
    assert {fleet.wait_end(job)["losses"] for job in after} == {0}


@pytest.mark.not_core
def test_a_bundle_runs_between_long_jobs(fleet):
    fleet.start_gateway()
    long = submit_many(fleet, None, 150, seconds=0.2)
    fleet.start_worker(MILLRACE_SLOTS=1)

    def bundled_job():
        """The record of a small job that has ended, if the job was bundled."""
        small = fleet.wait_end(fleet.submit_hash(b"x"), 60)
        return "bundle" in eventually(lambda: fleet.events("job-completed", job_id=small["id"]))[0] and small
    smalls = [eventually(bundled_job, deadline=60) for _ in range(5)]
    assert fleet.job(long[-1])["state"] == "pending"
    starts = start_times(fleet, long)
    assert max(sum(small["created"] < start < small["finished"] for start in starts) for small in smalls) < 8


@pytest.mark.not_core
def test_a_slot_keeps_working_when_another_takes_a_message_of_its_channel(fleet):
    """Among short jobs a slot takes messages of the other slot's channel; here one of them is a long job."""
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    short = {"kind": "hash", "params": {"iterations": 3000}, "array": "1-300"}
    for _ in range(5):
        assert fleet.call("POST", "/jobs", data=json.dumps(short) + "\n").ok
        long = []
        for _ in range(2):
            long.append(fleet.submit("spin", seconds=600))
            fleet.wait_state(long[-1], "in-progress")
            eventually(lambda: not fleet.stats()["jobs"]["pending"], deadline=30)
        for job in long:
            fleet.call("DELETE", f"/jobs/{job}")


@pytest.mark.not_core
@pytest.mark.parametrize(("seconds", "count"), [(0.001, 3000), (0.005, 1200)],
                         ids=["prefetch stays on", "few prefetch channels"])
def test_short_jobs_do_not_starve_another_kind(fleet, seconds, count):
    """The hash job is found within 300 ms and a turn lasts 100 ms, so it overtakes most of the queued work."""
    fleet.start_gateway()
    many = {"kind": "spin", "params": {"seconds": seconds}, "array": f"1-{count}"}
    assert fleet.call("POST", "/jobs", data=json.dumps(many) + "\n").ok
    worker = fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_KINDS="spin,hash")
    eventually(lambda: fleet.stats()["jobs"]["completed"] > 50, deadline=30)
    record = fleet.wait_end(fleet.submit("hash", b"x", iterations=1, deadline=3600), 60)
    passed = sum(record["created"] < line["time"] < record["started"] for line in worker.events("job-completed"))
    assert passed < count * 2 / 3
    assert not worker.events("broker-connection-lost")


@pytest.mark.not_core
def test_short_jobs_between_long_ones_cause_few_requeues(fleet, servers):
    fleet.start_gateway()
    for _ in range(10):
        fleet.submit("spin", seconds=0)
        fleet.submit("spin", seconds=0.1)
    endless = [fleet.submit("spin", seconds=600) for _ in range(16)]
    fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_GRACE_SECONDS=0)
    eventually(lambda: any(fleet.job(job).get("progress") for job in endless), deadline=30)
    counts = []
    with servers.amqp() as connection:
        channel = connection.channel()
        while (got := channel.basic_get("millrace.spin"))[0]:
            counts.append(got[1].headers.get("x-delivery-count", 0))
    assert sum(counts) <= 10  # one for each short job


@pytest.mark.not_core
def test_held_jobs_are_requeued_if_their_queue_is_wrongly_reported_missing(fleet, servers):
    """The worker publishes copies of its jobs. It must settle the originals too, or the broker keeps them unacked."""
    passive_declare = b"\0\x32\0\x0a\0\0\x0dmillrace.spin\x01"  # class, method, ticket, queue, flags

    def misname_queue(data):
        return data.replace(passive_declare, passive_declare.replace(b"spin", b"none"))

    def await_first_ack(data):
        """A worker that never sees the queue would never consume it."""
        if BASIC_ACK in data:
            proxy.edit_request = misname_queue
        return data
    fleet.start_gateway()
    many = {"kind": "spin", "params": {"seconds": 0.002}, "array": "1-1000"}
    assert fleet.call("POST", "/jobs", data=json.dumps(many) + "\n").ok
    with contextlib.closing(Proxy(servers.amqp_port)) as proxy:
        proxy.edit_request = await_first_ack
        worker = fleet.start_worker(MILLRACE_KINDS="spin,hash", MILLRACE_AMQP_URL=proxy.url(servers.amqp_url))
        eventually(lambda: len(worker.events("message-rescued")) >= 5, deadline=30)
        proxy.edit_request = lambda data: data
        eventually(lambda: fleet.stats()["jobs"]["completed"] == 1000, deadline=60)
        eventually(lambda: len(worker.events("job-ended-before")) == len(worker.events("message-rescued")),
                   deadline=5, what="the second message of each copied job is acked")


@pytest.mark.not_core
@pytest.mark.parametrize("is_stopped", [False, True], ids=["idle", "stopped"])
def test_delayed_acks_are_sent(fleet, servers, is_stopped):
    sent = []
    fleet.start_gateway()
    jobs = short_jobs(fleet, 37)
    with contextlib.closing(Proxy(servers.amqp_port)) as proxy:
        proxy.edit_request = lambda data: sent.append(data) or data
        worker = fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_AMQP_URL=proxy.url(servers.amqp_url))
        for job in jobs:
            fleet.wait_end(job)
        fleet.wait_end(*short_jobs(fleet, 1))
        if is_stopped:
            worker.stop()
        eventually(lambda: b"".join(sent).count(BASIC_ACK) > len(jobs))


@pytest.mark.not_core
def test_a_slow_broker_gets_more_prefetch_channels(fleet, servers):
    """With a fast one, jobs of 4 ms use at most five channels."""
    channels = set()

    def delay_consumers(data):
        channels.update(re.findall(rb"millrace\.spin.slot-(\d+)-", data, re.DOTALL))
        if b"slot-" in data:
            time.sleep(0.2)
        return data

    def has_enough():
        fleet.wait_end(*submit_many(fleet, None, 1, seconds=0.004, deadline=3600))
        return len(channels) > 6
    fleet.start_gateway()
    with contextlib.closing(Proxy(servers.amqp_port)) as proxy:
        proxy.edit_request = delay_consumers
        fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_KINDS="spin", MILLRACE_AMQP_URL=proxy.url(servers.amqp_url))
        eventually(has_enough, deadline=60)
