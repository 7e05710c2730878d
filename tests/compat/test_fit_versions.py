# SPDX-License-Identifier: Apache-2.0
"""A worker of release 0.3.0 counts as fitting (docs/reference/mixed-workers.md)."""

import json

import pytest
from old_daemons import released
from run_jobs import KEY, start_gateway, submit

from harness import eventually


@pytest.fixture
def busy(servers, make_fleet, tmp_path):
    """A fleet whose only worker is of that release, and the job that has its slot."""
    fleet = start_gateway(servers, make_fleet, tmp_path)
    with released(fleet):
        fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    eventually(lambda: fleet.call("GET", "/workers").json()["workers"], 30)
    blocker = submit(fleet, "sleep", "3000").json()["id"]
    fleet.wait_state(blocker, "in-progress")
    return fleet, blocker


def test_readyz_counts_the_worker_beside_a_new_one_until_it_dies(busy):
    def lacking():
        return set(fleet.call("GET", "/readyz").json().get("no_worker_for", ()))

    fleet, _ = busy
    fleet.start_worker(MILLRACE_KINDS="hash", MILLRACE_SLOTS=1)
    eventually(lambda: len(fleet.call("GET", "/workers").json()["workers"]) == 2, 60)
    submit(fleet, "true")
    fleet.submit("spin", seconds=0, headers=KEY)
    eventually(lambda: lacking() == {"spin"}, 60)
    fleet.workers[0].kill9()
    eventually(lambda: lacking() == {"spin", "run"}, 60)


def test_a_job_waits_for_its_busy_worker(busy, tmp_path):
    fleet, blocker = busy
    (tmp_path / "odd").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    odd = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_ENVIRONMENTS_FILE=tmp_path / "odd",
                             MILLRACE_UNFIT_SECONDS=0)
    job = submit(fleet, "true").json()["id"]
    eventually(lambda: odd.events("job-passed-on", job_id=job), 60)
    fleet.call("DELETE", f"/jobs/{blocker}", headers=KEY)
    record = fleet.wait_end(job, 120)
    assert (record["state"], record["attempt"]) == ("completed", 1)
