# SPDX-License-Identifier: Apache-2.0
"""Fair shares, priorities, slot limits and pauses in pools."""

import pool_fleet
import pytest
from pool_fleet import NEEDS_512M, completed_in, key_line
from queue_tools import queue_length
from senders import as_sender, completed

from harness import eventually, refused


@pytest.fixture(scope="module")
def gateways(standing_servers, make_standing_fleet, tmp_path_factory):
    """As in senders.py, the second gateway requires keys."""
    fleet = pool_fleet.create(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("pool-lanes"),
                              MILLRACE_PROGRAM_KEY_FILE="")
    fleet.keys.write_text(key_line("eve", "eve", ":submit:pools=default,large"))
    fleet.start_gateway(MILLRACE_POOLS=pool_fleet.POOLS, MILLRACE_PROGRAM_KEY_FILE=fleet.keys)
    fleet.keys = fleet.keys.with_name("api-keys")
    fleet.keys.write_text(key_line("ann", "ann") + key_line("bob", "bob") + key_line("dave", "dave", ":submit:slots=1")
                          + key_line("eve", "eve", ":submit:slots=1:pools=default,large"))
    fleet.start_gateway(wait=False, MILLRACE_POOLS=pool_fleet.POOLS, MILLRACE_API_KEY_FILE=fleet.keys)
    eventually(lambda: fleet.servers.store().hget("lanes:run-large", "stands"), 120, every=0.5, what="declared lanes")
    return fleet


@pytest.fixture
def fleet(gateways):
    yield gateways
    while gateways.workers:
        gateways.workers.pop().stop()


def start_worker(fleet, pool, **settings):
    worker, store = pool_fleet.start_worker(fleet, pool, MILLRACE_SLOTS=1, **settings), fleet.servers.store()
    eventually(lambda: any(f"-{worker.pid}-" in name for name in store.zrange(f"lane-readers:run-{pool}", 0, -1)))
    return worker


def sleep(fleet, sender, seconds, pool="large", **params):
    answer = fleet.call("POST", "/jobs/run", params={"arg": ["sleep", seconds], "pool": pool, **params},
                        **as_sender(fleet, sender))
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]


def lengths(fleet, pool):
    """Returns the sorted lengths of the pool's lanes that have messages."""
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        found = [channel.queue_declare(f"millrace.run-{pool}{lane}", passive=True).method.message_count
                 for lane in ["", *(f".lane.{number}" for number in range(1, 9))]]
    return sorted(filter(None, found))


def cancel(fleet, *jobs):
    for job in jobs:
        fleet.call("DELETE", f"/jobs/{job}", **as_sender(fleet, "ann"))


@pytest.mark.parametrize(("sender", "priority"), [("bob", "normal"), ("ann", "high")])
def test_another_sender_or_a_higher_priority_does_not_wait_for_the_backlog(fleet, sender, priority):
    start_worker(fleet, "large")
    backlog = [sleep(fleet, "ann", 1) for _ in range(20)]
    assert completed_in(fleet, sleep(fleet, sender, 0, priority=priority)) == "large"
    assert fleet.job(backlog[-1])["state"] == "pending"
    cancel(fleet, *backlog)
    eventually(lambda: not lengths(fleet, "large"), 60, every=0.5)


def test_a_slot_limit_counts_across_pools(fleet):
    for pool in ("large", "arm"):
        start_worker(fleet, pool)
    jobs = completed(fleet, [sleep(fleet, "dave", 0.5, pool) for pool in ("large", "arm") * 2])
    jobs.sort(key=lambda job: job["started"])
    assert all(one["finished"] <= following["started"] for one, following in zip(jobs, jobs[1:]))


def test_the_pools_and_slots_of_a_key_hold_while_its_jobs_grow(fleet):
    for pool in ("default", "large"):
        pool_fleet.start_worker(fleet, pool)
    params = {"arg": ["sh", "-c", NEEDS_512M[2] + "; sleep 2"], "memory": "128M", "memory_max": "1G"}
    *answers, other = (fleet.call("POST", "/jobs/run", params=params | more, **as_sender(fleet, "eve"))
                       for more in ({}, {}, {"pool": "arm"}))
    refused(other, 403, "not-allowed", "pools=default,large")
    jobs = [answer.json()["id"] for answer in answers]
    assert [completed_in(fleet, job) for job in jobs] == ["large"] * 2, "at 256M, each needs more slots than the limit"
    first, second = sorted(map(fleet.job, jobs), key=lambda job: job["started"])
    assert first["finished"] <= second["started"]


@pytest.mark.parametrize(("sender", "priority"), [("bob", "normal"), ("ann", "high")])
def test_lanes_are_used_while_the_pool_has_no_worker(fleet, sender, priority):
    store = fleet.servers.store()
    eventually(lambda: not store.exists("lane-readers:run-large"), 30)
    store.hset("lanes:run-large", "slots", 100)  # as many workers would have left it
    backlog = [sleep(fleet, "ann", 1) for _ in range(30)]
    job = sleep(fleet, sender, 0, priority=priority)
    stray = sleep(fleet, "ann", 0, "arm")
    cancel(fleet, stray)
    eventually(lambda: not lengths(fleet, "arm"), 60, every=0.5, what="gateways that have looked for messages to move")
    assert lengths(fleet, "large") == [1, 30]
    start_worker(fleet, "large")
    assert completed_in(fleet, job) == "large"
    assert fleet.job(backlog[-1])["state"] == "pending"
    cancel(fleet, *backlog)
    eventually(lambda: not lengths(fleet, "large"), 60, every=0.5)


def test_a_job_in_a_lane_asks_for_a_worker__and_leaves_no_message_when_it_is_cancelled(fleet):
    jobs = [sleep(fleet, "bob", 0, priority="low") for _ in range(3)]
    assert queue_length(fleet.servers, "millrace.run-large") == 0
    eventually(lambda: fleet.call("GET", "/scaling").json()["pools"]["large"]["slots"], 30, every=0.2)
    cancel(fleet, jobs[0])
    fleet.servers.store().delete(f"job:{jobs[0]}")  # as after the retention
    cancel(fleet, *jobs[1:])
    eventually(lambda: not lengths(fleet, "large"), 60, every=0.5)


def test_a_pause_of_run_holds_in_a_pool__whose_worker_still_runs_built_in_kinds(fleet):
    start_worker(fleet, "large", MILLRACE_KINDS="run,hash")
    assert fleet.call("POST", "/kinds/run/pause").ok
    job = sleep(fleet, "ann", 0)
    eventually(lambda: [one["queues"]["run-large"]["consumers"] for one in fleet.stats()["workers"]] == [0], 30)
    completed(fleet, [fleet.submit_hash(b"x")])
    assert fleet.job(job)["state"] == "pending"
    assert fleet.call("POST", "/kinds/run/resume").ok
    assert completed_in(fleet, job) == "large"
