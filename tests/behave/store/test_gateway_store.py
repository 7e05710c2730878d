# SPDX-License-Identifier: Apache-2.0
"""A gateway whose Redis is down, has lost its data, or is too new to know every job, and a gateway that stops during an
audit."""

import os
import pathlib
import time

import pytest

from harness import IS_SANITIZED, eventually, refused
from queue_tools import begin_calls, purge
from blob_calls import BYTES, JOB, files, get, put
from group_calls import Group


def test_without_the_store_a_submit_returns_503_and_leaves_no_blob(fleet, servers):
    fleet.start_gateway(MILLRACE_HOLD_SECONDS=0)
    servers.redis.kill9()
    refused(fleet.call("PUT", "/enqueue?iterations=1", data=b"x" * 500000), 503, "store-down")
    eventually(lambda: files(fleet) == [])


@pytest.mark.not_core
def test_without_the_store_the_audit_returns_503(fleet, servers):
    fleet.start_gateway(MILLRACE_HOLD_SECONDS=0)
    servers.redis.kill9()
    refused(fleet.call("GET", "/audit"), 503, "store-down")


@pytest.mark.not_core
def test_without_the_store_a_blob_cannot_be_deleted(fleet, servers):
    fleet.start_gateway(MILLRACE_HOLD_SECONDS=0)
    blob = put(fleet)["id"]
    servers.redis.kill9()
    eventually(lambda: fleet.call("DELETE", f"/blobs/{blob}").status_code == 503, what="the store is down")
    assert get(fleet, blob).content == BYTES


def backdate(fleet, blob, seconds=90000):
    """Changes the blob's file times, as if it had been sealed this many seconds ago."""
    path = next(path for path in files(fleet) if os.path.basename(path) == blob)
    os.utime(path, (time.time() - seconds,) * 2)


@pytest.mark.not_core
def test_a_sweep_removes_old_blobs_that_no_job_needs(fleet, servers):
    gateway = fleet.start_gateway(MILLRACE_RETENTION_SECONDS=120)
    unused, young = put(fleet)["id"], put(fleet, b"young")["id"]
    result = put(fleet, name=f"/{JOB}-3")["id"]  # the result of a job that has no record
    fleet.submit_hash(BYTES)
    needed = ({os.path.basename(path) for path in files(fleet) if not path.endswith(".sum")}
              - {unused, young, result}).pop()
    for blob in (unused, needed, result):
        backdate(fleet, blob)
    gateway.stop()
    other = fleet.start_gateway(MILLRACE_RETENTION_SECONDS=120)
    eventually(lambda: "millrace_blobs 4" in fleet.call("GET", "/metrics", other).text, what="a sweep")
    assert get(fleet, unused, gateway=other).content == BYTES  # the store's epoch is too recent to know every job
    other.stop()
    servers.store().set("epoch", 1000)
    last = fleet.start_gateway(MILLRACE_RETENTION_SECONDS=120)
    eventually(lambda: "millrace_blobs 2" in fleet.call("GET", "/metrics", last).text, what="a sweep that removes")
    for blob, status in ((unused, 404), (result, 404), (needed, 200), (young, 200)):
        get(fleet, blob, status, gateway=last)
    assert last.events("blobs-swept", removed=2, bytes=1024000, left=2)


@pytest.mark.not_core
@pytest.mark.skipif(IS_SANITIZED, reason="a sanitizer must be the first library")
def test_a_gateway_whose_clock_is_ahead_removes_only_stale_uploads(fleet):
    fleet.start_gateway().stop()
    young, stale = (pathlib.Path(fleet.blob_dir, "tmp", name) for name in ("young", "stale"))
    young.touch()
    stale.touch()
    os.utime(stale, (time.time() - 7200,) * 2)
    ahead = fleet.start_gateway(LD_PRELOAD="/usr/$LIB/faketime/libfaketime.so.1", FAKETIME="+2h", NO_FAKE_STAT=1,
                                FAKETIME_DONT_FAKE_MONOTONIC=1)
    eventually(lambda: not stale.exists() and "millrace_blobs 0" in fleet.call("GET", "/metrics", ahead).text)
    assert young.exists()


@pytest.mark.not_core
def test_a_client_continues_from_its_position_in_a_group_after_redis_is_emptied(fleet, servers):
    fleet.start_gateway()
    worker = fleet.start_worker()
    group = Group(fleet)
    first = [group.hash(bytes([n])) for n in range(3)]
    page = {"next": 0}
    seen = []
    while len(seen) < 3:
        page = group.ends(after=page["next"], wait=20)
        seen += [record["id"] for record in page["ends"]]
    assert sorted(seen) == sorted(first)
    worker.stop()
    later = [group.hash(bytes([n])) for n in range(4)]
    fleet.gateways[0].stop()  # a running gateway would restore the records of its jobs
    fleet.gateways.clear()
    servers.store().flushall()
    fleet.start_gateway()
    refused(fleet.call("GET", f"/groups/{group.id}"), 404, "not-found", "lost")
    fleet.start_worker()
    eventually(lambda: fleet.call("GET", f"/groups/{group.id}").status_code == 200)
    found = set()
    while len(found) < 4:
        page = group.ends(after=page["next"], wait=20)
        found |= {record["id"] for record in page["ends"]}
    assert found == set(later) and group.view()["state"] == "ended"
    assert group.view()["jobs"]["accepted"] == 4 and group.close()["state"] == "ended"


def test_a_stopping_gateway_answers_requests_that_wait_for_an_audit(servers, fleet):
    store = servers.store()
    gateway = fleet.start_gateway()
    lost = fleet.submit_alone(b"x")
    purge(servers, "hash")
    store.config_resetstat()
    calls = begin_calls(fleet, ("GET", "/audit"), ("GET", "/audit"))
    # The audit reads the counters twice, the jobs and the oldest job. Then it waits before its second check.
    eventually(lambda: store.info("commandstats").get("cmdstat_fcall", {}).get("calls", 0) >= 8 and lost)
    gateway.sigterm()
    codes = sorted(call.getresponse().status for call in calls)
    assert codes in ([200, 503], [503, 503]) and gateway.wait(15) == 0
