# SPDX-License-Identifier: Apache-2.0
"""A job keeps its pool when Redis loses data, and when gateways have other lists (docs/internals/delivery.md#pools)."""

import pool_fleet
import pytest
from pool_fleet import NEEDS_512M, accepted, completed_in, indexed_in, start_worker
from queue_tools import queue_length
from run_jobs import KEY, submit

from harness import eventually, refused


@pytest.fixture
def fleet(servers, make_fleet, tmp_path):
    return pool_fleet.start(servers, make_fleet, tmp_path)


def test_a_lost_record_gets_its_pool_back(fleet):
    jobs = [accepted(fleet, "sleep", "3000", memory="1G", **more) for more in ({}, {"delay": 3})]
    fleet.gateways.pop().stop()  # or it would replay its calls
    fleet.servers.store().flushall()
    fleet.start_gateway(MILLRACE_POOLS=pool_fleet.POOLS)
    start_worker(fleet, "large")
    for job in jobs:
        fleet.wait_state(job, "in-progress")
        assert indexed_in(fleet, job) == ["large"]
        fleet.call("DELETE", f"/jobs/{job}", headers=KEY)


@pytest.mark.parametrize("is_autoscaled", [False, True])
def test_a_lost_growth_is_restored_from_the_message(fleet, is_autoscaled):
    start_worker(fleet)
    job, store = accepted(fleet, *NEEDS_512M, memory="256M", memory_max="1G"), fleet.servers.store()
    eventually(lambda: queue_length(fleet.servers, "millrace.run-large"), 60)
    undo = store.pipeline().hset(f"job:{job}", "memory", 256 << 20).hdel(f"job:{job}", "placed")
    undo.rename("ix:run-large", "ix:run").execute()
    if is_autoscaled:  # /scaling reads the index, so no worker starts before a gateway has corrected it
        eventually(lambda: indexed_in(fleet, job) == ["large"], 60)
    start_worker(fleet, "large")
    assert completed_in(fleet, job) == "large"
    assert not fleet.events("job-rerouted") and not indexed_in(fleet, job)


@pytest.mark.parametrize("pools", ["", "default:2x128M", "gpu"])
def test_a_gateway_that_lacks_a_jobs_pool_leaves_the_job_there(fleet, pools):
    gate = accepted(fleet, "true")
    jobs = [accepted(fleet, "true", **more) for more in
            ({"memory": "1G", "after": gate}, {"pool": "large", "after": gate}, {"memory": "1G", "delay": 3})]
    fleet.gateways.pop().stop()
    fleet.start_gateway(MILLRACE_POOLS=pools)
    refused(submit(fleet, "true", pool="large"), 400, "bad-parameter", "no pool large")
    for pool in "default", "large":
        start_worker(fleet, pool)
    assert [completed_in(fleet, job) for job in jobs] == ["large"] * 3
    assert completed_in(fleet, accepted(fleet, "true", pool="default")) == "default"
    assert not fleet.events("job-rerouted", "job-too-large-here")
