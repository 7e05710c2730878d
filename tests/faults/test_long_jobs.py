# SPDX-License-Identifier: Apache-2.0
"""The message of a long job leaves its work queue, so that the broker can free its disk. All guarantees still hold."""

import os
import pathlib
import re

import pytest
import yaml

from harness import REPOSITORY, eventually
from long_jobs import FOREVER, LOGS_MOVES, start_moved_job, wait_attempt, wait_moved
from proxy import Proxy
from queue_tools import audit, queue_length, send
from senders import submit_many

INPUT_BYTES, WAVE_JOBS, WAVES = 8000, 500, 16
LONG_LEASE = {"MILLRACE_LEASE_SECONDS": 600}  # so that no test passes by waiting for the end of a lease


@pytest.fixture
def fleet(servers, make_fleet):
    fleet = make_fleet(servers, MILLRACE_KINDS="spin", **LOGS_MOVES, **LONG_LEASE)
    fleet.start_gateway()
    return fleet


def log_bytes(broker):
    """Of all queues' logs, without the write-ahead log that they share, which has a fixed limit."""
    broker.ctl("eval", "ra_log_wal:force_roll_over(ra_log_wal).")
    return sum(path.stat().st_size for path in pathlib.Path(broker.quorum_data()).glob("*/*.segment"))


def messages_for_keda(fleet, kind):
    """The ready and unacknowledged messages of each queue that the kind's ScaledObject counts, if it has any."""
    scalers = yaml.safe_load_all(pathlib.Path(REPOSITORY, "hpa/scaledobjects.yaml").read_text())
    scaler, = [each for each in scalers if each["metadata"]["name"] == f"millrace-worker-{kind}"]
    pattern = scaler["spec"]["triggers"][0]["metadata"]["queueName"]
    rows = map(str.split, fleet.servers.rabbitmq.ctl("list_queues", "--silent", "name", "messages").splitlines())
    return {name: int(count) for name, count in rows if re.search(pattern, name) and count != "0"}


@pytest.mark.part("long")
def test_a_long_job_keeps_no_later_inputs_on_the_brokers_disk(private_servers, make_fleet):
    fleet = make_fleet(private_servers, MILLRACE_KINDS="hash")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=3)
    job = fleet.submit_hash(b"takes hours", iterations=10 ** 11)
    fleet.wait_state(job, "in-progress")
    with private_servers.amqp() as connection:
        channel = connection.channel()
        for _ in range(WAVES):
            wave = [send(channel, "millrace.hash", os.urandom(INPUT_BYTES)) for _ in range(WAVE_JOBS)]
            eventually(lambda last=wave[-1]: fleet.job(last), deadline=120, every=0.2, what="the end of a wave")

    def is_freed():
        assert log_bytes(private_servers.rabbitmq) < INPUT_BYTES * WAVE_JOBS * WAVES / 2
        return True

    eventually(is_freed, deadline=60, every=1, what="a truncated log")
    wait_attempt(fleet, job, 1)


def test_moved_jobs_are_counted_and_end_as_usual(fleet):
    """The workers move their messages at about the same time, and so get each other's."""
    for _ in range(2):
        fleet.start_worker(MILLRACE_SLOTS=2)
    jobs = submit_many(fleet, None, 4, seconds=FOREVER)
    for job in jobs:
        wait_moved(fleet, job)
    eventually(lambda: messages_for_keda(fleet, "spin") == {"millrace.spin.running.2": 4}, deadline=60, every=1)
    assert audit(fleet)["ok"]
    short = fleet.submit("spin", seconds=0)
    fleet.call("DELETE", f"/jobs/{jobs[0]}")
    assert fleet.wait_end(short)["state"] == "completed"
    for job in jobs[1:]:
        wait_attempt(fleet, job, 1)
        fleet.call("DELETE", f"/jobs/{job}")
    eventually(lambda: messages_for_keda(fleet, "spin") == {}, deadline=60, every=1)


