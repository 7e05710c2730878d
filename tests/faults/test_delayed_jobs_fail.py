# SPDX-License-Identifier: Apache-2.0
"""Gateways and servers fail while jobs wait in the delay queues for their start time. Each job runs exactly once."""

import pytest

from harness import DUE_QUEUES, eventually
from queue_tools import HURRY


def delayed_count(servers):
    connection = servers.amqp()
    channel = connection.channel()
    count = sum(channel.queue_declare(queue, passive=True).method.message_count for queue in DUE_QUEUES)
    connection.close()
    return count


def assert_each_ran_once(fleet, jobs):
    for job in jobs:
        record = fleet.wait_end(job, 60)
        assert (record["state"], record["attempt"]) == ("completed", 1), record
    counts = fleet.assert_adds_up()
    assert counts["accepted"] == counts["completed"] == len(jobs)


@pytest.mark.not_core
def test_due_messages_held_by_a_killed_gateway_go_to_another_one(fleet):
    """A frozen gateway keeps its share of the due messages unacked. Once it is killed, the other gateway gets them."""
    frozen, other = fleet.start_gateway(), fleet.start_gateway()
    fleet.start_worker()
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        eventually(lambda: channel.queue_declare("millrace.due", passive=True).method.consumer_count == 2,
                   what="both gateways consume due messages")
    frozen.sigstop()
    jobs = [fleet.submit("spin", seconds=0, delay=2, gateway=other) for _ in range(20)]
    eventually(lambda: delayed_count(fleet.servers) == 0, what="all messages are due")
    eventually(lambda: fleet.stats(other)["jobs"]["completed"] > 0, what="the other gateway forwards its share")
    assert fleet.stats(other)["jobs"]["pending"] > 0
    frozen.kill9()
    fleet.gateways.remove(frozen)
    assert_each_ran_once(fleet, jobs)


def test_delayed_jobs_start_on_time_if_only_the_broker_kept_its_data(servers, fleet):
    """No gateway runs when the jobs become due, and Redis has been emptied."""
    gateway = fleet.start_gateway()
    jobs = [fleet.submit("spin", seconds=0, delay=delay) for delay in (1, 2, 600)]
    gateway.kill9()
    fleet.gateways.remove(gateway)
    servers.store().flushall()
    servers.rabbitmq.restart()
    fleet.start_gateway()
    fleet.start_worker()
    for job in jobs[:2]:
        eventually(lambda job=job: fleet.job(job), what="known again")
        assert fleet.wait_end(job)["state"] == "completed"
    eventually(lambda: delayed_count(servers) == 1, what="the last one, which may be between two delay queues")


@pytest.mark.not_core
def test_an_expired_message_without_a_target_queue_is_dead_lettered_again(fleet, bare_servers):
    """This can happen while the broker boots. With RabbitMQ's default retry after three minutes, the test times out."""
    gateway = fleet.start_gateway()
    gateway.stop()
    with bare_servers.amqp() as connection:
        channel = connection.channel()
        channel.queue_delete("millrace.due")
        channel.confirm_delivery()
        channel.basic_publish("", "millrace.due.1", b"late")
        eventually(lambda: channel.queue_declare("millrace.due.1", passive=True).method.message_count == 0,
                   what="the message has expired")
        channel.queue_declare("millrace.due", durable=True, arguments={"x-queue-type": "quorum"})
        eventually(lambda: channel.basic_get("millrace.due", auto_ack=True)[2] == b"late", deadline=20,
                   what="the message is in its queue")


@pytest.mark.not_core
def test_a_job_still_runs_after_its_dependency_if_redis_has_lost_both(servers, fleet):
    fleet.start_gateway()
    fleet.start_worker()
    first = fleet.submit("spin", seconds=0, delay=3)
    second = fleet.submit("spin", seconds=0, after=first)
    servers.store().flushall()
    eventually(lambda: fleet.job(second), deadline=60, what="known again")
    record = fleet.wait_end(second, 60)
    assert record["state"] == "completed", record
    assert fleet.job(first)["finished"] <= record["started"]


@pytest.mark.not_core
def test_delayed_jobs_run_once_if_redis_is_down_when_they_are_due(servers, fleet):
    fleet.start_gateway()
    fleet.start_worker()
    jobs = [fleet.submit("spin", seconds=0, delay=2) for _ in range(5)]
    servers.redis.kill9()
    eventually(lambda: delayed_count(servers) == 0, what="all messages are due")
    servers.redis.start()
    servers.redis.wait_ready()
    assert_each_ran_once(fleet, jobs)


@pytest.mark.not_core
def test_a_message_that_returns_while_redis_is_down_restores_its_record_afterwards(servers, fleet):
    fleet.start_gateway()
    job = fleet.submit("spin", seconds=0, delay=3000)
    fleet.gateways.pop().kill9()
    servers.store().flushall()
    servers.redis.kill9()
    with servers.amqp() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        _, properties, body = channel.basic_get("millrace.due.512", auto_ack=True)
        channel.basic_publish("", "millrace.due", body, properties)
        gateway = fleet.start_gateway(wait=False)
        eventually(lambda: not channel.queue_declare("millrace.due", passive=True).method.message_count, 60)
    servers.redis.start()
    gateway.wait_ready()
    assert eventually(lambda: fleet.job(job), 60)["state"] == "pending"


@pytest.mark.not_core
def test_a_delayed_job_moves_from_the_outbox_to_a_delay_queue(servers, make_fleet):
    fleet = make_fleet(servers, **HURRY)
    fleet.start_gateway()
    servers.rabbitmq.sigstop()
    answer = fleet.call("POST", "/jobs/spin?seconds=0&delay=600")
    assert answer.json()["held"] == "outbox"
    servers.rabbitmq.sigcont()
    eventually(lambda: delayed_count(servers) and fleet.stats()["outbox"]["count"] == 0, deadline=30)
