# SPDX-License-Identifier: Apache-2.0
"""Gateways and workers whose blob directory is on a network file system."""

import hashlib
import io
import os
import sys
import tarfile
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest
import run_jobs
from fleet.process import Process, Program
from run_jobs import KEY

from harness import REPOSITORY, eventually
from lacking import lacking
from users import IS_ROOT


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("network"))


def test_daemons_start_if_mkdir_refuses_their_existing_directory(fleet):
    fleet.start_gateway(within=lacking("mkdir")).stop()
    fleet.start_worker(within=lacking("mkdir"), MILLRACE_KINDS="hash").stop()


@pytest.fixture(scope="module", params=["nfs", "fuse"])
def other(fleet, request, tmp_path_factory):
    """A second host with a gateway. It remembers missing names."""
    if not IS_ROOT or not os.path.exists("/dev/fuse"):
        pytest.skip("needs root and FUSE")
    point = tmp_path_factory.mktemp("mount")
    line = [sys.executable, f"{REPOSITORY}/tests/support/storage/caching_mount.py", request.param, fleet.blob_dir,
            str(point)]
    server = Process(Program("mount", ["unshare", "--mount", *line], dict(os.environ), f"{point}.log"))
    try:
        folder = Path(f"/proc/{server.pid}/root{point}")
        eventually((folder / "tmp").exists, what=f"it is mounted; see {point}.log")
        gateway = fleet.start_gateway(MILLRACE_BLOB_DIR=folder)
        yield SimpleNamespace(folder=folder, gateway=gateway)
        gateway.stop()
    finally:
        server.kill()


def upload_after_a_miss(fleet, other):
    """Returns the id of a new program, whose files the other host believes to be missing, and these files."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(tarfile.TarInfo(f"file-{uuid.uuid4()}"))
    program = hashlib.sha256(archive.getvalue()).hexdigest()
    assert fleet.call("GET", f"/programs/{program}", other.gateway, headers=KEY).status_code == 404
    blobs = Path(fleet.blob_dir)
    other.gateway.sigstop()  # its sweep would make its host remember the new files
    before = set(blobs.glob("??/*"))
    assert fleet.call("PUT", "/programs", data=archive.getvalue(), headers=KEY).status_code == 201
    files = set(blobs.glob("??/*")) - before
    for file in files:  # also the checksum and the senders
        seen = other.folder / file.relative_to(blobs)
        away = file.rename(blobs / "away")
        assert not seen.exists()
        away.rename(file)
        assert not seen.exists()
    other.gateway.sigcont()
    return program, files


@pytest.mark.not_core
def test_a_gateway_finds_what_another_has_just_stored(fleet, other):
    program, _ = upload_after_a_miss(fleet, other)
    assert fleet.call("GET", f"/programs/{program}", other.gateway, headers=KEY).status_code == 200


@pytest.mark.not_core
def test_a_worker_fails_only_the_job_whose_blob_is_gone(fleet, other):
    gone, files = upload_after_a_miss(fleet, other)
    job = run_jobs.submit(fleet, "ls", program=gone).json()["id"]
    for file in files:
        file.unlink()
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_BLOB_DIR=other.folder)
    try:
        assert fleet.wait_end(job)["error"]["code"] == "no-blob"
        program, _ = upload_after_a_miss(fleet, other)
        assert run_jobs.output(fleet, "ls", program=program, attempts=1).text.startswith("file-")
    finally:
        worker.stop()
