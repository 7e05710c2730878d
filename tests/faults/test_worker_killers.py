# SPDX-License-Identifier: Apache-2.0
"""Jobs that take their worker down each time, and the jobs that are redelivered together with them."""

import pytest

from harness import eventually

LOSSES_MAX = 2
ENDLESS = {"spin": {"seconds": 3000}, "hash": {"iterations": 10**11}}


def is_running(fleet, worker, job):
    return worker.events("job-started", job_id=job) and fleet.job(job)["state"] == "in-progress"


def lose_together(fleet, jobs, **env):
    """Kills one worker after the other while it runs all these jobs, until their next loss would fail them."""
    for _ in range(LOSSES_MAX):
        worker = fleet.start_worker(**env)
        eventually(lambda: all(is_running(fleet, worker, job) for job in jobs), deadline=60)
        worker.kill9()


@pytest.mark.parametrize("culprit_count", [1, pytest.param(2, marks=pytest.mark.not_core)])
def test_only_the_jobs_that_take_their_worker_down_fail(servers, make_fleet, culprit_count):
    fleet = make_fleet(servers, MILLRACE_LOSSES_MAX=LOSSES_MAX, MILLRACE_LEASE_SECONDS=3)
    fleet.start_gateway()
    jobs = [fleet.submit("spin", **ENDLESS["spin"]) for _ in range(3)]
    culprits, neighbours = jobs[:culprit_count], jobs[culprit_count:]
    lose_together(fleet, jobs, MILLRACE_SLOTS=3)
    worker, left = fleet.start_worker(MILLRACE_SLOTS=3), set(jobs)
    while left:
        job, = eventually(lambda: [job for job in left if is_running(fleet, worker, job)], deadline=60)
        eventually(lambda: [each["busy"] for each in workers_of(fleet, worker)] == [3])
        left.remove(job)
        if job in neighbours:
            assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202  # stands for the end of a long job
        else:
            worker.kill9()
            worker = fleet.start_worker(MILLRACE_SLOTS=3)
    assert [fleet.wait_end(job)["error"]["code"] for job in culprits] == ["lost"] * culprit_count
    assert {(fleet.job(job)["state"], fleet.job(job)["losses"]) for job in neighbours} == {("cancelled", LOSSES_MAX)}


def workers_of(fleet, worker):
    return [each for each in fleet.call("GET", "/workers").json()["workers"] if f"-{worker.pid}-" in each["id"]]


@pytest.mark.not_core
@pytest.mark.parametrize("kind, slots", [("spin", 2), ("hash", 1)])
def test_no_new_job_joins_a_job_that_runs_alone(servers, make_fleet, kind, slots):
    """The hashes would share their slot."""
    env = {"MILLRACE_SLOTS": slots, "MILLRACE_PASS_JOBS": 4}
    fleet = make_fleet(servers, MILLRACE_LOSSES_MAX=LOSSES_MAX, MILLRACE_LEASE_SECONDS=3)
    fleet.start_gateway()
    alone = fleet.submit(kind, b"x" * (kind == "hash"), **ENDLESS[kind])
    lose_together(fleet, [alone], **env)
    worker = fleet.start_worker(**env)
    eventually(lambda: is_running(fleet, worker, alone), deadline=60)
    assert worker.events("job-runs-alone", job_id=alone)
    new = fleet.submit(kind, b"y" * (kind == "hash"), **ENDLESS[kind])
    for _ in range(3):
        lease = servers.store().hget(f"job:{alone}", "lease")
        eventually(lambda: servers.store().hget(f"job:{alone}", "lease") != lease)
    assert fleet.job(new)["state"] == "pending"
    fleet.call("DELETE", f"/jobs/{alone}")
    fleet.wait_state(new, "in-progress")
