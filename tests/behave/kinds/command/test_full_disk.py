# SPDX-License-Identifier: Apache-2.0
"""Sent programs and their inputs on a full disk: they are refused with the reason or retried, and leave no files."""

import hashlib
import io
import json
import os
import pathlib
import shutil
import tarfile

import pytest

from harness import eventually, refused
from power import Disk, cuts_power

KEY = {"Authorization": "Bearer one"}
MEGABYTE = 1 << 20


@pytest.fixture
def start(standing_servers, make_fleet, tmp_path):
    """Returns a function that starts a fleet for sent programs. blob_dir is the gateway's blob directory. A worker
    starts only if there are settings for it."""
    def make(blob_dir=None, **settings):
        environments, keys = tmp_path / "environments.json", tmp_path / "keys"
        environments.write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
        keys.write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
        fleet = make_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_PROGRAM_KEY_FILE=keys,
                           MILLRACE_BACKOFF_BASE_SECONDS=1)
        fleet.blob_dir = blob_dir or fleet.blob_dir
        fleet.start_gateway()
        if settings:
            fleet.start_worker(MILLRACE_KINDS="run", **settings)
        return fleet
    return make


def program(text, ballast=0):
    """Returns a tar archive with run.sh and a file of `ballast` bytes."""
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w") as archive:
        for name, data in ("run.sh", text.encode()), ("ballast", b"x" * ballast):
            info = tarfile.TarInfo(name)
            info.size, info.mode = len(data), 0o755
            archive.addfile(info, io.BytesIO(data))
    return file.getvalue()


def send(fleet, data, query=""):
    return fleet.call("PUT", f"/programs{query}", data=data, headers=KEY)


def submit(fleet, sent, **more):
    answer = fleet.call("POST", f"/jobs/run?arg=sh&arg=run.sh&program={sent.json()['id']}", headers=KEY, **more)
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]


def files(folder):
    return [name for _, _, names in os.walk(folder) for name in names]


def test_a_program_or_input_that_does_not_fit_is_refused_and_leaves_no_files(start, small_disk):
    fleet = start(os.path.join(small_disk, "blobs"))
    before = files(fleet.blob_dir)
    large = program("true", ballast=6 * MEGABYTE)
    refused(send(fleet, large), 507, "disk-full")
    refused(send(fleet, iter([large[:MEGABYTE], large[MEGABYTE:]])), 507, "disk-full")
    refused(send(fleet, large, "?name=data"), 507, "disk-full")
    parts = {"a": b"a" * 3 * MEGABYTE, "b": b"b" * 3 * MEGABYTE}
    refused(fleet.call("POST", "/jobs/run?arg=cat&arg={in}/a", files=parts, headers=KEY), 507, "disk-full")
    eventually(lambda: files(fleet.blob_dir) == before, what="the refused uploads are removed")
    sent = send(fleet, program("true"))
    assert sent.status_code == 201
    submit(fleet, sent, data=b"x")


def test_unused_programs_are_evicted_to_make_space_for_new_ones(start, small_disk):
    fleet = start(TMPDIR=small_disk)
    for text in "echo one", "echo two", "echo three":  # two programs and a job's copy do not fit together
        job = submit(fleet, send(fleet, program(text, ballast=3 * MEGABYTE // 2)))
        record = fleet.wait_end(job)
        assert record["state"] == "completed" and record["attempt"] == 1, record
        assert fleet.result(job).text == text[5:] + "\n"


def test_an_idle_program_is_evicted_before_the_disk_is_short_enough_to_cost_results(start, small_disk):
    fleet, disk = start(TMPDIR=small_disk), pathlib.Path(small_disk)
    for text in "echo one", "echo two":
        assert fleet.wait_end(submit(fleet, send(fleet, program(text, ballast=100_000))))["state"] == "completed"
    idle, recent = disk.glob("millrace-programs-*/[!.]*")
    os.utime(idle, (0, 0))
    usage = shutil.disk_usage(disk)
    (disk / "ballast").write_bytes(b"x" * (usage.free - usage.total // 9))
    eventually(lambda: not idle.exists())
    assert recent.exists()


@pytest.mark.not_core
@cuts_power
def test_a_new_program_evicts_only_idle_data_from_a_large_disk_that_is_tight(start):
    with Disk(64 << 10) as disk:
        idle, recent = entries = [disk.path / f"millrace-data-{os.geteuid()}" / (digit * 64) for digit in "01"]
        idle.parent.mkdir(0o700)
        for entry in entries:
            entry.mkdir()
            with open(entry / "bytes", "wb") as size:  # the cache takes an entry's size from this sparse file
                size.truncate(20 << 30)
        os.utime(idle, (0, 0))
        with open(disk.path / "ballast", "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk.path).free - (8 << 30))
        fleet = start(TMPDIR=disk.path)
        assert fleet.wait_end(submit(fleet, send(fleet, program("echo"))))["state"] == "completed"
        eventually(lambda: not idle.exists())
        assert recent.exists()
        fleet.stop()


@pytest.mark.not_core
def test_a_program_is_idle_only_from_the_end_of_its_last_job(start, tmp_path):
    fleet = start(TMPDIR=tmp_path)
    job = submit(fleet, send(fleet, program("touch waits; while [ -e waits ]; do sleep 0.05; done; echo")))
    gate = eventually(lambda: next(tmp_path.glob("millrace-run-*/work/waits"), None), 60)
    entry, = tmp_path.glob("millrace-programs-*/[!.]*")
    os.utime(entry, (0, 0))
    gate.unlink()
    assert fleet.wait_end(job)["state"] == "completed" and entry.stat().st_mtime > 0


def test_a_job_is_retried_if_its_input_does_not_fit_beside_cached_programs(start, small_disk):
    fleet = start(TMPDIR=small_disk)
    old = send(fleet, program("true", ballast=3 * MEGABYTE // 2))
    assert fleet.wait_end(submit(fleet, old))["state"] == "completed"
    job = submit(fleet, send(fleet, program("wc -c")), data=b"x" * 3 * MEGABYTE)
    assert fleet.wait_end(job)["state"] == "completed"
    assert fleet.result(job).text.strip() == str(3 * MEGABYTE)


def test_a_program_is_unpacked_once_there_is_space_again(start, small_disk):
    fleet = start(TMPDIR=small_disk, MILLRACE_ATTEMPTS_MAX=10)
    ballast = os.path.join(small_disk, "ballast")
    with open(ballast, "wb") as file:
        file.write(b"x" * 3 * MEGABYTE)
    job = submit(fleet, send(fleet, program("echo done", ballast=3 * MEGABYTE // 2)))
    assert fleet.wait_state(job, "retrying")["error"]["code"] == "disk-full"
    os.unlink(ballast)
    assert fleet.wait_end(job)["state"] == "completed"
