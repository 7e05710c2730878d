# SPDX-License-Identifier: Apache-2.0
"""Beside a gateway or worker of release 0.4.0, `drain --wait` does not take a paused worker for one that has exited."""

import socket

import pytest
import versions

from cli import Client
from crashes import DRAINED
from harness import BUILD, eventually
from silent_workers import drain_while_it_falls_silent

HOST = socket.gethostname()


@pytest.mark.parametrize("old", ["gateway", "worker"])
def test_drain_tells_a_paused_worker_from_one_that_has_exited(fleet, old):
    try:
        builds = {old: versions.programs(versions.numbered(4))}
    except versions.NoHistory as error:
        pytest.skip(str(error))
    fleet.build = builds.get("gateway", BUILD)
    client = Client(fleet.start_gateway().url)
    fleet.build = builds.get("worker", BUILD)
    worker = fleet.start_worker(MILLRACE_KINDS="spin")
    job = fleet.submit("spin", seconds=600)
    fleet.wait_state(job, "in-progress")
    status, out, err = drain_while_it_falls_silent(fleet, worker, client, HOST, "--wait")
    assert (status, out) == (1, "") and "no longer reports" in err
    fleet.call("DELETE", f"/jobs/{job}")
    assert worker.wait(60) == DRAINED

    fleet.start_worker(MILLRACE_KINDS="spin")
    eventually(lambda: fleet.stats()["workers"])
    ended = client.run("drain", HOST, "--wait")
    assert ended.stdout == f"{HOST}: 1 worker exited\n"
    assert ("cannot confirm" in ended.stderr) == (old == "gateway")
