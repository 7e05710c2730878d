# SPDX-License-Identifier: Apache-2.0
"""A worker of release 0.3.0 counts as fitting (docs/operate/mixed-workers.md)."""

import json

import pytest
import versions
from run_jobs import KEY, start_gateway, submit

from harness import BUILD, eventually


def test_a_job_waits_for_its_busy_worker(servers, make_fleet, tmp_path):
    fleet = start_gateway(servers, make_fleet, tmp_path)
    try:
        fleet.build = versions.programs(next(one for one in versions.versions() if one.name == "3"))
    except versions.NoHistory as error:
        pytest.skip(str(error))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    eventually(lambda: fleet.call("GET", "/workers").json()["workers"], 30)
    blocker = submit(fleet, "sleep", "3000").json()["id"]
    fleet.wait_state(blocker, "in-progress")
    fleet.build = BUILD
    (tmp_path / "odd").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    odd = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_ENVIRONMENTS_FILE=tmp_path / "odd",
                             MILLRACE_UNFIT_SECONDS=0)
    job = submit(fleet, "true").json()["id"]
    eventually(lambda: odd.events("job-passed-on", job_id=job), 60)
    fleet.call("DELETE", f"/jobs/{blocker}", headers=KEY)
    record = fleet.wait_end(job, 120)
    assert (record["state"], record["attempt"]) == ("completed", 1)
