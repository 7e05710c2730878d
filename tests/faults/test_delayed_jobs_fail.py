# SPDX-License-Identifier: Apache-2.0
"""Gateways and servers fail while jobs wait for their time: each of them runs, once."""

from harness import ROOM, eventually
from test_servers_fail import HURRY


def in_room(servers):
    connection = servers.amqp()
    channel = connection.channel()
    count = sum(channel.queue_declare(queue, passive=True).method.message_count for queue in ROOM)
    connection.close()
    return count


def each_ran_once(fleet, jobs):
    for job in jobs:
        record = fleet.wait_end(job, 60)
        assert (record["state"], record["attempt"]) == ("completed", 1), record
    counts = fleet.assert_adds_up()
    assert counts["accepted"] == counts["completed"] == len(jobs)


def test_a_gateway_dies_with_messages_in_its_hands(fleet):
    """Frozen, it keeps its share of what comes back; when it is killed the other one gets that."""
    frozen, other = fleet.start_gateway(), fleet.start_gateway()
    fleet.start_worker()
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        eventually(lambda: channel.queue_declare("millrace.due", passive=True).method.consumer_count == 2,
                   what="both read what comes back")
    frozen.sigstop()
    jobs = [fleet.submit("spin", seconds=0, delay=2, gateway=other) for _ in range(20)]
    eventually(lambda: in_room(fleet.servers) == 0, what="all have come back")
    eventually(lambda: fleet.stats(other)["jobs"]["completed"] > 0, what="the other one sends its share on")
    assert fleet.stats(other)["jobs"]["pending"] > 0
    frozen.kill9()
    fleet.gateways.remove(frozen)
    each_ran_once(fleet, jobs)


def test_they_start_in_time_though_everything_was_lost_but_the_broker(servers, fleet):
    """Nobody is there when their time comes, and Redis knows nothing any more."""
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
    assert in_room(servers) == 1


def test_a_message_that_expired_without_a_route_is_tried_again(servers, fleet):
    """As happens now and then while the broker boots. With RabbitMQ's default of three minutes, the wait runs out."""
    gateway = fleet.start_gateway()
    gateway.stop()
    with servers.amqp() as connection:
        channel = connection.channel()
        channel.queue_delete("millrace.due")
        channel.confirm_delivery()
        channel.basic_publish("", "millrace.due.1", b"late")
        eventually(lambda: channel.queue_declare("millrace.due.1", passive=True).method.message_count == 0,
                   what="the message has expired")
        channel.queue_declare("millrace.due", durable=True, arguments={"x-queue-type": "quorum"})
        eventually(lambda: channel.basic_get("millrace.due", auto_ack=True)[2] == b"late", deadline=20,
                   what="the message is in its queue")


def test_a_job_comes_after_another_though_redis_has_lost_both(servers, fleet):
    fleet.start_gateway()
    fleet.start_worker()
    first = fleet.submit("spin", seconds=0, delay=3)
    second = fleet.submit("spin", seconds=0, after=first)
    servers.store().flushall()
    eventually(lambda: fleet.job(second), deadline=60, what="known again")
    record = fleet.wait_end(second, 60)
    assert record["state"] == "completed", record
    assert fleet.job(first)["finished"] <= record["started"]


def test_redis_is_away_when_their_time_comes(servers, fleet):
    fleet.start_gateway()
    fleet.start_worker()
    jobs = [fleet.submit("spin", seconds=0, delay=2) for _ in range(5)]
    servers.redis.kill9()
    eventually(lambda: in_room(servers) == 0, what="they have come back")
    servers.redis.start()
    servers.redis.wait_ready()
    each_ran_once(fleet, jobs)


def test_a_job_from_the_outbox_waits_in_the_broker_as_well(servers, make_fleet):
    fleet = make_fleet(servers, **HURRY)
    fleet.start_gateway()
    servers.rabbitmq.sigstop()
    answer = fleet.call("POST", "/jobs/spin?seconds=0&delay=600")
    assert answer.json()["held"] == "outbox"
    servers.rabbitmq.sigcont()
    eventually(lambda: in_room(servers) and fleet.stats()["outbox"]["count"] == 0, deadline=30)
