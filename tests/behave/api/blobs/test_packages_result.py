# SPDX-License-Identifier: Apache-2.0
"""PUT /packages?result=JOB stores a job's result as an upload would be. The jobs here only echo an archive."""

import hashlib
import json
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest
from package_uploads import archive

from harness import refused
from users import inspects_processes

MIB = 1 << 20
RIGHTS = {"ann": "", "bob": "", "carl": ":bytes=5M"}
small_and_large = pytest.mark.parametrize("size", [100, MIB], ids=["in Redis", "in a blob"])


def key(name):
    return {"Authorization": f"Bearer {name}"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("result")
    (folder / "environments.json").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    (folder / "keys").write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:submit{more}\n"
                                         for name, more in RIGHTS.items()))
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_BLOB_DIR=folder / "blobs")
    fleet.folder = folder
    fleet.start_gateway()  # shows every job
    fleet.start_gateway(MILLRACE_API_KEY_FILE=folder / "keys", wait=False).wait_ready()
    fleet.start_worker(MILLRACE_KINDS="run")
    return fleet


def call(fleet, method, path, sender="ann", **more):
    return fleet.call(method, path, fleet.gateways[1], headers=key(sender), **more)


def echo(fleet, data, sender="ann"):
    job = call(fleet, "POST", "/jobs/run?arg=cat", sender, data=data).json()["id"]
    assert fleet.wait_end(job, 60)["state"] == "completed"
    return job


def store(fleet, job, sender="ann", **more):
    return call(fleet, "PUT", f"/packages?result={job}", sender, **more)


def noise(size, **manifest):
    return archive({"share/noise": os.urandom(size)}, **manifest)


def blobs_with(fleet, data):
    return [path for path in Path(fleet.folder / "blobs").glob("??/*")
            if path.stat().st_size == len(data) and path.read_bytes() == data]


@pytest.mark.not_core(but=["in Redis"])
@small_and_large
def test_a_result_is_stored_under_its_digest_for_its_sender(fleet, size):
    data = noise(size)
    job, expected = echo(fleet, data), {"id": hashlib.sha256(data).hexdigest(), "size": len(data)}
    first, again = store(fleet, job), store(fleet, job)
    assert (first.status_code, first.json(), again.status_code, again.json()) == (201, expected, 200, expected)
    assert fleet.result(job).content == data
    refused(store(fleet, job, "bob"), 404, "not-found")
    assert call(fleet, "GET", first.headers["Location"], "bob").status_code == 404
    assert store(fleet, echo(fleet, data, "bob"), "bob").status_code == 201
    assert call(fleet, "DELETE", f"/jobs/{job}/result").ok
    assert call(fleet, "GET", first.headers["Location"]).json() == expected
    assert call(fleet, "PUT", "/packages", data=data).status_code == 200
    refused(store(fleet, job), 410, "result-gone")


@small_and_large
def test_manifest_and_limits_are_checked(fleet, size):
    refused(store(fleet, echo(fleet, os.urandom(size))), 400, "bad-body")
    refused(store(fleet, echo(fleet, noise(size, files=10**6))), 413, "too-large", "MILLRACE_PACKAGES_FILES_MAX")


def test_the_request_is_checked(fleet):
    refused(store(fleet, "latest"), 400, "bad-parameter", "id of a completed job")
    refused(store(fleet, echo(fleet, noise(1)), data=b"x"), 400, "bad-body", "send no body")
    waiting = call(fleet, "POST", "/jobs/run?arg=cat&delay=3600").json()["id"]
    refused(store(fleet, waiting), 409, "wrong-state", "wait for it")


@pytest.mark.not_core
@inspects_processes
def test_a_repeat_does_not_read_the_archive(fleet):
    data = noise(16 * MIB)
    job, gateway = echo(fleet, data), psutil.Process(fleet.gateways[1].pid)
    with ThreadPoolExecutor(20) as pool:
        answers = list(pool.map(lambda _: store(fleet, job), range(20)))
    assert {answer.json()["id"] for answer in answers} == {hashlib.sha256(data).hexdigest()}
    before = gateway.io_counters().read_chars
    assert store(fleet, job).status_code == 200
    assert gateway.io_counters().read_chars - before < 2 * MIB


def test_packages_that_were_swept_are_stored_again(fleet):
    data = noise(MIB)
    job = echo(fleet, data)
    before = set(blobs_with(fleet, data))
    location = store(fleet, job).headers["Location"]
    (copy,) = set(blobs_with(fleet, data)) - before
    for path in copy.parent.glob(copy.name + "*"):
        path.unlink()
    assert store(fleet, job).status_code == 201
    assert call(fleet, "GET", location).ok and copy.read_bytes() == data


def test_a_job_whose_result_was_lost_is_not_reused(fleet):
    def submit():
        return call(fleet, "POST", "/jobs/run?arg=head&arg=-c1M&arg=/dev/zero&reuse=1").json()["id"]
    job = fleet.wait_end(submit(), 60)["id"]
    (blob,) = blobs_with(fleet, bytes(MIB))
    blob.unlink()
    assert submit() == job
    refused(store(fleet, job), 410, "result-gone", "run that job again")
    assert submit() != job


@pytest.mark.not_core
def test_the_copy_counts_once_for_the_quota(fleet):
    first = echo(fleet, noise(3 * MIB // 2), "carl")
    assert [store(fleet, first, "carl").status_code for _ in range(4)] == [201, 200, 200, 200]
    second = echo(fleet, noise(3 * MIB // 2), "carl")
    assert store(fleet, second, "carl").status_code == 429
