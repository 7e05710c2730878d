# SPDX-License-Identifier: Apache-2.0
"""A fleet keeps spare copies, and publishes lost messages again. The tests move the stored times back to save the
waits; faults/test_broker_loses_data.py has the real times."""

import contextlib
import json
import pathlib
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from callers import Caller, KeyFile
from large_bundles import assert_hashed
from lost_jobs import hurry, pass_time
from queue_tools import audit, purge, queue_length

from harness import eventually
from proxy import Proxy

KIB = 1024
BASIC_ACK = bytes([0, 60, 0, 80])  # class and method of a confirm


def submit_hashes(fleet, *sizes):
    inputs = [random.Random(number).randbytes(size) for number, size in enumerate(sizes)]
    return {fleet.submit_alone(data): data for data in inputs}


def republished(fleet):
    return {line["job_id"] for line in fleet.events("message-lost")}


def spare_blobs(fleet, job=""):
    return [path for path in pathlib.Path(fleet.blob_dir).glob(f"??/{job}*") if not path.suffix and len(path.name) > 36]


def test_purged_jobs_run_from_their_copies(fleet):
    fleet.start_gateway()
    jobs = submit_hashes(fleet, 0, 10, 16 * KIB, 16 * KIB + 1, 256 * KIB, 300 * KIB)
    assert len(spare_blobs(fleet)) == 2 and audit(fleet)["without_copy"] == 0
    for job in jobs:
        assert fleet.call("GET", f"/blobs?prefix={job}").json() == {"blobs": []}, "a name would reveal the input"
    purge(fleet.servers, "hash")
    hurry(fleet, lambda: republished(fleet))
    fleet.start_worker()
    assert_hashed(fleet, jobs)
    assert republished(fleet) == set(jobs)
    eventually(lambda: not spare_blobs(fleet) and not fleet.servers.store().keys("work:spares*"), 30, every=0.3)


@pytest.mark.not_core
def test_the_jobs_of_purged_bundles_run_from_their_copies(fleet):
    store = fleet.servers.store()
    fleet.start_gateway()
    line = json.dumps({"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": "0-99"})
    jobs = {}

    def sends_bundles():
        answers = fleet.call("POST", "/jobs", data=line).text.splitlines()
        jobs.update({json.loads(answer)["id"]: b"%d" % number for number, answer in enumerate(answers)})
        return queue_length(fleet.servers, "millrace.hash.bundles")
    eventually(sends_bundles, 30, every=0.5)
    assert audit(fleet)["without_copy"] == 0
    eventually(lambda: store.hlen("work:spares") == len(jobs), 30)
    purge(fleet.servers, "hash.bundles")
    purge(fleet.servers, "hash")
    hurry(fleet, lambda: republished(fleet) == set(jobs))
    fleet.start_worker()
    assert_hashed(fleet, dict(list(jobs.items())[::13]))


@pytest.mark.not_core
def test_a_job_is_freed_whose_message_a_cancelled_consumer_keeps(fleet):
    """A dead broker of a cluster leaves this behind: a message that is neither ready nor held by any worker."""
    fleet.start_gateway()
    jobs = submit_hashes(fleet, 10)
    with fleet.servers.amqp() as connection:
        assert connection.channel().basic_get("millrace.hash")[1].message_id in jobs
        hurry(fleet, lambda: republished(fleet))
        fleet.start_worker()
        assert_hashed(fleet, jobs)
    eventually(lambda: fleet.events("job-ended-before"), what="the first message is dropped")


@pytest.mark.not_core
def test_healthy_jobs_that_wait_for_ten_minutes_get_no_second_message(fleet):
    fleet.start_gateway()
    submit_hashes(fleet, *[10] * 20, 100 * KIB)
    pass_time(fleet.servers.store(), 600_000)
    looks = iter([False, False, True])
    hurry(fleet, lambda: next(looks))
    assert not republished(fleet) and queue_length(fleet.servers, "millrace.hash") == 21


@pytest.mark.not_core
def test_a_damaged_copy_is_not_run(fleet):
    fleet.start_gateway()
    job, = submit_hashes(fleet, 100 * KIB)
    path, = spare_blobs(fleet, job)
    path.chmod(0o600)
    path.write_bytes(path.read_bytes()[:-8] + b"damaged!")
    purge(fleet.servers, "hash")
    hurry(fleet, lambda: fleet.events("spare-copy-unreadable", job_id=job))
    assert not republished(fleet)


