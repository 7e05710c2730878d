# SPDX-License-Identifier: Apache-2.0
"""Programs and servers fail while jobs of several senders wait in lanes. No job is lost, and none completes twice."""

import collections

import pytest

from harness import eventually
from senders import completed, start_lane_worker, submit, submit_many, wait_for_lanes, with_senders

SHORT_TIMEOUTS = {"MILLRACE_CONFIRM_DEADLINE_MS": 1000, "MILLRACE_HEARTBEAT_SECONDS": 2, "MILLRACE_LEASE_SECONDS": 3}


def test_the_first_job_of_a_new_lane_survives_an_immediate_broker_crash(private_servers, make_fleet):
    """RabbitMQ 3.10 confirms a message before its new queue is on disk, so a crash would lose both."""
    fleet, broker = make_fleet(private_servers), private_servers.rabbitmq
    fleet.start_gateway()
    start_lane_worker(fleet)
    fleet.call("POST", "/kinds/spin/pause")
    job = submit(fleet, None, "spin", seconds=0, priority="low")
    broker.process.kill()  # kill9() would wait until that is safe
    assert private_servers.store().hget("lanes:spin", "priority:1") == "low"
    broker.start()
    broker.wait_ready()
    fleet.call("POST", "/kinds/spin/resume")
    completed(fleet, [job])


def kill_worker(fleet):
    fleet.workers[0].kill9()
    start_lane_worker(fleet, 2)


def stop_worker(fleet):
    start_lane_worker(fleet, 2)
    fleet.workers[0].stop()


def kill_gateway(fleet):
    fleet.gateways[1].kill9()


def kill_broker(fleet):
    fleet.servers.rabbitmq.restart()


def freeze_broker(fleet):
    fleet.servers.rabbitmq.sigstop()
    eventually(lambda: fleet.call("GET", "/readyz").json()["accepts_by"] == "outbox", deadline=20)
    held = [submit(fleet, sender, "spin", seconds=0, priority="high") for sender in ("bob", "dave")]
    fleet.servers.rabbitmq.sigcont()
    return held


def kill_redis(fleet):
    fleet.servers.redis.restart()


def load(fleet):
    """Queues single and bundled jobs. ann is an admin, carl has a weight, and dave has a slot limit."""
    start_lane_worker(fleet, 2)
    wait_for_lanes(fleet)
    fleet.call("POST", "/kinds/spin/pause")
    each = (("ann", "normal"), ("ann", "low"), ("carl", "high"), ("dave", "normal"))
    jobs = [job for kind, params in (("spin", {"seconds": 0.1}), ("hash", {"iterations": 3000}))
            for sender, priority in each
            for job in submit_many(fleet, sender, 8, kind, priority=priority, **params)]
    assert fleet.servers.store().hexists("lanes:spin", "owner:3")
    return jobs


@pytest.mark.parametrize("fault", [kill_worker, stop_worker, kill_gateway, kill_broker, freeze_broker, kill_redis])
def test_each_job_of_each_sender_completes_once(servers, make_fleet, tmp_path, fault):
    fleet = with_senders(make_fleet(servers, **SHORT_TIMEOUTS), tmp_path)
    jobs = load(fleet)
    fleet.call("POST", "/kinds/spin/resume")
    eventually(lambda: fleet.events("job-completed", kind="spin"))
    jobs += fault(fleet) or []
    completed(fleet, jobs)
    counts = fleet.assert_adds_up()
    assert counts["accepted"] == counts["completed"] == len(jobs)
    assert max(collections.Counter(line["job_id"] for line in fleet.events("job-completed")).values()) == 1


def test_jobs_keep_sender_and_priority_when_redis_loses_the_lane_assignments(servers, make_fleet, tmp_path):
    fleet = with_senders(make_fleet(servers, **SHORT_TIMEOUTS), tmp_path)
    waiting = [job for job in load(fleet) if fleet.job(job)["kind"] == "spin"]
    servers.store().flushall()
    eventually(lambda: fleet.call("POST", "/kinds/spin/resume").ok)
    records = [fleet.wait_state(job, "completed") for job in waiting]
    assert collections.Counter((record["sender"], record["priority"]) for record in records)["carl", "high"] == 8
    eventually(lambda: servers.store().hget("slot-limits", "dave") == "2", what="the limit is stored again")
