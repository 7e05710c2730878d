# SPDX-License-Identifier: Apache-2.0
"""A worker's cgroup (version 2) runs out of memory, and the kernel kills processes."""

import pytest

from guest_host import ETC
from harness import TERMINAL, eventually
from head_fleet import SHORT_LEASE
from virtual_machine import SECONDS

pytestmark = pytest.mark.part("kernels")

MAIN_PID = "systemctl show -P MainPID millrace-worker"
FILE_JOB = "fallocate -l 220M large; hold 1 3600; rm large"
# As in Kubernetes, the worker sees its cgroup as the root. OOMPolicy=kill sets memory.oom.group.
IN_POD = ("unshare --cgroup --mount sh -ec 'umount /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; "
          "exec setpriv --reuid=millrace --regid=millrace --clear-groups millrace-worker'")
POD = ("MemoryMax=300M", "OOMPolicy=kill", "Restart=always", "KillMode=mixed", "Environment=TMPDIR=/var/tmp",
       *(f"EnvironmentFile={ETC}/{name}.env" for name in ("python", "common", "worker")))


def start_holding(fleet, guest, mib, **params):
    job = fleet.start(f"hold {mib} 3600", **params)
    guest.wait_until(f"pgrep -x holds-{mib}")
    return job


def finish(fleet, guest, job, mib):
    """Lets the job's current or next attempt end. Returns the record of the completed job."""
    def has_ended():
        guest.try_sh(f"kill -USR1 $(pgrep -x holds-{mib})")
        return fleet.call("GET", f"/jobs/{job}?wait=3").json()["state"] in TERMINAL
    eventually(has_ended, SECONDS, what=f"the end of the job with {mib} MiB")
    return fleet.ended(job)


def has_ended_by_memory(record):
    return any(attempt.get("ended_by") == "memory" for attempt in record.get("attempts", ()))


def test_a_job_that_the_kernel_kills_within_its_own_limit_is_retried(fleet, guest):
    guest.start_worker("MemoryMax=260M")
    worker = guest.sh(MAIN_PID)
    first = start_holding(fleet, guest, 170, memory="200M", attempts=10)
    second = fleet.start("hold 150 0", memory="200M", attempts=10)
    eventually(lambda: has_ended_by_memory(fleet.job(first)) or has_ended_by_memory(fleet.job(second)), SECONDS,
               every=1, what="the kernel kills either job")
    finish(fleet, guest, first, 170)
    fleet.ended(second)
    assert guest.sh(MAIN_PID) == worker


def test_only_the_job_whose_process_the_kernel_has_killed_reports_it(fleet, guest):
    guest.start_worker("MemoryMax=260M")
    neighbour = start_holding(fleet, guest, 40)
    error = fleet.ended(fleet.start("hold 300 0 || exit 3", attempts=1), "failed")["error"]
    assert error["code"] == "out-of-memory" and "the kernel killed" in error["cause"]
    assert fleet.ended(fleet.start("hold 300 0 | wc -l", attempts=1), "failed")["error"]["code"] == "out-of-memory"
    assert fleet.ended(fleet.start("kill -9 $$"), "failed")["error"]["code"] == "command-failed"
    record = finish(fleet, guest, neighbour, 40)
    assert record["attempt"] == 1


def test_join_avoids_a_tmp_in_memory_and_sizes_itself_by_memory_high(fleet, guest):
    printed = guest.join("--slots 2", "MemoryHigh=300M", "TemporaryFileSystem=/tmp:mode=1777")
    assert "and 0.3 GiB" in printed and "is in memory" not in printed
    with_file = fleet.start(FILE_JOB, memory="64M")
    guest.wait_until("pgrep -x holds-1")
    assert guest.sh("find /var/tmp -name large")
    assert fleet.ended(fleet.start("hold 100 1"))["attempt"] == 1
    assert finish(fleet, guest, with_file, 1)["attempt"] == 1


def test_a_job_does_not_fail_for_the_files_that_another_keeps_in_memory(fleet, guest):
    assert "is in memory" in guest.join("--slots 2", "MemoryMax=300M", TMPDIR="/dev/shm")
    with_file = fleet.start(FILE_JOB, memory="64M")
    guest.wait_until("pgrep -x holds-1")
    neighbour = fleet.start("hold 100 1", attempts=2)
    eventually(lambda: (record := fleet.job(neighbour))["state"] in TERMINAL or len(record.get("attempts", ())) > 2,
               SECONDS, every=1, what="it starts more often than it may fail")
    assert finish(fleet, guest, with_file, 1)["attempt"] == 1
    assert len(fleet.ended(neighbour)["attempts"]) > 2


def test_in_a_pod_a_job_far_above_its_limit_fails_and_its_neighbour_completes(fleet, guest):
    """The kernel may be faster than the worker, and kill the whole pod."""
    guest.configure_worker(MILLRACE_MEMORY_MAX="110M", MILLRACE_LEASE_SECONDS=SHORT_LEASE)
    guest.start_unit("pod", IN_POD, *POD)
    neighbour = start_holding(fleet, guest, 40)
    assert guest.sh("cat /sys/fs/cgroup/system.slice/test-pod.service/memory.oom.group") == "1\n"
    greedy = fleet.start("for i in 1 2 3 4; do hold 100 3600 & done; wait", attempts=1)
    eventually(lambda: (record := fleet.job(greedy))["state"] in TERMINAL or record["attempt"] > 1, SECONDS, every=1,
               what="the end of its first attempt")
    finish(fleet, guest, neighbour, 40)
    assert fleet.ended(greedy, "failed")["error"]["code"] in ("out-of-memory", "lost")
