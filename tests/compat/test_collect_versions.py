# SPDX-License-Identifier: Apache-2.0
"""A worker of 0.3.0 never completes a job with collect=1, and its gateway reads the records of newer workers."""

import pytest
import versions
from run_jobs import failed, run, start_gateway

from harness import BUILD


def test_collecting_beside_release_0_3_0(servers, make_fleet, tmp_path):
    try:
        old = versions.programs(versions.numbered(3))
    except versions.NoHistory as error:
        pytest.skip(str(error))
    fleet = start_gateway(servers, make_fleet, tmp_path)
    fleet.build = old
    worker = fleet.start_worker(MILLRACE_KINDS="run")
    failed(fleet, "bad-parameter", "collect", arguments=["touch", "x"], collect=1)
    assert run(fleet, "touch", "x")["state"] == "completed"
    worker.stop()

    fleet.build = BUILD
    fleet.start_worker(MILLRACE_KINDS="run")
    # For a shorter attempt, only the old gateway shows the peak that the record has for a group's sake.
    record = run(fleet, "sh", "-c", "touch x ../y; echo oh >&2; sleep 1.1", collect=1)
    result = fleet.result(record["id"]).content
    del record["lost"], record["stderr"]
    fleet.gateways.pop().stop()
    fleet.build = old
    fleet.start_gateway()
    assert fleet.job(record["id"]) == record and fleet.result(record["id"]).content == result
