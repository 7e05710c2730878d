# SPDX-License-Identifier: Apache-2.0
"""GET /workers lists the workers, the job in each slot, and which workers are draining."""
import hashlib
import time

import pytest

from harness import eventually, refused


def workers(fleet):
    answer = fleet.call("GET", "/workers")
    assert answer.status_code == 200 and answer.headers["Content-Type"] == "application/json", answer.text
    return answer.json()["workers"]


def test_workers__lists_the_job_in_each_slot(renewed_fleet):
    fleet = renewed_fleet
    assert workers(fleet) == []
    worker = fleet.start_worker(MILLRACE_SLOTS=3)
    jobs = [fleet.submit("spin", seconds=60) for _ in range(2)]

    one = eventually(lambda: [one for one in workers(fleet) if len(one["jobs"]) == 2])[0]
    assert one["pid"] == worker.pid and (one["slots"], one["busy"]) == (3, 2)
    assert one["draining"] is False and "spin" in one["kinds"]
    assert {job["id"] for job in one["jobs"]} == set(jobs)
    assert len({job["slot"] for job in one["jobs"]} & {0, 1, 2}) == 2
    for job in one["jobs"]:
        record = fleet.job(job["id"])
        assert job["kind"] == "spin" and job["since"] == record["started"], (job, record)
        assert fleet.call("DELETE", f"/jobs/{job['id']}").status_code == 202
    eventually(lambda: workers(fleet)[0]["jobs"] == [])


@pytest.mark.not_core
def test_worker__reports_its_version_and_what_it_and_its_jobs_use(renewed_fleet, tmp_path):
    fleet, keys = renewed_fleet, tmp_path / "keys"
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}\n")
    gateway = fleet.start_gateway(MILLRACE_API_KEY_FILE=keys)
    fleet.start_worker(MILLRACE_SLOTS=1)
    idle, = eventually(lambda: workers(fleet))
    assert idle["version"] == fleet.call("GET", "/healthz").json()["version"]
    assert idle["cpus"] >= 1 and 0 < idle["memory_used"] < idle["memory"]

    operands = {name: {"random": {"rows": 2500, "cols": 2500, "seed": 1}} for name in "AB"}

    def is_computing():
        if not fleet.stats()["jobs"]["pending"]:
            fleet.call("POST", "/matrix_multiplication", gateway, json=operands,
                       headers={"Authorization": "Bearer secret"})
        one, = workers(fleet)
        return (one["cpus_used"] > 0.05 and one["memory_used"] > idle["memory_used"] + 10e6
                and [job.get("sender") for job in one["jobs"]] == ["ann"])

    eventually(is_computing, deadline=60)
    fleet.call("DELETE", "/jobs?kind=matrix")
    eventually(lambda: workers(fleet)[0]["cpus_used"] < 0.05, deadline=60)


@pytest.mark.not_core
def test_stopping_worker__is_listed_as_draining_and_then_removed(renewed_fleet):
    fleet = renewed_fleet
    worker = fleet.start_worker(MILLRACE_GRACE_SECONDS=60)
    job = fleet.submit("spin", seconds=60)
    fleet.wait_state(job, "in-progress")
    eventually(lambda: worker.events("job-started"), what="the worker has the answer to its claim")
    worker.sigterm()
    one = eventually(lambda: [one for one in workers(fleet) if one["draining"]])[0]
    assert [running["id"] for running in one["jobs"]] == [job]
    fleet.call("DELETE", f"/jobs/{job}")
    eventually(lambda: workers(fleet) == [])
    assert not fleet.servers.store().keys("slots:*")


def test_worker_of_an_older_release__is_listed_without_jobs(renewed_fleet):
    """An older worker's report lacks the newer fields. An invalid report is left out."""
    fleet, store = renewed_fleet, renewed_fleet.servers.store()
    now = time.time() * 1000
    store.set("worker:old", '{"id":"old","slots":2,"busy":1,"kinds":["hash"]}', px=60000)
    store.set("worker:odd", "no report", px=60000)
    store.zadd("workers", {"old": now, "odd": now, "gone": now})
    assert workers(fleet) == [{"id": "old", "slots": 2, "busy": 1, "kinds": ["hash"]}]


def test_unknown_parameter__is_rejected(standing_fleet):
    refused(standing_fleet.call("GET", "/workers?limit=3"), 400, "bad-parameter", "limit")
