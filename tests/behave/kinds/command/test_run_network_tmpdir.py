# SPDX-License-Identifier: Apache-2.0
"""A worker whose TMPDIR refuses the calls that network file systems lack."""

import pytest
import run_jobs

import data_jobs
from harness import eventually
from lacking import lacking


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("network"))


def test_files_are_cached_and_deep_folders_removed(fleet, tmp_path):
    worker = fleet.start_worker(within=lacking("rename_flags,fallocate"), MILLRACE_KINDS="run", TMPDIR=tmp_path)
    run_jobs.check_a_script_runs_on_a_file(fleet)
    data = data_jobs.upload(fleet, {"ref": b"x"})
    assert data_jobs.printed(fleet, ["sh", "-c", "mkdir -p /tmp/a/b/c && cat ref"], data) == "x"
    assert list(tmp_path.glob("millrace-data-*/[!.]*"))
    worker.stop()
    eventually(lambda: not list(tmp_path.glob("millrace-run-*")), what="the jobs' folders are removed")


def test_without_locks_a_job_waits_with_the_cause(fleet, tmp_path):
    worker = fleet.start_worker(within=lacking("flock"), MILLRACE_KINDS="run", TMPDIR=tmp_path)
    job = run_jobs.submit(fleet, "true").json()["id"]
    eventually(lambda: "TMPDIR needs a file system with flock" in str(fleet.job(job).get("blocked")))
    fleet.call("DELETE", f"/jobs/{job}", headers=run_jobs.KEY)
    worker.stop()
    assert not list(tmp_path.glob("millrace-run-*"))
