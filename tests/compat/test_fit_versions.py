# SPDX-License-Identifier: Apache-2.0
"""Jobs are passed on to released workers. One of 0.3.0 counts as fitting (docs/reference/mixed-workers.md)."""

import contextlib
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


def test_release_5_continues_and_shows_a_rerun(servers, make_fleet, tmp_path):
    """The job tries three sound disks. Only the new worker lists a run that it passes on."""
    def make_released(*arguments, **settings):
        fleet = make_fleet(*arguments, **settings)
        stack.enter_context(released(fleet, 5))
        return fleet

    with contextlib.ExitStack() as stack:
        fleet = start_gateway(servers, make_released, tmp_path)
        workers = [fleet.start_worker(MILLRACE_KINDS="run") for _ in range(2)]
    workers.append(fleet.start_worker(MILLRACE_KINDS="run"))
    eventually(lambda: sum(bool(one.get("disks")) for one in fleet.call("GET", "/workers").json()["workers"]) == 3, 60)
    record = fleet.wait_end(submit(fleet, "sh", "-c", "echo Input/output error >&2; exit 1").json()["id"], 120)
    assert (record["state"], record["attempt"]) == ("failed", 1)
    assert [len(one.events("job-started")) for one in workers] == [1, 1, 1]
    assert [run["exit_code"] for run in record["attempts"] if f"-{workers[2].pid}-" in run["worker"]] == [1]
    assert not any(one.events("store-script-failed") for one in workers)
