# SPDX-License-Identifier: Apache-2.0
"""A worker with a faulty disk fails no job (docs/reference/disks.md)."""

import contextlib
import hashlib
import itertools
import json
import shutil
import subprocess

import pytest

import run_jobs
from harness import BUILD, eventually
from lacking import lacking
from large_products import random_operand, submit_json

MIB = 1 << 20
WRITE = "head -c 4M /dev/zero > file"
AWAIT = "touch waits; while [ -e waits ]; do sleep 0.1; done; "


@pytest.fixture(scope="module")
def gateway(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("disks")
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    (folder / "environments").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    (folder / "commands").write_text(json.dumps({"litter": {"argv": ["/bin/cp", "/dev/zero", "../litter"]}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_PROGRAM_KEY_FILE=folder / "keys",
                                MILLRACE_ENVIRONMENTS_FILE=folder / "environments",
                                MILLRACE_COMMANDS_FILE=folder / "commands")
    fleet.start_gateway()
    return fleet


@pytest.fixture
def fleet(gateway):
    yield gateway
    while gateway.workers:
        worker = gateway.workers.pop()
        worker.stop()
        assert "store-script-failed" not in worker.log()


@pytest.fixture
def new_disk(tmp_path):
    """Returns a function that makes a folder on a disk of its own."""
    disks = []

    def make(options="size=16m,nr_inodes=200"):
        disk = tmp_path / f"disk-{len(disks)}"
        disk.mkdir()
        done = subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", disk], check=False, text=True,
                              capture_output=True)
        if done.returncode:
            pytest.skip(f"no tmpfs can be mounted here: {done.stderr.strip()}")
        disks.append(disk)
        (disk / "user/tmp").mkdir(parents=True)
        return disk / "user/tmp"
    yield make
    for disk in disks:
        subprocess.run(["umount", "--lazy", disk], check=True)


def fill(folder, left=0):
    (folder / "other").mkdir()
    (folder / "other/file").write_bytes(bytes(shutil.disk_usage(folder).free - left))


def use_up_inodes(folder):
    (folder / "other").mkdir()
    with contextlib.suppress(OSError):
        for number in itertools.count():
            (folder / f"other/{number}").touch()


def clear(folder):
    shutil.rmtree(folder / "other")


def remount(option):
    return lambda folder: subprocess.run(["mount", "-o", f"remount,bind,{option}", folder.parents[1]], check=True)


def beat(fleet, worker):
    return next((one for one in fleet.call("GET", "/workers").json()["workers"] if one["pid"] == worker.pid), {})


def start(fleet, folder, **settings):
    worker = fleet.start_worker(**{"MILLRACE_KINDS": "run", "MILLRACE_SLOTS": 1, "TMPDIR": folder, **settings})
    eventually(lambda: beat(fleet, worker).get("disks"), 30, every=0.2)
    return worker


def submit(fleet, line, attempts=1, **params):
    return run_jobs.submit(fleet, "sh", "-c", line, attempts=attempts, **params).json()["id"]


def await_blocked(fleet, job, words):
    def is_blocked():
        record = fleet.job(job)
        if record["state"] in ("failed", "completed"):
            pytest.fail(str(record))
        return words in str(record.get("blocked"))
    eventually(is_blocked, 60, every=0.2, what=words)


def assert_completes(fleet, *jobs):
    for job in jobs:
        record = fleet.wait_end(job, 120)
        assert (record["state"], record["attempt"]) == ("completed", 1), record


def count_runs(fleet, job):
    return sum(job in line and "job-started" in line for one in fleet.workers for line in one.log().splitlines())


FAULTS = {
    "full": (fill, clear, "No space left"),
    "inodes": (use_up_inodes, clear, "No space left"),
    "read-only": (remount("ro"), remount("rw"), "Read-only"),
    "gone": (lambda folder: shutil.rmtree(folder.parent), lambda folder: folder.parent.mkdir(), "No such file"),
}


@pytest.mark.not_core(but=["full"])
@pytest.mark.parametrize("fault", FAULTS)
def test_the_only_worker_says_why_and_returns_when_it_is_well(fleet, new_disk, fault):
    damage, repair, words = FAULTS[fault]
    worker = start(fleet, folder := new_disk(), MILLRACE_KINDS="run,hash", MILLRACE_UNFIT_SECONDS=0)
    damage(folder)
    job = submit(fleet, WRITE)
    await_blocked(fleet, job, words)
    eventually(lambda: beat(fleet, worker)["lacks"], every=0.2)
    for verb in ["workers"], ["why", job]:
        assert words in subprocess.check_output([f"{BUILD}/millrace", *verb], text=True,
                                                env={"MILLRACE_URL": fleet.gateways[0].url})
    assert "a broken disk account for 1 slot" in fleet.call("GET", "/scaling").json()["kinds"]["run"]["says"]
    assert_completes(fleet, fleet.submit_hash(b"needs no disk"))
    repair(folder)
    assert_completes(fleet, job)
    eventually(lambda: not beat(fleet, worker)["lacks"], every=0.2)


@pytest.mark.not_core
@pytest.mark.parametrize("feature, words", [("quota", "quota exceeded"), ("sound_disk", "Input/output error")])
def test_jobs_leave_a_disk_that_has_space_but_refuses_writes(fleet, new_disk, feature, words):
    start(fleet, new_disk(), within=lacking(feature), MILLRACE_BLOB_DIR="")
    jobs = [submit(fleet, WRITE) for _ in range(5)]
    await_blocked(fleet, jobs[0], words)
    start(fleet, new_disk())
    assert_completes(fleet, *jobs)


@pytest.mark.not_core
def test_a_nearly_full_disk_runs_small_jobs_and_passes_on_large_ones(fleet, new_disk):
    start(fleet, folder := new_disk())
    fill(folder, left=MIB)
    lines = f"{WRITE} 2>/dev/null &&", f"{WRITE} || {{ rm file; exit 1; }};", f"{WRITE};"  # the last exits with 0
    jobs = [submit(fleet, f"{line} wc -c < file") for line in lines]
    for job in jobs:
        await_blocked(fleet, job, "enough free disk space")
    assert_completes(fleet, submit(fleet, "echo > file"))
    assert fleet.wait_end(submit(fleet, "exit 3"))["state"] == "failed"
    start(fleet, new_disk())
    assert_completes(fleet, *jobs)
    assert {int(fleet.result(job).text) for job in jobs} == {4 * MIB}


@pytest.mark.not_core
def test_a_job_runs_again_if_others_fill_the_disk_under_it(fleet, new_disk):
    start(fleet, folder := new_disk())
    job = submit(fleet, f"{WRITE}; {AWAIT} cp file copy")
    gate = eventually(lambda: next(folder.rglob("waits"), None))
    fill(folder)
    gate.unlink()
    await_blocked(fleet, job, "enough free disk space")
    clear(folder)
    eventually(lambda: next(folder.rglob("waits"), None), 60).unlink()
    assert_completes(fleet, job)


@pytest.mark.not_core(but=["bytes"])
@pytest.mark.parametrize("line, runs", [
    pytest.param("cat /dev/zero > file", 1, id="bytes"),
    pytest.param("cat /dev/zero > file; rm file; exit 1", 2, id="cleans"),
    pytest.param("mkdir $(seq 300)", 2, id="inodes")])
def test_a_job_that_fills_every_disk_fails(fleet, new_disk, line, runs):
    for _ in range(2):
        start(fleet, new_disk())
    job = submit(fleet, line, attempts=3)
    assert "No space left" in fleet.wait_end(job, 60)["error"]["detail"]
    assert count_runs(fleet, job) == runs
    assert_completes(fleet, submit(fleet, WRITE))


@pytest.mark.not_core
def test_it_also_fails_if_every_disk_is_nearly_full(fleet, new_disk):
    start(fleet, folder := new_disk(), MILLRACE_UNFIT_SECONDS=1)
    fill(folder, left=MIB)
    assert fleet.wait_end(submit(fleet, "cat /dev/zero > file"), 60)["state"] == "failed"


@pytest.mark.not_core
def test_a_message_alone_does_not_repeat_a_job_of_one_attempt(fleet, new_disk):
    start(fleet, new_disk())
    job = submit(fleet, "echo Input/output error >&2; exit 1")
    assert fleet.wait_end(job, 60)["state"] == "failed" and count_runs(fleet, job) == 1


@pytest.mark.not_core
def test_a_job_fails_with_the_cause_if_every_disk_is_noexec(fleet, new_disk):
    start(fleet, new_disk("noexec"), MILLRACE_UNFIT_SECONDS=1)
    job = run_jobs.submit(fleet, "./tool", program=run_jobs.send(fleet, tool="#!/bin/sh\n")).json()["id"]
    assert "noexec" in fleet.wait_end(job, 60)["error"]["detail"]


@pytest.mark.not_core
def test_a_command_that_leaves_disks_full_fails_at_the_second(fleet, new_disk):
    for _ in range(3):
        start(fleet, new_disk(), MILLRACE_KINDS="command")
    job = fleet.submit("command", b"x", command="litter")
    assert fleet.wait_end(job, 60)["state"] == "failed" and count_runs(fleet, job) == 2


@pytest.mark.not_core
def test_with_noexec_only_jobs_that_execute_their_files_are_passed_on(fleet, new_disk):
    worker = start(fleet, new_disk("noexec"))
    assert "noexec" in beat(fleet, worker)["lacks"][0] and "disk-unfit" in worker.log()
    program = run_jobs.send(fleet, tool="#!/bin/sh\n")
    jobs = [run_jobs.submit(fleet, "./tool", program=program).json()["id"], submit(fleet, "./tool", program=program)]
    for job in jobs:
        await_blocked(fleet, job, "noexec")
    assert_completes(fleet, submit(fleet, "sh tool", program=program))
    assert fleet.wait_end(submit(fleet, "exit 126"))["state"] == "failed"
    start(fleet, new_disk())
    assert_completes(fleet, *jobs)


@pytest.mark.not_core
@pytest.mark.parametrize("left", [0, MIB])
def test_other_kinds_leave_a_worker_whose_cache_of_blobs_is_full(fleet, new_disk, left):
    def start_remote(folder):
        start(fleet, folder, MILLRACE_KINDS="hash,matrix", MILLRACE_BLOB_DIR=folder / "blobs",
              MILLRACE_BLOB_URL=fleet.gateways[0].url)
    start_remote(folder := new_disk("size=16m"))
    fill(folder, left)
    jobs = [fleet.submit("hash", bytes(3 * MIB), iterations=1, attempts=1),
            submit_json(fleet, random_operand(600, 2, 1), random_operand(2, 600, 2), attempts=1)]
    for job in jobs:
        await_blocked(fleet, job, "disk")
    start_remote(new_disk("size=16m"))
    assert_completes(fleet, *jobs)
