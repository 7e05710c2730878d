# SPDX-License-Identifier: Apache-2.0
"""Real kills by the kernel, in a small child of this process's memory cgroup (v1)."""

import json
import os
import pathlib
import re
import subprocess
import tempfile

import pytest
import run_jobs
from cli import JOB, Client
from run_jobs import run

from harness import IS_SANITIZED, eventually

pytestmark = pytest.mark.skipif(IS_SANITIZED, reason="sanitizers take memory of their own")
MIB = 1 << 20
HOG = "dd if=/dev/zero of=/dev/null bs=300M count=1"
SLOW_HOG = "import time; kept = [time.sleep(0.15) or b'x' * (30 << 20) for _ in range(10)]"


@pytest.fixture(scope="module")
def cgroup():
    own = re.search(r":memory:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
    if not own or not os.access(f"/sys/fs/cgroup/memory{own[1]}", os.W_OK):
        pytest.skip("no writable memory cgroup v1")
    folder = pathlib.Path(f"/sys/fs/cgroup/memory{own[1]}/millrace-test-{os.getpid()}")
    folder.mkdir()
    try:
        (folder / "memory.limit_in_bytes").write_text(str(200 * MIB))
        (folder / "memory.swappiness").write_text("0")
        yield folder
    finally:
        eventually(lambda: not (folder / "tasks").read_text())
        folder.rmdir()


@pytest.fixture(scope="module")
def fleet(cgroup, standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("oom"),
                                   MILLRACE_IN_PLACE_OWNER="ann")
    worker = fleet.start_worker(MILLRACE_KINDS="run,matrix", MILLRACE_SLOTS=3, MILLRACE_IN_PLACE=1,
                                MILLRACE_IN_PLACE_DIR=fleet.folder / "vouchers",
                                within=["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(cgroup / "cgroup.procs")])
    yield fleet
    worker.stop()


@pytest.fixture
def client(fleet, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="one", MILLRACE_IN_PLACE_DIR=str(fleet.folder / "vouchers"))


def ends(record):
    return [attempt.get("ended_by") for attempt in record.get("attempts", ())]


def start_neighbour(fleet, gate, code, status=0):
    source = f"import os, time; {code}; os.write(2, b'ready')\nwhile not os.path.exists('{gate}'): time.sleep(0.1)"
    job = run_jobs.submit(fleet, "sh", "-c", f'python3 -c "$0"; exit {status}', source, env="large").json()["id"]
    eventually(lambda: "ready" in fleet.call("GET", f"/jobs/{job}/output", headers=run_jobs.KEY).text)
    return job


@pytest.mark.parametrize("arguments", [
    HOG.split(), ("python3", "-c", SLOW_HOG), ("sh", "-c", f"{HOG} || exit 3"),
    ("sh", "-c", 'python3 -c "$0"; sleep 0.3; exit 3', SLOW_HOG),
    ("python3", "-c", f"import os\nif os.fork(): os.wait(); exit(1)\n{SLOW_HOG}"),
], ids=["program", "warm", "child", "slow-child", "fork"])
def test_a_killed_job_is_retried(fleet, arguments):
    record = run(fleet, *arguments, attempts=2)
    assert (record["error"]["code"], ends(record)) == ("out-of-memory", ["memory"] * 2)
    assert re.search("the kernel killed.*with memory=", record["error"]["cause"])


def test_another_sigkill_is_not_retried(fleet):
    assert run(fleet, "sh", "-c", "kill -9 $$")["error"]["code"] == "command-failed"


def test_a_hidden_kill_fails_only_its_job(fleet):
    gate = fleet.folder / "shown" / "hidden"
    good, bad = (start_neighbour(fleet, gate, "kept = b'x' * (20 << 20)", status) for status in (0, 1))
    record = run(fleet, "sh", "-c", f"{HOG} | wc -l", attempts=2)
    gate.touch()
    assert (record["error"]["code"], ends(record)) == ("out-of-memory", ["memory"] * 2)
    assert "the kernel killed" in record["error"]["cause"]
    assert fleet.wait_end(good)["attempt"] == 1 and fleet.wait_end(bad)["error"]["code"] == "command-failed"


def test_a_job_spends_no_attempt_on_the_files_of_another(fleet, cgroup):
    gate = fleet.folder / "shown" / "files"
    writer = start_neighbour(fleet, gate, "os.system('head -c 130M /dev/zero >/dev/shm/a')")
    job = run_jobs.submit(fleet, *HOG.replace("300M", "90M").split(), attempts=1).json()["id"]
    eventually(lambda: len(ends(fleet.job(job))) > 1)
    assert fleet.call("POST", "/kinds/run/pause").ok  # the kernel frees the files a moment after their job has ended
    try:
        eventually(lambda: fleet.job(job)["state"] != "in-progress")
        gate.touch()
        assert fleet.wait_end(writer)["state"] == "completed"
        eventually(lambda: int(re.search(r"total_shmem (\d+)", (cgroup / "memory.stat").read_text())[1]) < 20 * MIB)
    finally:
        fleet.call("POST", "/kinds/run/resume")
    assert fleet.wait_end(job)["state"] == "completed"


def test_files_that_stay_do_not_excuse_a_job_for_ever_on_a_busy_worker(fleet, cgroup):
    store = fleet.servers.store()
    with tempfile.TemporaryFile(dir="/dev/shm") as file:
        subprocess.run(["sh", "-c", 'echo $$ >"$0" && head -c 120M /dev/zero', cgroup / "cgroup.procs"], stdout=file,
                       check=True)
        neighbour = run_jobs.submit(fleet, "sleep", "600").json()["id"]
        fleet.wait_state(neighbour, "in-progress")
        job = run_jobs.submit(fleet, *HOG.split(), attempts=1).json()["id"]
        eventually(lambda: ends(fleet.job(job)).count("drain") > 1, 60)
        assert len(store.hget(f"job:{job}", "reruns").splitlines()) == 1, "each awaited program counts once"
        store.hset(f"job:{job}", "reruns", "".join(f"{number}\n" for number in range(20)))
        fleet.wait_end(job, 180)
    fleet.call("DELETE", f"/jobs/{neighbour}", headers=run_jobs.KEY)
    assert fleet.job(job)["error"]["code"] == "out-of-memory"


@pytest.mark.parametrize("size", [(), ("-p", "memory_max=1G")], ids=["plain", "at-memory_max"])
def test_a_job_in_place_is_not_retried(fleet, client, tmp_path, size):
    told = client.run("run", "--in-place", "-p", "attempts=3", *size, "--", "sh", "-c", f"echo >>starts; {HOG}",
                      status=JOB)
    assert "the kernel killed" in told.stderr and (tmp_path / "starts").read_text() == "\n"


def test_a_built_in_kind_counts_a_loss(fleet):
    operands = json.dumps({"A": [[1.5]] * 6000, "B": [[1.5] * 6000]})
    job = fleet.submit("matrix", operands, headers={"Content-Type": "application/json"}, attempts=1, tile_m=6000,
                       tile_n=6000)
    eventually(lambda: len(ends(fleet.job(job))) > 1)
    assert ends(fleet.job(job))[0] == "memory"
    fleet.call("DELETE", f"/jobs/{job}")
