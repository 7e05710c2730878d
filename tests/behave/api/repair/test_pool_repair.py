# SPDX-License-Identifier: Apache-2.0
"""The audit, dead and lost messages and other repairs in a fleet with pools; the removal of a pool."""

import time

import pool_fleet
import pytest
from lost_jobs import pass_time
from pool_fleet import POOLS, accepted, completed_in, indexed_in, start_worker
from queue_tools import audit, dead, purge, queue_length
from run_jobs import KEY

from harness import eventually

WAITING, MINUTE = 2e13, 60_000


@pytest.fixture
def fleet(servers, make_fleet, tmp_path):
    fleet = pool_fleet.start(servers, make_fleet, tmp_path)
    yield fleet
    assert not fleet.events("store-script-failed")


def long_ago():
    return int(time.time() * 1000) - 2 * MINUTE


def cancel(fleet, job):
    assert fleet.call("DELETE", f"/jobs/{job}", headers=KEY).ok


def restart_gateway(fleet, **settings):
    fleet.gateways.pop().stop()
    fleet.start_gateway(**settings)


def move_to_default(servers, queue):
    """Moves the first message to millrace.run, where a foreign producer publishes."""
    with servers.amqp() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        method, properties, body = channel.basic_get(queue)
        channel.basic_publish("", "millrace.run", body, properties)
        channel.basic_ack(method.delivery_tag)


@pytest.mark.not_core
def test_audit__counts_the_messages_of_each_pool(fleet):
    start_worker(fleet, "large")
    fleet.wait_state(accepted(fleet, "sleep", "600", pool="large"), "in-progress")
    accepted(fleet, "true", pool="large", cores=2)  # the worker holds its message, and waits for the other slot
    accepted(fleet, "true", pool="arm", delay=600)
    accepted(fleet, "true")
    _, waiting = (accepted(fleet, "true", pool="arm") for _ in range(2))
    found = audit(fleet)
    assert found["ok"], found
    assert (found["kinds"]["run"]["live"], found["kinds"]["run"]["leases"]) == (6, 1)
    purge(fleet.servers, "run-arm")
    lost = audit(fleet)["exceptions"]
    assert [(one["kind"], one["pool"], one["suspected"]) for one in lost] == [("run", "arm", True)] * 2
    fleet.servers.store().expire(f"job:{waiting}", 600)
    first = audit(fleet)["exceptions"][0]
    assert (first["id"], first["pool"]) == (waiting, "arm")
    assert "its record expires" in first["why"]


@pytest.mark.not_core
def test_a_dead_message_returns_to_its_pool__also_to_a_removed_one(fleet):
    jobs = [accepted(fleet, "true", pool="arm"), accepted(fleet, "true", memory="1G")]
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        for queue in ("millrace.run-arm", "millrace.run-large"):
            channel.basic_reject(channel.basic_get(queue)[0].delivery_tag, requeue=False)
    restart_gateway(fleet, MILLRACE_POOLS=POOLS.removesuffix(",arm"))
    eventually(lambda: dead(fleet)["count"] == 2, 30, every=0.5)
    assert {(one["kind"], one["reason"]) for one in dead(fleet)["dead"]} == {("run", "a consumer rejected it")}
    for job, pool in zip(jobs, ("arm", "large")):
        assert fleet.call("POST", f"/dead/{job}/replay").status_code == 202
        start_worker(fleet, pool)
        assert completed_in(fleet, job) == pool


@pytest.mark.not_core
def test_lost__a_job_without_a_copy_fails_only_if_no_pool_can_have_its_message(fleet):
    store = fleet.servers.store()
    moved, lost = (accepted(fleet, "cat", data=b"input", pool="arm") for _ in range(2))
    store.delete(*store.keys("work:spares*"))
    kept = accepted(fleet, "true", pool="arm")
    accepted(fleet, "true")  # or the gateway would take the moved message out of millrace.run
    move_to_default(fleet.servers, "millrace.run-arm")
    purge(fleet.servers, "run-arm")
    store.zadd("ix:run-arm", dict.fromkeys((moved, lost, kept), long_ago()))
    start_worker(fleet, "arm")
    assert completed_in(fleet, kept, 120) == "arm"
    assert [fleet.job(job)["state"] for job in (moved, lost)] == ["pending"] * 2
    assert not store.hexists("work:lost:run-arm", "idle")
    start_worker(fleet)
    assert completed_in(fleet, moved) == "arm"
    eventually(lambda: pass_time(store, 10 * MINUTE, "run-arm") or fleet.job(lost)["state"] != "pending", 60, every=1)
    assert fleet.wait_end(lost, 120)["error"]["code"] == "message-lost"
    assert audit(fleet)["ok"]


@pytest.mark.not_core
def test_a_message_whose_record_redis_lost_is_no_stray__and_asks_for_a_worker(fleet):
    job = accepted(fleet, "true", pool="large", priority="low")
    fleet.servers.store().flushall()
    eventually(lambda: indexed_in(fleet, job) == ["large"], 60, every=0.5)
    start_worker(fleet, "large")
    assert completed_in(fleet, job) == "large"


