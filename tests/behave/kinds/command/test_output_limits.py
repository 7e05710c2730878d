# SPDX-License-Identifier: Apache-2.0
"""Job output when a worker dies or reports no output, and when Redis or the disk runs out of space."""

import os

import pytest
from harness import eventually, refused
from output_jobs import is_archived, output, pieces, submit, write_commands


@pytest.fixture
def start(make_fleet, servers, tmp_path):
    """Starts a fleet with one gateway and one worker. Keyword arguments are the worker's settings."""
    def fleet(gateway=None, **env):
        started = make_fleet(servers, MILLRACE_COMMANDS_FILE=write_commands(tmp_path),
                             MILLRACE_BACKOFF_BASE_SECONDS=1)
        started.start_gateway(**(gateway or {}))
        started.start_worker(MILLRACE_KINDS="command", **env)
        return started
    return fleet


def test_output_of_a_killed_worker_is_kept(start):
    fleet = start()
    job = submit(fleet, "forever")
    eventually(lambda: output(fleet, job) == b"here\n")
    fleet.workers[0].kill9()
    fleet.start_worker(MILLRACE_KINDS="command")
    eventually(lambda: output(fleet, job) == b"here\n--- attempt 2 ---\nhere\n", 60)
    fleet.call("DELETE", f"/jobs/{job}")
    fleet.wait_end(job)
    eventually(lambda: is_archived(fleet, job))
    assert output(fleet, job) == b"here\n--- attempt 2 ---\nhere\n"


@pytest.mark.not_core
def test_reader_is_notified_when_the_worker_reports_no_output(start):
    """Workers of older releases report no output either."""
    fleet = start(MILLRACE_OUTPUT_MAX=0)
    job = submit(fleet, "forever")
    fleet.wait_state(job, "in-progress")
    eventually(lambda: b"--- the worker that runs the job shows no output" in output(fleet, job))
    assert not pieces(fleet, job)["live"]
    fleet.call("DELETE", f"/jobs/{job}")
    fleet.wait_end(job)
    assert output(fleet, job) == b""


@pytest.mark.not_core
def test_output_of_completed_jobs_is_evicted_first(start):
    fleet = start({"MILLRACE_OUTPUT_KEPT_MAX": 120})
    jobs = []
    for word in "bad" * 20, "good", "good":
        jobs.append(submit(fleet, "say", word))
        fleet.wait_end(jobs[-1])
        eventually(lambda: is_archived(fleet, jobs[-1]))
    assert output(fleet, jobs[0]) == b"bad" * 20 and output(fleet, jobs[2]) == b"good"
    eventually(lambda: fleet.call("GET", f"/jobs/{jobs[1]}/output").status_code == 410)  # the next sweep removes it
    refused(fleet.call("GET", f"/jobs/{jobs[1]}/output"), 410, "output-gone")
    assert int(fleet.servers.store().hget("said:bytes", "kept")) <= 120


@pytest.mark.not_core
def test_full_disk_delays_archiving_but_fails_no_job(start, small_disk):
    fleet = start({"MILLRACE_BLOB_DIR": small_disk}, MILLRACE_BLOB_DIR="")
    with open(os.path.join(small_disk, "ballast"), "wb", buffering=0) as ballast, pytest.raises(OSError):
        while True:
            ballast.write(bytes(4096))
    job = submit(fleet, "say", "good")
    assert fleet.wait_end(job)["state"] == "completed"
    eventually(lambda: fleet.events("output-not-kept"), 20)
    assert output(fleet, job) == b"good"
    os.unlink(os.path.join(small_disk, "ballast"))
    eventually(lambda: is_archived(fleet, job), 60)
    assert output(fleet, job) == b"good"


@pytest.mark.not_core
def test_output_beyond_the_redis_limit_is_dropped(start):
    fleet = start(MILLRACE_OUTPUT_LIVE_MAX=3)
    job = submit(fleet, "say", "good")
    assert fleet.wait_end(job)["state"] == "completed" and output(fleet, job) == b""