@pytest.mark.parametrize("end", ["kill9", "stop_without_grace"])
def test_a_moved_job_is_taken_over_before_the_backlog(fleet, end):
    owner = fleet.start_worker()
    job = start_moved_job(fleet)
    submit_many(fleet, None, 300, seconds=1)
    fleet.start_worker()
    getattr(owner, end)()
    eventually(lambda: len(fleet.events("job-started", job_id=job)) == 2, deadline=60, every=0.2, what="a takeover")
    assert queue_length(fleet.servers, "millrace.spin") > 200


def test_a_moved_job_is_taken_over_without_a_gateway(fleet):
    owner = fleet.start_worker()
    job = start_moved_job(fleet)
    other = fleet.start_worker()
    fleet.gateways[0].kill9()
    owner.kill9()
    eventually(lambda: other.events("job-started", job_id=job), deadline=60, every=0.2, what="a takeover")


def test_a_moved_job_keeps_its_turn_while_its_only_worker_is_replaced(fleet):
    owner = fleet.start_worker()
    start_moved_job(fleet)
    submit_many(fleet, None, 300, seconds=1)
    owner.kill9()
    store = fleet.servers.store()
    eventually(lambda: not store.exists("lane-readers:spin"), deadline=30, what="a kind without workers")
    for _ in range(3):  # each poll of the gateway renews this while the message is in the lane
        until = store.hget("lanes:spin", "until:2")
        eventually(lambda until=until: store.hget("lanes:spin", "until:2") != until, deadline=30)
    assert queue_length(fleet.servers, "millrace.spin.lane.2") == 1


@pytest.mark.part("long")
def test_a_lost_connection_restarts_no_moved_job(fleet):
    proxy = Proxy(fleet.servers.amqp_port)
    try:
        fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_AMQP_URL=proxy.url(fleet.servers.amqp_url))
        job = start_moved_job(fleet)
        proxy.cut()
        wait_moved(fleet, job, times=2)
        assert fleet.events("job-rebound", job_id=job)
        wait_attempt(fleet, job, 1)
    finally:
        proxy.close()


@pytest.mark.part("long")
def test_a_move_waits_for_the_end_of_an_alarm_and_is_repeated(fleet):
    broker = fleet.servers.rabbitmq
    worker = fleet.start_worker()
    job = fleet.submit("spin", seconds=FOREVER)
    fleet.wait_state(job, "in-progress")
    broker.ctl("set_vm_memory_high_watermark", "0.00001")
    try:
        eventually(lambda: worker.events("broker-blocked"), deadline=120, every=0.2, what="a blocked publish")
    finally:
        broker.ctl("set_vm_memory_high_watermark", "0.6")
    wait_moved(fleet, job)
    wait_moved(fleet, job, times=2)
    wait_attempt(fleet, job, 1)


def test_moved_jobs_that_shared_a_slot_are_taken_over(fleet):
    jobs = [fleet.submit_hash(b"x", iterations=10 ** 12) for _ in range(3)]
    owner = fleet.start_worker(MILLRACE_KINDS="hash", MILLRACE_PASS_JOBS=4)
    for job in jobs:
        wait_moved(fleet, job)
    fleet.start_worker(MILLRACE_KINDS="hash", MILLRACE_PASS_JOBS=4)
    owner.kill9()
    for job in jobs:
        wait_attempt(fleet, job, 2)


@pytest.mark.part("long")
def test_a_moved_job_is_taken_over_if_its_worker_dies_with_a_broker_of_three(servers, make_fleet, broker_nodes):
    fleet = make_fleet(servers, MILLRACE_AMQP_URL=broker_nodes[0].url, MILLRACE_KINDS="spin", **LOGS_MOVES)
    fleet.start_gateway()
    owner = fleet.start_worker(MILLRACE_AMQP_URL=broker_nodes[1].url)
    job = start_moved_job(fleet)
    fleet.start_worker()
    owner.sigstop()
    broker_nodes[1].kill9()
    owner.kill9()
    wait_attempt(fleet, job, 2)
    assert not fleet.events("message-lost")