@pytest.mark.not_core
def test_a_backlog_without_workers_keeps_lane_0__before_other_lanes_exist(fleet):
    store = fleet.servers.store()
    for _ in range(3):
        accepted(fleet, "true", pool="large")
    pool_fleet.limit_key(fleet, None, name="bob")
    eventually(lambda: int(store.hget("lanes:run-large", "until:0")) < time.time() * 1000, 30)
    accepted(fleet, "true", pool="large")
    assert store.hmget("lanes:run-large", "owner:0", "owner:1") == ["ann", "bob"]


@pytest.mark.not_core
def test_a_deleted_queue_is_declared_again_and_its_running_job_keeps_a_message(fleet):
    worker = start_worker(fleet, "arm", MILLRACE_SLOTS=1)
    running = accepted(fleet, "sleep", "600", pool="arm")
    fleet.wait_state(running, "in-progress")
    with fleet.servers.amqp() as connection:
        connection.channel().queue_delete("millrace.run-arm")
    eventually(lambda: worker.events("message-rescued", job_id=running), 30)
    later = accepted(fleet, "true", pool="arm")
    cancel(fleet, running)
    assert completed_in(fleet, later, 120) == "arm"
    assert queue_length(fleet.servers, "millrace.run") == 0


@pytest.mark.not_core
def test_deadlines_and_dependencies_in_a_pool_without_workers(fleet):
    fleet.servers.age_epoch()
    expiring = accepted(fleet, "true", pool="arm", deadline=1)
    following = accepted(fleet, "true", pool="large", after=expiring, after_any=1)
    assert fleet.wait_end(expiring)["error"]["code"] == "expired"
    eventually(lambda: queue_length(fleet.servers, "millrace.run-large"), 30, every=0.2)
    assert [indexed_in(fleet, job) for job in (expiring, following)] == [[], ["large"]]


@pytest.mark.not_core
def test_an_overdue_retry_is_published_to_its_pool(fleet):
    store = fleet.servers.store()
    job = accepted(fleet, "true", pool="arm")
    purge(fleet.servers, "run-arm")
    store.set(f"in:{job}", store.hget(f"job:{job}", "message"))
    store.hset(f"job:{job}", mapping={"state": "retrying", "next": long_ago(), "input": 1})
    store.zadd("ix:run-arm", {job: WAITING + long_ago()})
    start_worker(fleet, "arm")
    assert completed_in(fleet, job) == "arm"


@pytest.mark.not_core(but=["worker"])
@pytest.mark.parametrize("remedy", ["worker", "setting"])
def test_a_removed_pool_keeps_its_jobs_and_is_reported(fleet, remedy):
    store, worker = fleet.servers.store(), start_worker(fleet, "large", MILLRACE_SLOTS=1)
    running = accepted(fleet, "sleep", "600", pool="large")
    fleet.wait_state(running, "in-progress")
    eventually(lambda: store.exists("lane-readers:run-large"))
    jobs = [accepted(fleet, "cat", data=b"input", **options) for options in (
        {"memory": "1G"}, {"pool": "large", "priority": "low"}, {"pool": "large", "after": running, "after_any": 1},
        {"memory": "1G", "delay": 3}, {"pool": "large", "delay": 3})]
    restart_gateway(fleet)
    worker.kill9()
    cancel(fleet, running)
    assert queue_length(fleet.servers, "millrace.run-large.lane.1")
    [exception] = audit(fleet)["exceptions"]
    assert exception["pool"] == "large"
    assert "5 live jobs" in exception["why"]
    assert "MILLRACE_POOLS again" in eventually(lambda: fleet.events("pool-undeclared", pool="large"))[0]["remedy"]
    eventually(lambda: int(store.hget("lanes:run-large", "until:1")) < time.time() * 1000, 30, what="an unused lane")
    if remedy == "setting":
        restart_gateway(fleet, MILLRACE_POOLS=POOLS)
    start_worker(fleet, "large")
    assert {completed_in(fleet, job) for job in jobs} == {"large"}
    assert audit(fleet)["ok"]


@pytest.mark.not_core
def test_a_worker_of_an_undeclared_pool_is_reported(fleet):
    start_worker(fleet, "large")
    start_worker(fleet, MILLRACE_POOL="lagre")
    [line] = eventually(lambda: fleet.events("pool-undeclared"), 30, every=0.2)
    assert (line["pool"], line["jobs"], line["workers"]) == ("lagre", 0, 1)
    assert "correct MILLRACE_POOL " in line["remedy"]
    eventually(lambda: {one["pool"]: one["lacks"] for one in fleet.call("GET", "/workers").json()["workers"]} == {
        "large": [], "lagre": ["a gateway that has its pool lagre in MILLRACE_POOLS"]}, 30, every=0.2)
    assert audit(fleet)["ok"]
