# SPDX-License-Identifier: Apache-2.0
"""What the client and the page say about a failing host, a job that outlasts its workers, and a sweep that waits."""

import json
import os
import uuid

import pytest
import run_jobs
from browser import CHROMIUM, Browser
from cli import JOB, Client
from harness import eventually

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="a host name of its own needs root")
GATHER = "Failures gather on the host lab-3: 12 of 12 jobs failed there"
HANDED_BACK = "It was handed back 3 times without a checkpoint"


@pytest.fixture(scope="module")
def standing(standing_servers, make_standing_fleet, tmp_path_factory):
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("diagnosis"))


@pytest.fixture
def fleet(standing):
    yield standing
    assert standing.call("DELETE", "/jobs?kind=run", headers=run_jobs.KEY).ok
    for worker in standing.workers:
        worker.stop_without_grace()


@pytest.fixture
def client(fleet):
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="one")


def start_worker(fleet, host=None, slots=1):
    """Its jobs find the name of the host in WHERE."""
    path = fleet.folder / f"{host}.json"
    path.write_text(json.dumps({"sh": {"interpreter": "/bin/sh", "folders": [str(fleet.folder / "shown")],
                                       "environment": {"WHERE": str(host)}}}))
    within = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host] if host else []
    return fleet.start_worker(within=within, MILLRACE_KINDS="run", MILLRACE_SLOTS=slots, MILLRACE_GRACE_SECONDS=0,
                              MILLRACE_ENVIRONMENTS_FILE=path)


def jobs_in(fleet, group, state):
    return fleet.call("GET", f"/jobs?group={group}&state={state}", headers=run_jobs.KEY).json().get("jobs", [])


def failing_hosts(fleet, **query):
    return fleet.call("GET", "/jobs/failing-hosts", params=query, headers=run_jobs.KEY).json()


def sweep_on_two_hosts(fleet, client, name, failure):
    """Three runs succeed on lab, and twelve run `failure` on lab-3. Returns the sweep's standard error."""
    gate = fleet.folder / "shown" / name
    script = f"if [ $WHERE = lab-3 ]; then {failure}; else until [ -e {gate} ]; do sleep 0.1; done; fi"
    start_worker(fleet, "lab", slots=3)
    sweep = client.start("sweep", "--name", name, "--env", "sh", "--", "sh", "-c", script, ":::", *"abcdefghijklmno")
    eventually(lambda: len(jobs_in(fleet, name, "in-progress")) == 3, deadline=60)
    start_worker(fleet, "lab-3")
    eventually(lambda: len(jobs_in(fleet, name, "failed") + jobs_in(fleet, name, "completed")) == 12, deadline=60)
    assert failing_hosts(fleet, group=name)["hosts"] == [], "the program has not succeeded anywhere yet"
    gate.touch()
    _, errors = sweep.communicate(timeout=120)
    assert sweep.returncode == JOB
    return errors


@needs_root
def test_a_failing_host_is_named_until_its_jobs_are_retried(fleet, client):
    assert GATHER in sweep_on_two_hosts(fleet, client, "odd", "exit 1")
    counts, host = client.out("status", "odd").splitlines()
    assert counts.startswith("3 of 15 done. 12 failed")
    assert host.startswith(GATHER) and "`millrace drain lab-3`" in host and "`millrace retry`" in host
    assert f"note       {GATHER}" in client.out("status", jobs_in(fleet, "odd", "failed")[0]["id"])
    fleet.workers[-1].stop()
    client.run("retry", "odd")
    client.run("wait", "odd")
    assert failing_hosts(fleet, group="odd") == {"hosts": [], "complete": True}


@pytest.mark.not_core
@needs_root
@pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
def test_the_page_names_a_host_on_which_calls_raise(fleet, client, tmp_path):
    says = f"{GATHER} or had exceptions (60 calls)"
    assert says in sweep_on_two_hosts(fleet, client, "calls", "echo raised 5 ImportError >&3")
    with Browser(tmp_path) as browser:
        for number, view in enumerate(["", f"groups/{client.json('status', 'calls')['id']}", "workers"]):
            browser.open(f"{fleet.gateways[0].url}/?{number}#/{view}")
            browser.sees(says, "main")
        browser.sees("failures gather here", "tbody tr:nth-child(2)")
        assert "failures" not in browser.text("tbody tr:nth-child(1)") and browser.console == []


