# SPDX-License-Identifier: Apache-2.0
"""RabbitMQ blocks publishers for lack of memory or disk. Only a backlog that drains can end that."""

import contextlib
import uuid

import pytest

import large_products
from cli import Client
from harness import eventually, refused
from queue_tools import HURRY, QUICK, dead, publish, publish_products, queue_length

ALARMS = {"memory": ("set_vm_memory_high_watermark", "0.00001", "0.6"),
          "disk": ("set_disk_free_limit", "1000000GB", "50MB")}
TWO_ATTEMPTS = {**QUICK, "MILLRACE_ATTEMPTS_MAX": 2}
NO_OUTBOX = {"MILLRACE_OUTBOX_MAX": 0}


@contextlib.contextmanager
def alarm(fleet, resource="memory"):
    """Waits until the gateway knows of the alarm, although it has nothing to publish."""
    command, on, off = ALARMS[resource]
    fleet.servers.rabbitmq.ctl(command, on)
    try:
        eventually(lambda: fleet.gateways[0].events("broker-blocked"), deadline=60, what="the gateway is blocked")
        yield
    finally:
        fleet.servers.rabbitmq.ctl(command, off)


def submit_failing(fleet, count):
    return [fleet.submit("spin", seconds=30, timeout=1) for _ in range(count)]


def submit_good(fleet, count=5):
    return [fleet.submit("spin", seconds=0) for _ in range(count)]


def assert_end(fleet, jobs, state, attempt):
    for job in jobs:
        record = fleet.wait_end(job, 60)
        assert (record["state"], record["attempt"], record["losses"]) == (state, attempt, 0), record


def why(fleet, job):
    return fleet.call("GET", f"/jobs/{job}/why").json()


@pytest.mark.parametrize("resource, settings, event", [
    pytest.param("memory", {}, "successor-stored", id="memory"),
    pytest.param("disk", NO_OUTBOX, "successor-waits", id="disk, full outbox", marks=pytest.mark.not_core),
])
def test_queued_jobs_run_while_retries_wait(servers, make_fleet, resource, settings, event):
    """RabbitMQ may still take the first message of a connection, so one retry may run."""
    fleet = make_fleet(servers, **TWO_ATTEMPTS, **settings)
    fleet.start_gateway()
    failing, good = submit_failing(fleet, 3), submit_good(fleet)
    with alarm(fleet, resource):
        fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_KINDS="spin")
        assert_end(fleet, good, "completed", 1)
        waiting = eventually(lambda: fleet.events(event))[0]["job_id"]
        assert bool(fleet.stats()["outbox"]["count"]) == (event == "successor-stored")
        answer = why(fleet, waiting)
        assert answer["broker"] == "blocked" and f"alarm (low on {resource})" in answer["says"], answer
        assert "starts_in" not in answer
        refused(fleet.call("GET", "/dead"), 503, "broker-away", f"alarm (low on {resource})")
    assert_end(fleet, failing, "failed", 2)
    eventually(lambda: fleet.stats()["outbox"] == {"count": 0, "bytes": 0})
    fleet.assert_adds_up()


@pytest.mark.not_core
@pytest.mark.parametrize("settings", [{}, NO_OUTBOX], ids=["outbox", "full outbox"])
def test_a_worker_stops_and_redis_restarts_during_an_alarm(servers, make_fleet, settings):
    fleet = make_fleet(servers, **TWO_ATTEMPTS, **settings, MILLRACE_KINDS="spin", MILLRACE_GRACE_SECONDS=3600)
    fleet.start_gateway()
    failing, good = submit_failing(fleet, 3), submit_good(fleet, 1)
    with alarm(fleet):
        worker = fleet.start_worker()
        assert_end(fleet, good, "completed", 1)
        worker.sigterm()
        worker.wait(30)
        assert worker.returncode == 0
        eventually(lambda: (queue_length(servers, "millrace.spin") >= 2) == (settings == NO_OUTBOX),
                   what="only messages with a successor in the outbox were acked")
        servers.redis.restart()
    fleet.start_worker()
    assert_end(fleet, failing, "failed", 2)


