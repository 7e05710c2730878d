# SPDX-License-Identifier: Apache-2.0
"""A worker kills jobs that use too much memory, and keeps running itself."""

import json
import subprocess

import pytest
from harness import eventually
from users import HIDDEN_PROC

MIB = 1 << 20
ALLOCATE = """
import os, sys, time
def take(mib): return bytearray(b"x") * (mib << 20)
mine = take(int(sys.argv[1]))
for _ in range(3):
    if os.fork() == 0:
        theirs = take(int(sys.argv[2]))
        time.sleep(float(sys.argv[3]))
        os._exit(0)
for _ in range(3): os.wait()
print("done")
"""
# Mounts a folder at /sys/fs/cgroup, where a container sees the files of its own cgroup.
WITH_CGROUP = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"')


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    path = tmp_path_factory.mktemp("commands") / "commands.json"
    path.write_text(json.dumps({
        "late": {"argv": ["/bin/sh", "-c", 'sleep 1; "$@"; exit', "sh", "/usr/bin/python3", "-c", ALLOCATE, "1", "60",
                          "100"], "input": "none"},
        "family": {"argv": ["/usr/bin/python3", "-c", ALLOCATE, "{mine}", "{theirs}", "{seconds}"], "input": "none",
                   "parameters": {name: {"pattern": "[0-9]+"} for name in ("mine", "theirs", "seconds")}}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_COMMANDS_FILE=path, MILLRACE_MEMORY_MAX=120 * MIB)
    fleet.start_gateway()
    return fleet


def test_memory__all_processes_of_a_program_count_together(fleet):
    worker = fleet.start_worker(MILLRACE_KINDS="command")
    job = fleet.submit("command", command="family", attempts=1, mine=1, theirs=60, seconds=100)
    error = fleet.wait_end(job)["error"]
    assert error["code"] == "out-of-memory" and "all its processes together; it may take 120 MiB" in error["detail"]
    used = int(error["detail"].split(" MiB")[0].split()[-1])
    assert 120 <= used <= 250, error
    job = fleet.submit("command", command="family", attempts=1, mine=60, theirs=1, seconds=1)
    assert fleet.wait_end(job)["state"] == "completed", "shared memory counts once"
    job = fleet.submit("command", command="late", attempts=1)
    assert fleet.wait_end(job)["error"]["code"] == "out-of-memory", "also processes that start after a sleep"
    worker.stop()


def test_memory__the_largest_job_is_killed_before_the_container_runs_out(fleet, tmp_path):
    assert_the_largest_job_is_killed(fleet, tmp_path, (*WITH_CGROUP, tmp_path))


def test_memory__with_a_total_a_nested_cgroup_is_the_container(fleet, tmp_path):
    (tmp_path / "job").mkdir()
    (tmp_path / "own").write_text("0::/job/step\n")
    within = (*WITH_CGROUP, tmp_path, "sh", "-c", 'mount --bind "$0" /proc/$$/cgroup && exec "$@"', tmp_path / "own")
    assert_the_largest_job_is_killed(fleet, tmp_path / "job", within, MILLRACE_MEMORY_TOTAL="720M")


@pytest.mark.not_core
def test_memory__the_largest_job_is_found_with_hidepid(fleet, tmp_path):
    assert_the_largest_job_is_killed(fleet, tmp_path, (*WITH_CGROUP, tmp_path, *HIDDEN_PROC))


def assert_the_largest_job_is_killed(fleet, cgroup, within, **settings):
    files = {"memory.max": 800 * MIB, "memory.current": 795 * MIB,
             "memory.stat": f"anon 1\nactive_file {50 * MIB}\ninactive_file {30 * MIB}\nslab_reclaimable {20 * MIB}\n"}
    for name, text in files.items():
        (cgroup / name).write_text(f"{text}\n")
    if subprocess.run([*within, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this machine does not allow a new mount namespace")
    worker = fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=2, within=[str(word) for word in within],
                                **settings)
    small, large = (fleet.submit("command", command="family", attempts=1, mine=mib, theirs=1, seconds=100)
                    for mib in (2, 60))
    for job in (small, large):
        fleet.wait_state(job, "in-progress")
    (cgroup / "memory.stat").write_text("anon 1\nactive_file 0\ninactive_file 0\n")
    error = fleet.wait_end(large)["error"]
    assert error["code"] == "out-of-memory" and "the container of its worker has 800 MiB" in error["detail"]
    assert fleet.job(small)["state"] == "in-progress" and worker.is_alive()
    fleet.call("DELETE", f"/jobs/{small}")
    eventually(lambda: not fleet.stats()["jobs"]["in-progress"])
    worker.stop()
