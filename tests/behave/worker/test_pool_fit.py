# SPDX-License-Identifier: Apache-2.0
"""Only the workers of a job's pool decide whether one fits it, and what GET /environments says."""

import json
import subprocess

import pool_fleet
import pytest
from pool_fleet import accepted, completed_in, key_line, start_worker
from queue_tools import queue_length
from run_jobs import KEY, PYTHON
from store_scripts import ask

from harness import BUILD, DELAYS, DUE_QUEUES, eventually, refused


@pytest.fixture
def fleet(servers, make_fleet, tmp_path):
    fleet = pool_fleet.create(servers, make_fleet, tmp_path)
    fleet.keys.write_text(key_line("ann", "one") + key_line("bob", "two", ":submit:pools=arm"))
    fleet.start_gateway(MILLRACE_POOLS=pool_fleet.POOLS)
    yield fleet
    assert not fleet.events("store-script-failed")


def test_a_fitting_worker_of_another_pool_does_not_count(fleet, tmp_path):
    other = tmp_path / "other.json"
    other.write_text(json.dumps({"other": {"interpreter": PYTHON}}))
    start_worker(fleet)
    start_worker(fleet, "arm", MILLRACE_ENVIRONMENTS_FILE=other)
    eventually(lambda: fleet.call("GET", "/environments").json()["environments"][0]["versions"], 30)
    job = accepted(fleet, "true", pool="arm")
    eventually(lambda: "no live worker of the pool arm fits" in str(fleet.job(job).get("blocked")), 30, every=0.2)
    start_worker(fleet, "arm")
    assert completed_in(fleet, job) == "arm"


def test_jobs_of_several_slots_wait_in_their_queue__also_beside_a_worker_that_is_too_small(fleet):
    start_worker(fleet, "large")
    running = accepted(fleet, "sleep", "600", memory="1G")
    fleet.wait_state(running, "in-progress")
    store = fleet.servers.store()
    eventually(lambda: store.exists("work:offers") and store.exists("workers"))
    small = start_worker(fleet, "large", MILLRACE_SLOTS=1)
    jobs = [accepted(fleet, "true", memory="2G") for _ in range(4)]

    def passes():
        assert not any(queue_length(fleet.servers, queue) for queue in DELAYS[:1] + DUE_QUEUES[:1])
        return sum(json.loads(store.hget(f"job:{job}", "unfit") or "{}").get("passes", 0) for job in jobs)

    eventually(lambda: passes() >= 8, 60, every=0.2)
    fleet.call("DELETE", f"/jobs/{running}", headers=KEY)
    assert {completed_in(fleet, job) for job in jobs} == {"large"}
    assert not small.events("job-completed")


def offer(fleet, name, python=None, machine="x86_64", **more):
    """Reports as a worker with this Python, or as one that leaves. Returns what it is said to lack."""
    entry = {"python": python, "versions": json.dumps({"python": python}), "platform": json.dumps({"machine": machine})}
    text = json.dumps({"kinds": {"run": True}, "machine": machine, "entries": {"environment python3": entry}, **more})
    return json.loads(ask(fleet.servers.store(), "offer", worker=name, offer=text if python else "").data)


def described(fleet, key="one", **query):
    answer = fleet.call("GET", "/environments", params=query, headers={"Authorization": f"Bearer {key}"}).json()
    return answer["pool"], answer["environments"][0]["versions"].get("python")


def test_environments__describes_the_pool_in_which_the_job_would_run(fleet):
    eventually(lambda: fleet.servers.store().exists("work:declared:run-arm"))
    for name in ("a", "b"):
        offer(fleet, name, "3.13", "aarch64", pool="arm")
    assert offer(fleet, "c", "3.11") == offer(fleet, "d", "3.13", "aarch64", pool="arm") == []
    for _ in ("with workers", "without"):
        assert described(fleet) == described(fleet, pool="default") == ("default", "3.11")
        assert described(fleet, pool="arm") == described(fleet, "two") == ("arm", "3.13")
        assert described(fleet, memory="1G") == ("large", None)
        for name in "abcd":
            offer(fleet, name)
    assert "aarch64" in subprocess.check_output([f"{BUILD}/millrace", "environments", "--pool", "arm"], text=True,
                                                env={"MILLRACE_URL": fleet.gateways[0].url})
    refused(fleet.call("GET", "/environments?pool=none"), 400, "bad-parameter", "large", "arm")
    refused(fleet.call("GET", "/environments?memory=much"), 400, "bad-parameter", "memory")
