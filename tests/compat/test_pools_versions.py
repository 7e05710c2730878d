# SPDX-License-Identifier: Apache-2.0
"""Pools beside a gateway or a worker of release 0.3.0 (docs/reference/compatibility.md)."""

import pool_fleet
import pytest
from old_daemons import released
from pool_fleet import NEEDS_512M, POOLS, accepted, completed_in, indexed_in, start_worker
from queue_tools import purge, queue_length
from run_jobs import KEY

from harness import eventually


@pytest.fixture
def fleet(servers, make_fleet, tmp_path):
    fleet = pool_fleet.start(servers, make_fleet, tmp_path)
    with released(fleet):  # builds it before any job waits
        pass
    return fleet


def leave_only_an_old_gateway(fleet):
    fleet.gateways.pop().stop()
    with released(fleet):
        fleet.start_gateway()


def forward_through_an_old_gateway(fleet, *options):
    """Returns jobs whose only messages it has published to millrace.run. Their records lack the input."""
    with fleet.servers.amqp() as connection:  # keeps the due messages from the new gateway, however late it stops
        connection.channel().basic_consume("millrace.due", lambda *_: None, arguments={"x-priority": 1})
        jobs = [accepted(fleet, "cat", data=b"input", delay=3, **one) for one in options]
        leave_only_an_old_gateway(fleet)
    eventually(lambda: queue_length(fleet.servers, "millrace.run") >= len(jobs), 60)
    return jobs


def test_delays_dependencies_and_retries_keep_the_pool(fleet):
    failing = accepted(fleet, "sleep", "3000", pool="large", timeout=1, attempts=2)
    later = accepted(fleet, "true", pool="large", after=failing, after_any=1)
    delayed = forward_through_an_old_gateway(fleet, {"pool": "large"}, {"memory": "1G", "memory_max": "2G"})
    small, large = start_worker(fleet), start_worker(fleet, "large")
    assert [completed_in(fleet, job) for job in (*delayed, later)] == ["large"] * 3
    assert all(fleet.job(job)["attempt"] == 1 and fleet.result(job).text == "input" for job in delayed)
    assert fleet.call("POST", f"/jobs/{failing}/retry", headers=KEY).ok
    eventually(lambda: len(large.events("job-failed", job_id=failing)) == 2, 60)
    assert len(large.events("job-retrying", job_id=failing)) == 2
    assert len(small.events("job-rerouted", job_id=failing)) == 1
    assert not any(indexed_in(fleet, job) for job in (*delayed, later, failing))


def test_without_a_default_worker_a_new_gateway_sends_the_jobs_on(fleet):
    jobs = forward_through_an_old_gateway(fleet, {"pool": "large"}, {"memory": "1G"})
    start_worker(fleet, "large")
    fleet.start_gateway(MILLRACE_POOLS=POOLS)
    assert [completed_in(fleet, job) for job in jobs] == ["large"] * 2


def test_it_cancels_and_expires_jobs_of_a_pool_but_declares_none_lost(fleet):
    waiting, cancelled = (accepted(fleet, "cat", data=b"input", pool="large") for _ in range(2))
    lost = accepted(fleet, "cat", data=b"input")
    late = accepted(fleet, "true", pool="large", deadline=8)
    leave_only_an_old_gateway(fleet)
    purge(fleet.servers, "run")
    assert fleet.call("DELETE", f"/jobs/{cancelled}", headers=KEY).ok
    assert fleet.wait_end(late)["error"]["code"] == "expired"
    assert fleet.wait_end(lost, 180)["error"]["code"] == "message-lost", "its search has run"
    start_worker(fleet, "large")
    assert completed_in(fleet, waiting) == "large"
    eventually(lambda: not indexed_in(fleet, cancelled) + indexed_in(fleet, late))
    assert fleet.job(cancelled)["state"] == "cancelled"


def test_a_job_grows_through_it_and_moves_once_a_new_gateway_runs(fleet):
    grown = accepted(fleet, *NEEDS_512M, memory="128M", memory_max="1G")
    leave_only_an_old_gateway(fleet)
    unplaced = accepted(fleet, "true", memory="1G")
    small, _ = start_worker(fleet), start_worker(fleet, "large")
    eventually(lambda: small.events("job-too-large-here", job_id=grown), 60)
    fleet.start_gateway(MILLRACE_POOLS=POOLS)
    assert [completed_in(fleet, job) for job in (grown, unplaced)] == ["large"] * 2
    assert fleet.job(grown)["errors"] == 0


def test_its_worker_serves_default_and_never_runs_a_job_that_names_another_pool(fleet):
    plain, named, large = forward_through_an_old_gateway(fleet, {"pool": "default", "memory_max": "256M"},
                                                         {"pool": "large"}, {"memory": "1G"})
    with released(fleet):
        start_worker(fleet)
    assert completed_in(fleet, plain) == "default"
    assert "job.pool" in fleet.wait_end(named)["error"]["detail"]
    fleet.gateways.pop().stop()
    fleet.start_gateway(MILLRACE_POOLS=POOLS)
    for pool in "default", "large":
        start_worker(fleet, pool)
    assert fleet.call("POST", f"/jobs/{named}/retry", headers=KEY).ok
    assert [completed_in(fleet, job, 120) for job in (named, large)] == ["large"] * 2