def test_a_host_is_found_among_thousands_and_only_by_comparable_jobs(fleet):
    """Stores the records of 3,000 jobs, each from a pod of its own, apart from three hosts with five failures each."""
    store, ids = fleet.servers.store(), [str(uuid.uuid4()) for _ in range(3000)]
    odd = [("broken", {}), ("large", {"memory": 1 << 34}), ("other", {"params0": '{"command":"sort"}'})] * 5
    with store.pipeline() as pipe:
        for n, job in enumerate(ids):
            host, fields = odd[n] if n < len(odd) else (f"pod-{n}", {})
            state, base = ("failed", 2e13) if n < len(odd) or n % 50 == 0 else ("completed", 1e13)
            pipe.hset(f"job:{job}", mapping={"state": state, "kind": "command", "owner": f"{host}-1-2-0", **fields})
            pipe.zadd("jobs", {job: 1000 + n}).zadd("listed:command", {job: base + 1000 + n})
            pipe.hincrby("count", f"{state}:command").hincrby("count", "accepted:command")
        pipe.execute()
    found = failing_hosts(fleet, kind="command")
    assert [(host["host"], host["failed"]) for host in found["hosts"]] == [("broken", 5)] and found["complete"]


def test_jobs_of_a_listed_command_are_comparable_whatever_it_calls_its_parameters(fleet):
    with fleet.servers.store().pipeline() as pipe:
        for n in range(50):
            job = str(uuid.uuid4())
            host, state, base = ("broken", "failed", 2e13) if n < 5 else ("sound", "completed", 1e13)
            params = f'{{"command":"blast","env":"e{n}","packages":"p{n}","program":"blast{n}"}}'
            pipe.hset(f"job:{job}", mapping={"state": state, "kind": "command", "owner": f"{host}-1-2-0",
                                             "params0": params})
            pipe.zadd("jobs", {job: 1000 + n}).zadd("listed:command", {job: base + 1000 + n})
            pipe.hincrby("count", f"{state}:command").hincrby("count", "accepted:command")
        pipe.execute()
    assert [(host["host"], host["failed"]) for host in failing_hosts(fleet, kind="command")["hosts"]] == [("broken", 5)]


def test_a_job_is_named_after_three_hand_backs_until_it_saves_a_checkpoint(fleet, client):
    gate = fleet.folder / "shown" / "save"
    script = f"echo began; until [ -e {gate} ]; do sleep 0.1; done; echo > $MILLRACE_STATE/a; sleep 600"
    group = client.out("group", "new")
    job = run_jobs.submit(fleet, "sh", "-c", script, env="sh", group=group, label="seed 7").json()["id"]
    for count in 1, 2, 3:
        assert "handed back" not in client.out("status", job, group)
        worker = start_worker(fleet)
        eventually(lambda count=count: client.out("logs", job).count("began") == count, deadline=60, every=0.2)
        worker.stop()
    for verb in "status", "why":
        assert HANDED_BACK in client.out(verb, job)
        assert f"Job {job} (seed 7): {HANDED_BACK}" in client.out(verb, group)
    gate.touch()
    start_worker(fleet)
    eventually(lambda: "handed back" not in client.out("status", job, group), deadline=60, every=0.5)


def test_why_of_a_group_names_a_job_that_fits_no_worker(fleet, client):
    group = client.out("group", "new")
    large = eventually(lambda: run_jobs.submit(fleet, "true", env="sh", group=group, cores=4).json().get("id"))
    later = run_jobs.submit(fleet, "true", env="sh", group=group, delay=3600).json()["id"]
    start_worker(fleet)
    eventually(lambda: f"Job {large}: No worker can run it now" in client.out("why", group), every=0.2)
    assert client.out("why", group).splitlines()[:2] == [
        "0 of 2 done, 2 waiting.", f"Job {later}: It was submitted with a later start time."]
