# SPDX-License-Identifier: Apache-2.0
"""Output objects while workers, gateways, Redis and the S3 server fail: only the attempt that counts writes one."""

import contextlib
import hashlib
import time

import pytest

from buckets import BucketFleet
from harness import eventually, seconds_to_start
from proxy import Proxy

DIFFERS = "od -An -N16 -tx1 /dev/urandom"  # in each attempt


@pytest.fixture
def b(fleet, s3, tmp_path):
    return BucketFleet(fleet, s3, tmp_path)


@pytest.fixture
def g(fleet, garage, tmp_path):
    return BucketFleet(fleet, garage, tmp_path)


def is_part(request):
    return "partNumber" in request.query


def is_completion(request):
    return request.method == "POST" and "uploadId" in request.query


def test_a_frozen_worker_that_wakes_up_does_not_overwrite_the_object(b):
    frozen = b.start_worker(MILLRACE_LEASE_SECONDS=3, MILLRACE_HEARTBEAT_SECONDS=2)
    with b.s3.relay.hold(is_part, at_most=1) as held:
        job = b.shell(DIFFERS, output="out/a")
        held.wait()
        frozen.sigstop()
        b.start_worker(MILLRACE_LEASE_SECONDS=3)
        record = b.completed(job, deadline=60)
        counted = b.get("out/a")
    frozen.sigcont()
    eventually(lambda: frozen.events("job-taken-over"), deadline=30)
    assert record["attempt"] == 2 and b.get("out/a") == counted
    assert b.s3.etag(b.bucket, "out/a") == record["written"]["etag"]
    eventually(lambda: b.s3.uploads(b.bucket) == [], deadline=30)


def test_a_completion_that_arrives_late_does_not_overwrite_the_object(b):
    """As from a gateway that froze after it had checked the claim."""
    first = b.start_worker(MILLRACE_LEASE_SECONDS=3)
    with b.s3.relay.hold(is_completion, at_most=1) as held:
        job = b.shell(DIFFERS, output="out/a")
        held.wait()
        first.kill9()
        b.start_worker(MILLRACE_LEASE_SECONDS=3)
        record = b.completed(job)
        counted = b.get("out/a")
    eventually(lambda: [line for line in b.fleet.call("GET", "/metrics").text.splitlines()
                        if "/jobs/*/objects" in line and '"422"' in line], what="the late completion is refused")
    assert b.get("out/a") == counted and b.s3.etag(b.bucket, "out/a") == record["written"]["etag"]


def test_an_upload_waits_beyond_its_patience_while_redis_is_away_too(g, servers):
    seconds = seconds_to_start()
    with contextlib.closing(Proxy(servers.redis_port)) as proxy:
        g.start_worker(MILLRACE_REDIS_URL=proxy.url(servers.redis_url), MILLRACE_BLOB_PATIENCE_SECONDS=seconds)
        with g.s3.relay.hold(is_part) as held:
            job = g.shell("echo kept", output="out/a")
            held.wait()
            proxy.refusing = True
            proxy.cut()
            g.gateway.kill9()
        end = time.monotonic() + seconds + 3
        eventually(lambda: time.monotonic() > end, deadline=2 * seconds)
        g.gateway.start()
        g.gateway.wait_ready()
        proxy.refusing = False
        assert g.completed(job)["attempt"] == 1 and g.get("out/a") == b"kept\n"


def test_the_upload_of_a_cancelled_job_is_aborted(b):
    b.start_worker()
    b.put("out/a", b"before")
    with b.s3.relay.hold(is_part) as held:
        job = b.shell("echo after", output="out/a")
        held.wait()
        assert b.s3.uploads(b.bucket) == ["out/a"]
        b.fleet.call("DELETE", f"/jobs/{job}")
    eventually(lambda: b.gateway.events("upload-aborted", job_id=job), deadline=30)
    assert b.s3.uploads(b.bucket) == [] and b.get("out/a") == b"before"
    eventually(lambda: not b.fleet.servers.store().exists("work:uploads"))


def test_jobs_wait_for_a_gateway_and_a_server_that_come_back(g):
    g.put("in/a", b"one")
    job = g.submit("hash", iterations=1, input="in/a", output="out/a")
    g.s3.kill9()
    g.start_worker()
    g.fleet.wait_state(job, "in-progress")
    g.gateway.kill9()
    g.s3.restart()
    g.gateway.start()
    g.gateway.wait_ready()
    assert g.completed(job)["attempt"] == 1 and g.get("out/a") == hashlib.sha512(b"one").digest()


def test_a_server_that_stays_away_costs_attempts_and_is_named(g):
    g.put("in/a", b"one")
    job = g.submit("hash", iterations=1, input="in/a", attempts=2)
    g.s3.kill9()
    g.start_worker(MILLRACE_BLOB_PATIENCE_SECONDS=1)
    assert g.failed(job, "bucket-down", g.address("in/a"))["attempt"] == 2


def test_an_upload_survives_that_redis_loses_everything(g):
    g.start_worker()
    with g.s3.relay.hold(is_part, at_most=1) as held:
        job = g.submit("hash", b"one", iterations=1, output="out/a")
        held.wait()
        g.fleet.servers.store().flushall()
        g.fleet.wait_state(job, "in-progress")
    assert g.completed(job)["written"]["etag"] == g.s3.etag(g.bucket, "out/a")
    assert g.get("out/a") == hashlib.sha512(b"one").digest() and g.s3.uploads(g.bucket) == []


def test_programs_stop_while_the_server_hangs(g):
    g.put("in/a", b"one")
    job = g.submit("hash", iterations=1, input="in/a")
    with g.s3.relay.hold(lambda request: True) as held:
        worker = g.start_worker(MILLRACE_GRACE_SECONDS=0)
        held.wait()
        worker.sigterm()
        worker.wait()
        assert worker.returncode == 0 and g.fleet.job(job)["state"] == "pending"


def test_a_gateway_without_the_buckets_file_is_a_transient_error(g):
    job = g.submit("hash", b"one", iterations=1, output="out/a", attempts=2)
    without = g.start_gateway(MILLRACE_BUCKETS_FILE="")
    g.start_worker(MILLRACE_GATEWAY_URL=without.url, MILLRACE_BLOB_PATIENCE_SECONDS=1,
                   http_proxy=g.gateway.url, no_proxy="")  # no proxy is used for a gateway
    assert g.failed(job, "bucket-down", "MILLRACE_BUCKETS_FILE")["attempt"] == 2


def test_an_upload_that_cannot_be_aborted_is_remembered(g):
    g.start_worker()
    with g.s3.relay.hold(is_part) as held:
        job = g.shell("echo after", output="out/a")
        held.wait()
        g.allow()
        eventually(lambda: g.post("spin", seconds=0, output="out/b", delay=600).status_code == 403)
        g.fleet.call("DELETE", f"/jobs/{job}")
    eventually(lambda: g.gateway.events("upload-not-aborted", job_id=job), deadline=30)
    g.allow(("out/", "write"))
    store = g.fleet.servers.store()
    entry, = store.zrange("work:uploads", 0, -1)

    def is_aborted():
        store.zadd("work:uploads", {entry: 0}, xx=True)  # the next try is due now, not in a minute
        return g.s3.uploads(g.bucket) == []

    eventually(is_aborted, deadline=30)
