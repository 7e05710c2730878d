# SPDX-License-Identifier: Apache-2.0
"""Large data with buckets: objects as data of a program, and tars in a blob bucket."""

import pytest

from blob_bucket_fleet import BlobBucketFleet
from buckets import ANN, BucketFleet
from data_jobs import post, printed, submit, text_of, upload
from harness import eventually, refused


@pytest.fixture
def b(fleet, garage, tmp_path):
    return BucketFleet(fleet, garage, tmp_path)


def test_objects_are_files_that_a_host_fetches_once_for_each_version(b):
    for key, text in ("in/a", b"1"), ("in/x=1/b", b"22"), ("in/empty", b""):
        b.put(key, text)
    data = [b.address("in/a"), "deep/er/c=" + b.address("in/x=1/b"), b.address("in/empty")]
    script = "cat a deep/er/c empty; wc -c"
    jobs = [submit(b.fleet, script, data, key=ANN) for _ in range(3)]
    b.s3.relay.requests.clear()
    b.start_worker(MILLRACE_SLOTS=3, MILLRACE_KINDS="run")
    assert [text_of(b.fleet, job) for job in jobs] == ["1220\n"] * 3
    assert sum("in/a" in request.target for request in b.s3.relay.requests) == 1
    assert printed(b.fleet, script, data, key=ANN, body=bytes(2_000_000)) == "1222000000\n"
    assert printed(b.fleet, script, data, key=ANN, input=b.address("in/x=1/b"), delay=1) == "1222\n"
    assert printed(b.fleet, script, data, key=ANN, result_of=jobs[0]) == "1225\n"
    for text in "3", "4":
        b.put("in/a", text.encode())
        assert printed(b.fleet, "cat a", data, key=ANN, reuse=1) == text


def test_versions_are_pinned_and_access_is_checked_even_if_the_host_has_the_object(b):
    b.put("in/a", b"1")
    data = b.address("in/a")
    refused(post(b.fleet, "true", b.address("in/missing"), key=ANN), 422, "no-object")
    stale = submit(b.fleet, "cat a", data, key=ANN)
    b.put("in/a", b"2")
    worker = b.start_worker(MILLRACE_KINDS="run")
    b.failed(stale, "object-changed")
    assert printed(b.fleet, "cat a", data, key=ANN) == "2"
    worker.stop()
    accepted = submit(b.fleet, "cat a", data, key=ANN)
    b.allow(("in/", "read", "bob"))
    eventually(lambda: post(b.fleet, "cat a", data, key=ANN).status_code == 403)
    b.start_worker(MILLRACE_KINDS="run")
    b.failed(accepted, "not-allowed")


def test_tar_comes_from_a_blob_bucket_once(fleet, garage, tmp_path):
    b = BucketFleet(fleet, garage, tmp_path, **BlobBucketFleet(fleet, garage).settings)
    data = upload(fleet, {"ref": b"1"}, key=ANN)
    jobs = [submit(fleet, "cat ref", data, key=ANN) for _ in range(4)]
    worker = b.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2, MILLRACE_BLOB_DIR=tmp_path / "copies",
                            MILLRACE_BLOB_URL=b.gateway.url)
    assert [text_of(fleet, job) for job in jobs] == ["1"] * 4
    assert len(worker.events("data-fetched")) == 1
