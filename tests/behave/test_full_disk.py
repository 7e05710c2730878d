# SPDX-License-Identifier: Apache-2.0
"""Sent programs and their inputs where a disk is full: refused with the reason or tried again, and nothing is left."""

import hashlib
import io
import json
import os
import tarfile

import pytest

from harness import eventually, refused

KEY = {"Authorization": "Bearer one"}
MEGABYTE = 1 << 20


@pytest.fixture
def start(standing_servers, make_fleet, tmp_path):
    """Starts a fleet for sent programs; blob_dir: where its gateway keeps them."""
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
    """A tar with run.sh, and so many bytes beside it."""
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


def test_a_program_or_input_without_room_is_refused_and_leaves_nothing(start, small_disk):
    fleet = start(os.path.join(small_disk, "blobs"))
    before = files(fleet.blob_dir)
    large = program("true", ballast=6 * MEGABYTE)
    refused(send(fleet, large), 507, "disk-full")
    refused(send(fleet, iter([large[:MEGABYTE], large[MEGABYTE:]])), 507, "disk-full")
    refused(send(fleet, large, "?name=data"), 507, "disk-full")
    parts = {"a": b"a" * 3 * MEGABYTE, "b": b"b" * 3 * MEGABYTE}
    refused(fleet.call("POST", "/jobs/run?arg=cat&arg={in}/a", files=parts, headers=KEY), 507, "disk-full")
    eventually(lambda: files(fleet.blob_dir) == before, what="nothing left of them")
    sent = send(fleet, program("true"))
    assert sent.status_code == 201
    submit(fleet, sent, data=b"x")


def test_programs_that_nobody_uses_make_room_for_others_on_a_full_disk(start, small_disk):
    fleet = start(TMPDIR=small_disk)
    for text in "echo one", "echo two", "echo three":  # two of them and a job's copy have no room together
        job = submit(fleet, send(fleet, program(text, ballast=3 * MEGABYTE // 2)))
        record = fleet.wait_end(job)
        assert record["state"] == "completed" and record["attempt"] == 1, record
        assert fleet.result(job).text == text[5:] + "\n"


def test_an_input_that_has_no_room_beside_old_programs_is_tried_again(start, small_disk):
    fleet = start(TMPDIR=small_disk)
    old = send(fleet, program("true", ballast=3 * MEGABYTE // 2))
    assert fleet.wait_end(submit(fleet, old))["state"] == "completed"
    job = submit(fleet, send(fleet, program("wc -c")), data=b"x" * 3 * MEGABYTE)
    assert fleet.wait_end(job)["state"] == "completed"
    assert fleet.result(job).text.strip() == str(3 * MEGABYTE)


def test_a_program_is_unpacked_when_there_is_room_again(start, small_disk):
    fleet = start(TMPDIR=small_disk, MILLRACE_ATTEMPTS_MAX=10)
    ballast = os.path.join(small_disk, "ballast")
    with open(ballast, "wb") as file:
        file.write(b"x" * 3 * MEGABYTE)
    job = submit(fleet, send(fleet, program("echo done", ballast=3 * MEGABYTE // 2)))
    assert fleet.wait_state(job, "retrying")["error"]["code"] == "disk-full"
    os.unlink(ballast)
    assert fleet.wait_end(job)["state"] == "completed"