@pytest.mark.not_core
def test_a_job_without_room_for_a_copy_is_accepted_counted_and_explained(fleet):
    fleet.start_gateway(MILLRACE_BLOB_DIR="", MILLRACE_KEPT_MAX=150 * KIB)
    kept, bare = submit_hashes(fleet, 100 * KIB, 100 * KIB)
    assert audit(fleet)["without_copy"] == 1 and fleet.events("spare-copies-missing", jobs=1)
    purge(fleet.servers, "hash")
    hurry(fleet, lambda: republished(fleet) == {kept})
    why = fleet.call("GET", f"/jobs/{bare}/why").json()
    assert why["reason"] == "suspected" and "no copy" in why["says"]
    assert [line["id"] for line in audit(fleet)["exceptions"]] == [bare]


@pytest.mark.not_core
def test_copies_go_to_blobs_when_redis_has_no_room_and_give_way_to_an_upload(fleet):
    fleet.start_gateway(MILLRACE_KEPT_MAX=0, MILLRACE_BLOB_QUOTA=4096 * KIB)
    jobs = submit_hashes(fleet, 10, 8 * KIB, *[256 * KIB] * 8)
    assert len(spare_blobs(fleet)) == 9
    jobs |= submit_hashes(fleet, 2500 * KIB)
    assert 0 < audit(fleet)["without_copy"] < 9
    fleet.start_worker()
    assert_hashed(fleet, jobs)


@pytest.mark.not_core
def test_a_repeated_request_saves_the_copy_that_the_first_has_not(fleet):
    fleet.start_gateway()
    store, key = fleet.servers.store(), {"Idempotency-Key": "once"}
    job = fleet.submit_hash(b"x", headers=key)
    store.delete(*store.keys("work:spares*"))
    assert fleet.submit_hash(b"x", headers=key) == job and audit(fleet)["without_copy"] == 0


@pytest.mark.not_core
def test_a_relaxed_gateway_syncs_no_blob_for_a_copy(fleet):
    fleet.start_gateway(MILLRACE_DURABILITY="relaxed", MILLRACE_KEPT_MAX=150 * KIB)
    submit_hashes(fleet, 100 * KIB, 100 * KIB)
    assert not spare_blobs(fleet) and audit(fleet)["without_copy"] == 1


@pytest.mark.not_core
def test_copies_that_cannot_refill_the_reserve_stay_until_half_of_it_is_used(fleet):
    fleet.start_gateway(MILLRACE_BLOB_QUOTA=16384 * KIB)  # the reserve begins at 14 MiB
    submit_hashes(fleet, 20 * KIB)
    for size, without_copy in (14400 * KIB, 0), (1200 * KIB, 1):
        assert fleet.call("PUT", "/blobs", data=bytes(size)).status_code == 201
        assert audit(fleet)["without_copy"] == without_copy


@pytest.mark.not_core
@pytest.mark.parametrize("query", ["reuse=1", "result={earlier}/file"])
def test_a_job_whose_repeat_may_differ_has_a_copy_although_its_gateway_died(servers, make_fleet, tmp_path, query):
    keys, environments = KeyFile(tmp_path / "keys"), tmp_path / "environments.json"
    keys.write(keys.line("ann"))
    environments.write_text(json.dumps({"python": {"interpreter": "/usr/bin/python3"}}))
    fleet = make_fleet(servers, MILLRACE_API_KEY_FILE=keys.path, MILLRACE_ENVIRONMENTS_FILE=environments)
    ann, store = Caller(fleet, "ann"), servers.store()
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="hash,run")
    path = "/jobs/run?arg=sleep&arg=600&" + query.format(earlier=ann.job())
    request = {"data": bytes(20 * KIB), "headers": {"Idempotency-Key": "once"}}
    with contextlib.closing(Proxy(servers.amqp_port)) as broker, ThreadPoolExecutor() as threads:
        first = fleet.start_gateway(MILLRACE_AMQP_URL=broker.url(servers.amqp_url), MILLRACE_CONFIRM_DEADLINE_MS=30_000)
        broker.edit = lambda data: b"" if BASIC_ACK in data else data
        threads.submit(ann, "POST", path, gateway=first, **request)
        eventually(lambda: store.zcard("ix:run"), 30, what="the worker's claim counts the job")
        first.kill9()
    job = ann.made("POST", path, **request)
    assert store.zrange("ix:run", 0, -1) == [job] and store.hexists("work:spares", job)
    ann("DELETE", f"/jobs/{job}")
