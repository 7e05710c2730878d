# SPDX-License-Identifier: Apache-2.0
"""Programs without memory= that together use more than their worker offers."""

import contextlib
import json
import pathlib

import pytest
import run_jobs
from cli import Client
from python_client import millrace

from harness import eventually
from openapi_contract import Contract

MIB = 1 << 20
HOLD = """import os, sys, time
kept = b"x" * (int(sys.argv[1]) << 20)
for _ in range(int(sys.argv[2])): os.fork()
while not os.path.exists(sys.argv[3]): time.sleep(0.1)
"""


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("overcommit"))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=4, MILLRACE_MEMORY_TOTAL="200M")
    return fleet


@pytest.fixture
def gate(fleet, tmp_path):
    path = fleet.folder / "shown" / tmp_path.name
    yield path
    path.touch()


def hold(fleet, gate, mib, forks=0, **more):
    """Returns the job once it has its memory, or was ended."""
    job = run_jobs.submit(fleet, "python3", "-c", HOLD, mib, forks, gate, env="large", attempts=1, **more).json()["id"]
    eventually(lambda: any(one.get("peak_memory", 0) > mib * MIB or one.get("ended_by")
                           for one in fleet.job(job).get("attempts", ())), deadline=60)
    return job


def finish(fleet, gate, jobs):
    gate.touch()
    records = [fleet.wait_end(job) for job in jobs]
    assert all(record["state"] == "completed" for record in records), records
    return records


def test_plain_jobs_complete_and_the_client_advises_a_size(fleet, gate):
    records = finish(fleet, gate, [hold(fleet, gate, mib) for mib in (105, 105, 1)])
    assert [("overcommitted" in one, len(one["attempts"])) for one in records] == [(True, 1), (True, 1), (False, 1)]
    Contract(fleet.call("GET", "/openapi.json").json()).validate({"$ref": "#/components/schemas/Job"}, records[0])
    told = Client(fleet.gateways[0].url, MILLRACE_API_KEY="one").run("result", records[0]["id"]).stderr
    assert "more than its 200M. Add --param memory=1" in told


@pytest.mark.not_core
def test_pages_that_forks_share_count_once(fleet, gate):
    records = finish(fleet, gate, [hold(fleet, gate, 70, forks=2), hold(fleet, gate, 1)])
    assert "overcommitted" not in json.dumps(records)


@pytest.mark.not_core
def test_with_memory_max_the_latest_job_starts_again_and_the_others_keep_their_work(fleet, gate):
    jobs = [hold(fleet, gate, 68, memory_max="200M") for _ in range(3)]
    eventually(lambda: "grown_from" in fleet.job(jobs[2]))
    records = finish(fleet, gate, jobs)
    assert [(one.get("memory"), len(one["attempts"])) for one in records] == [(None, 1), (None, 1), (100 * MIB, 2)]
    assert run_jobs.run(fleet, "true", cores=4)["state"] == "completed", "all slots are free again"


@pytest.mark.not_core
def test_a_job_that_starts_again_keeps_its_default_limit(fleet, gate):
    """The gateway accepts this memory_max only while a larger worker lives."""
    larger = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    blocker = run_jobs.submit(fleet, "true", delay=3600).json()["id"]
    code = HOLD + "more = b'x' * (150 << 20); time.sleep(0.5); print(os.environ['MILLRACE_MEMORY_MIB'])"
    job = eventually(lambda: run_jobs.submit(fleet, "python3", "-c", code, 68, 0, gate, env="large", memory_max="1G",
                                             after=blocker, after_any=1).json().get("id"))
    larger.stop()
    first = hold(fleet, gate, 140)
    fleet.call("DELETE", f"/jobs/{blocker}", headers=run_jobs.KEY)
    eventually(lambda: "grown_from" in fleet.job(job), deadline=60)
    assert finish(fleet, gate, [first, job])[1]["memory"] <= 200 * MIB
    assert fleet.result(job).text == "1024\n"


@pytest.mark.not_core
def test_python_warns(fleet, gate, tmp_path, monkeypatch):
    monkeypatch.setenv("MILLRACE_URL", fleet.gateways[0].url)
    monkeypatch.setenv("MILLRACE_API_KEY", "one")
    monkeypatch.chdir(tmp_path)
    with pytest.warns(RuntimeWarning, match="fewer run at once"), contextlib.ExitStack() as stack:
        executor = stack.enter_context(millrace.Executor(env="large"))
        stack.callback(gate.touch)
        future = executor.submit(exec, f"import sys; sys.argv = ['', 210, 0, '{gate}']\n{HOLD}", {})
        eventually(lambda: any(fleet.job(job["id"])["attempts"][0].get("peak_memory", 0) > 210 * MIB
                               for job in fleet.call("GET", "/jobs?state=in-progress").json()["jobs"]))
        finish(fleet, gate, [hold(fleet, gate, 1)])
        assert future.result() is None


def test_the_kernel_would_kill_a_job_first(fleet):
    own = int(pathlib.Path("/proc/self/oom_score_adj").read_text())
    assert int(run_jobs.output(fleet, "cat", "/proc/self/oom_score_adj").text) == min(own + 500, 1000)
