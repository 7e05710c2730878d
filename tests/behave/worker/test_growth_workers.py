# SPDX-License-Identifier: Apache-2.0
"""A listed command grows on workers that differ, stop, or are themselves out of memory."""

import json
import subprocess

import pytest

from harness import eventually

MIB = 1 << 20
# Below 128 MiB it takes some memory, creates FOLDER/ready, and executes FOLDER/end when that exists.
PROGRAM = """
import os, pathlib, sys, time
if int(os.environ["MILLRACE_MEMORY_MIB"]) < 128:
    kept, folder = b"x" * (int(sys.argv[1]) << 20), pathlib.Path(sys.argv[2])
    (folder / "ready").touch()
    while not (folder / "end").exists():
        time.sleep(0.02)
    exec((folder / "end").read_text())
"""


@pytest.fixture
def fleet(servers, make_fleet, tmp_path_factory):
    path = tmp_path_factory.mktemp("commands") / "commands.json"
    path.write_text(json.dumps({"take": {
        "argv": ["/usr/bin/python3", "-c", PROGRAM, "{mib}", "{folder}"], "input": "none",
        "parameters": {"mib": {"pattern": "[0-9]+"}, "folder": {"pattern": "/.+"}}}}))
    fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=path)
    fleet.start_gateway()
    return fleet


@pytest.fixture
def start_worker(fleet):
    def start(memory="256M", bind=()):
        script = 'mount -t tmpfs none /sys/fs/cgroup && mount --bind "$0" "$1" && shift && exec "$@"'
        within = ["unshare", "--mount", "sh", "-c", script, *map(str, bind)]
        if bind and subprocess.run([*within, "true"], capture_output=True, check=False).returncode:
            pytest.skip("this machine does not allow a new mount namespace")
        return fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=1, MILLRACE_MEMORY_MAX=memory,
                                  within=within if bind else ())

    return start


def submit(fleet, folder, mib=1):
    return fleet.submit("command", command="take", mib=mib, folder=folder, memory="100M", memory_max="256M", attempts=1)


def end_with(folder, code):
    eventually((folder / "ready").exists)
    (folder / "draft").write_text(code)
    (folder / "draft").rename(folder / "end")


def assert_outcome(record, has_grown=True):
    assert record["attempts"][0]["ended_by"] == "memory" and not record["losses"], record
    expected = ("completed", [100 * MIB]) if has_grown else ("failed", None)
    assert (record["state"], record.get("grown_from")) == expected


def test_a_grown_job_waits_for_a_worker_that_is_large_enough(fleet, start_worker, tmp_path):
    job = submit(fleet, tmp_path, 150)
    start_worker("128M")
    eventually(lambda: fleet.job(job).get("blocked") and "grown_from" in fleet.job(job), deadline=30)
    start_worker()
    assert_outcome(fleet.wait_end(job))


def test_a_stopping_worker_still_grows_its_job(fleet, start_worker, tmp_path):
    worker, job = start_worker(), submit(fleet, tmp_path)
    eventually((tmp_path / "ready").exists)
    worker.sigterm()
    eventually(lambda: worker.events("worker-stops"))
    end_with(tmp_path, "raise MemoryError")
    worker.wait(30)
    start_worker()
    assert_outcome(fleet.wait_end(job))


def test_the_size_survives_a_worker_that_dies_before_the_successor(fleet, start_worker, tmp_path):
    worker, job = start_worker(), submit(fleet, tmp_path)
    eventually((tmp_path / "ready").exists)
    fleet.servers.rabbitmq.kill9()
    end_with(tmp_path, "raise MemoryError")
    eventually(lambda: worker.events("job-grown"))
    worker.kill9()
    fleet.servers.rabbitmq.start()
    fleet.servers.rabbitmq.wait_ready()
    start_worker()
    assert_outcome(fleet.wait_end(job, deadline=60))


@pytest.mark.parametrize(("mib", "has_grown"), [(60, True), (20, False)])
def test_in_a_full_container_only_a_large_job_grows(fleet, start_worker, tmp_path, mib, has_grown):
    (tmp_path / "memory.max").write_text(str(256 * MIB))
    start_worker(bind=(tmp_path, "/sys/fs/cgroup"))
    job = submit(fleet, tmp_path, mib)
    eventually((tmp_path / "ready").exists)
    (tmp_path / "memory.current").write_text(str(255 * MIB))
    assert_outcome(fleet.wait_end(job), has_grown)


@pytest.mark.parametrize(("mib", "code", "has_grown"), [
    (60, "os.kill(os.getpid(), 9)", True), (60, "sys.exit(137)", True), (1, "os.kill(os.getpid(), 9)", False)])
def test_after_a_kill_by_the_kernel_only_a_large_job_grows(fleet, start_worker, tmp_path, mib, code, has_grown):
    vmstat = tmp_path / "vmstat"
    vmstat.write_text("pgfault 1\noom_kill 7\n")
    start_worker(bind=(vmstat, "/proc/vmstat"))
    job = submit(fleet, tmp_path, mib)
    eventually((tmp_path / "ready").exists)
    vmstat.write_text("pgfault 1\noom_kill 8\n")
    end_with(tmp_path, code)
    assert_outcome(fleet.wait_end(job), has_grown)


@pytest.mark.parametrize(("mib", "losses_max", "size"), [(70, 5, 128), (70, 2, 200), (20, 2, 100)])
def test_after_two_lost_workers_only_a_large_job_grows(fleet, tmp_path, mib, losses_max, size):
    """It outgrows these workers only at its last loss."""
    def start(slots=1):
        return fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=slots, MILLRACE_MEMORY_MAX="128M",
                                  MILLRACE_LOSSES_MAX=losses_max)

    def has_its_memory():
        record = fleet.job(job)
        return record["attempt"] == attempt and record["attempts"][-1].get("peak_memory", 0) > mib * MIB

    job = submit(fleet, tmp_path, mib)
    for attempt in (1, 2):
        worker = start()
        eventually(has_its_memory, deadline=60)
        assert "grown_from" not in fleet.job(job), attempt
        worker.kill9()
    end_with(tmp_path, "")
    start()
    if size > 128:
        eventually(lambda: "grown_from" in fleet.job(job), deadline=60)
        start(slots=2)
    record = fleet.wait_end(job, deadline=60)
    assert (record["state"], record["losses"], record["memory"]) == ("completed", 2, size * MIB)