@pytest.mark.not_core
@pytest.mark.parametrize("settings", [{}, NO_OUTBOX], ids=["outbox", "full outbox"])
def test_tiles_and_dead_messages_hold_no_slot(servers, make_fleet, settings):
    fleet = make_fleet(servers, **settings, MILLRACE_INLINE_MAX=large_products.INLINE_MAX)
    fleet.start_gateway()
    a, b = large_products.integers(64, 64), large_products.integers(64, 64, seed=1)
    product = large_products.submit(fleet, large_products.npy(a), large_products.npy(b), tile_m=32, tile_n=32)
    publish(servers, "matrix")  # it has no id
    publish(servers, "matrix", b"no matrices", message_id="0" * 8 + "-0000-4000-8000-" + "0" * 12)
    good = fleet.submit_matrix([[2]], [[3]])
    with alarm(fleet):
        fleet.start_worker(MILLRACE_KINDS="matrix")
        assert_end(fleet, [good], "completed", 1)
        answer = eventually(lambda: (found := why(fleet, product))["reason"] == "tiles" and found)
        assert answer["broker"] == "blocked"
    large_products.completed(fleet, product)
    assert (large_products.result(fleet, product) == a @ b).all()
    eventually(lambda: len(fleet.events("message-dead")) == 2)
    assert len(dead(fleet)["dead"]) >= 2  # an unconfirmed copy arrives too


@pytest.mark.not_core
def test_a_worker_keeps_only_the_tags_of_messages_beyond_its_limit(servers, make_fleet):
    count, size = 8, 4 << 20
    fleet = make_fleet(servers)
    fleet.start_gateway()
    for _ in range(count):
        publish(servers, "spin", b"x" * size)
    eventually(lambda: queue_length(servers, "millrace.spin") == count)
    good = submit_good(fleet, 1)
    with alarm(fleet):
        fleet.start_worker(MILLRACE_KINDS="spin")
        assert_end(fleet, good, "completed", 1)
    eventually(lambda: len(fleet.events("message-dead")) == count, deadline=60)


@pytest.mark.not_core
def test_nothing_promises_a_start_while_the_broker_is_frozen(servers, make_fleet):
    fleet = make_fleet(servers, **{**HURRY, "MILLRACE_HEARTBEAT_SECONDS": 60})
    gateway = fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="spin")
    group = fleet.call("POST", "/groups").json()["id"]
    fleet.wait_end(fleet.submit("spin", seconds=0, group=group))
    fleet.wait_state(fleet.submit("spin", seconds=600, group=group), "in-progress")
    waiting = fleet.submit("spin", seconds=0, group=group)
    eventually(lambda: "broker" not in why(fleet, waiting))
    servers.rabbitmq.sigstop()
    try:
        answer = eventually(lambda: "broker" in (found := why(fleet, waiting)) and found, deadline=30)
        assert answer["broker"] == "silent" and "RabbitMQ does not answer" in answer["says"]
        assert "starts_in" not in answer and "should start" not in answer["says"]
        assert "RabbitMQ does not answer" in Client(gateway.url).run("status", group).stderr
    finally:
        servers.rabbitmq.sigcont()
    eventually(lambda: "broker" not in why(fleet, waiting), deadline=30)


@pytest.mark.not_core
@pytest.mark.parametrize("settings", [{}, NO_OUTBOX], ids=["outbox", "full outbox"])
def test_jobs_that_leave_their_bundles_hold_no_slot(servers, make_fleet, settings):
    """A product with too few numbers goes on in a message of its own, which reports the error."""
    fleet = make_fleet(servers, **settings)
    fleet.start_gateway()
    pairs = [[str(uuid.uuid4()) for _ in range(2)] for _ in range(20)]
    for bad, good in pairs:
        publish_products(servers, {bad: [2], good: [2, 3]})
    with alarm(fleet):
        fleet.start_worker(MILLRACE_KINDS="matrix")
        eventually(lambda: fleet.stats()["jobs"]["completed"] == len(pairs), deadline=60, what="all good jobs")
    for bad, good in pairs:
        assert [fleet.wait_end(job, 60)["state"] for job in (bad, good)] == ["failed", "completed"]
    fleet.assert_adds_up()
