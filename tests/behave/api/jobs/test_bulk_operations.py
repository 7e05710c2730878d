# SPDX-License-Identifier: Apache-2.0
"""Bulk operations (cancel, retry or forget all jobs that match a filter), and pausing a kind."""

import os

import pytest

from cli import REFUSED, USAGE, Client
from harness import eventually, refused
from job_lists import listed
from timing import release, start_holding_worker


@pytest.fixture
def gateway(renewed_fleet):
    return renewed_fleet


def call_json(fleet, method, path, status=200, **query):
    answer = fleet.call(method, path, params=query)
    assert answer.status_code == status, answer.text
    return answer.json()


def submit_unbundled(fleet):
    """Submits a hash with a message of its own: the deadline keeps it out of bundles. The gateway still makes bundles
    for a moment after a worker has stopped. Unpacking them later would restore records, including those that were
    deleted for the next test."""
    return fleet.submit("hash", b"x", iterations=1, deadline=3600)


def failed_jobs(fleet, count, **params):
    """Submits image jobs whose input is not an image, and waits until they have failed."""
    jobs = [fleet.submit("image", b"no picture", **params) for _ in range(count)]
    for job in jobs:
        fleet.wait_state(job, "failed")
    return jobs


def test_a_missing_or_invalid_filter_is_refused_and_changes_nothing(gateway):
    jobs = [gateway.submit_hash(b"x") for _ in range(3)]
    for method, path in ("DELETE", "/jobs"), ("POST", "/jobs/retry"), ("POST", "/jobs/forget"):
        refused(gateway.call(method, path), 400, "bad-parameter", "all jobs")
        refused(gateway.call(method, path + "?dry_run=1"), 400, "bad-parameter", "all jobs")
        refused(gateway.call(method, path + "?knd=hash"), 400, "bad-parameter", "knd")
        refused(gateway.call(method, path + "?kind="), 400, "bad-parameter", "kind has no value")
        refused(gateway.call(method, path + "?kind=hsh"), 400, "bad-parameter", "hsh")
        refused(gateway.call(method, path + "?state=ended"), 400, "bad-parameter", "ended")
    refused(gateway.call("DELETE", "/jobs?state=completed"), 400, "bad-parameter", "pending, in-progress or retrying")
    refused(gateway.call("POST", "/jobs/retry?state=pending"), 400, "bad-parameter", "failed")
    refused(gateway.call("GET", f"/acts/{jobs[0]}"), 404, "not-found")
    assert listed(gateway, state="pending") == jobs[::-1]


@pytest.mark.not_core
def test_cancel_affects_only_live_jobs_that_match(gateway):
    """250 jobs are more than one step of the operation handles."""
    worker = gateway.start_worker()
    done = gateway.submit_hash(b"x")
    gateway.wait_end(done)
    worker.stop()
    jobs = [submit_unbundled(gateway) for _ in range(250)]
    other = gateway.submit("spin", seconds=0)
    counted = call_json(gateway, "DELETE", "/jobs", kind="hash", dry_run=1)
    assert (counted["jobs"], counted["dry_run"], counted["state"]) == (250, True, "done")
    assert listed(gateway, state="cancelled") == []
    answer = call_json(gateway, "DELETE", "/jobs", kind="hash")
    assert (answer["jobs"], answer["refused"], answer["act"]) == (250, 0, "cancel")
    assert gateway.call("GET", answer["links"]["self"]).json() == answer
    assert listed(gateway, state="cancelled") == jobs[::-1]
    assert gateway.job(done)["state"] == "completed" and gateway.job(other)["state"] == "pending"
    gateway.assert_adds_up()


@pytest.mark.not_core
def test_retry_affects_only_failed_jobs_that_match(gateway):
    gateway.start_worker(MILLRACE_BACKOFF_BASE_SECONDS=1)
    slow = [gateway.submit("spin", seconds=60, timeout=1, attempts=1, label="slow") for _ in range(2)]
    broken = failed_jobs(gateway, 3, label="broken")
    for job in slow:
        gateway.wait_state(job, "failed")
    gateway.servers.store().delete(f"in:{broken[0]}")
    answer = call_json(gateway, "POST", "/jobs/retry", label="broken")
    assert (answer["jobs"], answer["refused"]) == (2, 1)
    for job in broken:
        record = eventually(lambda job=job: (r := gateway.job(job)) and r["state"] == "failed" and r)
        assert record["attempt"] == (1 if job == broken[0] else 2)
    answer = call_json(gateway, "POST", "/jobs/retry", state="failed", code="timeout", dry_run=1)
    assert answer["jobs"] == 2 and gateway.job(slow[0])["attempt"] == 1


@pytest.mark.not_core
def test_forget_deletes_records_results_and_blobs(gateway):
    gateway.start_worker(MILLRACE_RESULT_MAX=10_000_000)
    random = {"random": {"rows": 100, "cols": 100, "seed": 1}}
    path, operands = "/matrix_multiplication?tile_m=50&tile_n=100", {"A": random, "B": random}
    product = gateway.call("POST", path, json=operands).json()["id"]
    digest = gateway.submit("hash", bytes(300_000), iterations=1, headers={"Idempotency-Key": "once"})
    spin = gateway.submit("spin", seconds=0)
    for job in product, digest, spin:
        gateway.wait_end(job, deadline=60)
    gateway.submit("spin", seconds=60)
    answer = call_json(gateway, "POST", "/jobs/forget", before="2100-01-01T00:00Z")
    assert answer["jobs"] == 5 and len(listed(gateway)) == 1  # two of them are tiles
    assert gateway.job(product) is None and gateway.job(digest) is None
    store = gateway.servers.store()
    # Ignores blob keys, and the markers that a forgotten job leaves for two minutes.
    left = [key for key in store.keys("*") if not key.startswith("blob:") and
            not (key.startswith("job:") and store.hkeys(key) == ["forgotten"])]
    assert not [key for key in left if any(job in key for job in (product, digest, spin))]
    eventually(lambda: not [name for _, _, names in os.walk(gateway.blob_dir) for name in names], deadline=30,
               what="no blob is left")
    assert call_json(gateway, "POST", "/jobs/forget", kind="hash")["jobs"] == 0
    assert gateway.submit("hash", b"other", iterations=1, headers={"Idempotency-Key": "once"})
    gateway.assert_adds_up()


@pytest.mark.not_core
def test_another_gateway_finishes_an_interrupted_operation(gateway):
    jobs = [submit_unbundled(gateway) for _ in range(5)]
    store = gateway.servers.store()
    operation = "019b0000-0000-7000-8000-000000000001"
    store.hset(f"act:{operation}", mapping={"verb": "cancel", "filter": '{"kind":"hash"}', "dry": 0, "jobs": 7,
                                            "refused": 0, "score": 10**13, "last": ""})
    store.zadd("works", {f"act:{operation}": 1})  # the gateway that ran its first steps has died
    eventually(lambda: gateway.call("GET", f"/acts/{operation}").json()["state"] == "done", deadline=30,
               what="the operation is done")
    assert gateway.call("GET", f"/acts/{operation}").json()["jobs"] == 12
    assert listed(gateway, state="cancelled") == jobs[::-1]


def test_the_cli_has_bulk_operations_pause_and_resume(gateway):
    jobs = [submit_unbundled(gateway) for _ in range(3)]
    client = Client(gateway.gateways[0].url)
    assert client.out("cancel", "--kind", "hash", "--dry-run") == "3 jobs would be cancelled"
    assert client.out("cancel", "--kind", "hash") == "3 jobs cancelled"
    assert client.json("forget", "--kind", "hash")["jobs"] == 3 and gateway.job(jobs[0]) is None
    client.run("cancel", status=USAGE)
    client.run("retry", jobs[0], "--kind", "hash", status=USAGE)
    client.run("retry", "--kind", "hsh", status=REFUSED)
    assert "paused" in client.out("pause", "hash")
    assert "hash" in client.out("resume", "hash")
    client.run("pause", "hsh", status=REFUSED)


# ---- pausing a kind --------------------------------------------------------------------------------


@pytest.mark.not_core
def test_a_paused_kind_finishes_running_jobs_and_starts_no_new_ones(gateway):
    worker = start_holding_worker(gateway, MILLRACE_SLOTS=2, MILLRACE_KINDS="spin,hash")
    running = gateway.submit("spin", seconds=2)
    gateway.wait_state(running, "in-progress")
    since = call_json(gateway, "POST", "/kinds/spin/pause")["paused"]
    assert since and call_json(gateway, "POST", "/kinds/spin/pause")["paused"] == since
    waiting = gateway.submit("spin", seconds=0)
    release(worker)
    assert gateway.wait_end(running)["state"] == "completed"
    assert gateway.wait_end(gateway.submit_hash(b"x"))["state"] == "completed"  # other kinds still run
    assert gateway.stats()["queues"]["spin"]["paused"] == since
    assert 'millrace_kind_paused{kind="spin"} 1\n' in gateway.call("GET", "/metrics").text
    eventually(lambda: gateway.job(waiting).get("blocked", {}).get("code") == "paused", what="the job is blocked")
    assert gateway.job(waiting)["state"] == "pending"
    # The paused queue has no consumer, even after the gateway and the worker have restarted.
    worker.stop()
    gateway.gateways[0].stop()
    gateway.gateways[0].start()
    gateway.gateways[0].wait_ready()
    worker.start()
    worker.wait_ready()
    eventually(lambda: spin_queue_counts(gateway) == (1, 0), what="the queue has the message and no consumer")
    assert gateway.wait_end(gateway.submit_hash(b"x"))["state"] == "completed"
    assert gateway.job(waiting)["state"] == "pending"
    assert call_json(gateway, "POST", "/kinds/spin/resume") == {"kind": "spin", "paused": None}
    assert gateway.wait_end(waiting)["state"] == "completed"
    refused(gateway.call("POST", "/kinds/nothing/pause"), 404, "not-found")


def test_a_kind_without_jobs_can_be_paused(gateway):
    call_json(gateway, "POST", "/kinds/image/pause")
    assert gateway.stats()["queues"]["image"]["paused"]
    gateway.assert_adds_up()


def spin_queue_counts(fleet):
    """Returns (messages, consumers)."""
    with fleet.servers.amqp() as connection:
        queue = connection.channel().queue_declare("millrace.spin", passive=True).method
        return queue.message_count, queue.consumer_count


def test_a_worker_that_learns_of_a_pause_before_it_consumes_becomes_ready(gateway):
    servers = gateway.servers
    gateway.call("POST", "/kinds/hash/pause")
    servers.rabbitmq.sigstop()
    try:
        worker = gateway.start_worker(wait=False, MILLRACE_KINDS="hash")
        eventually(lambda: servers.store().zcard("workers"), deadline=30, what="a heartbeat")
    finally:
        servers.rabbitmq.sigcont()
    worker.wait_ready()
    gateway.call("POST", "/kinds/hash/resume")
    assert gateway.wait_end(submit_unbundled(gateway))["state"] == "completed"


def test_the_store_refuses_a_claim_for_a_paused_kind(gateway):
    """This stops a worker that has not learned of the pause yet."""
    gateway.servers.store().hset("paused", "hash", 1)
    job = submit_unbundled(gateway)  # a job in a bundle is not claimed
    worker = gateway.start_worker(MILLRACE_KINDS="hash")
    eventually(lambda: not worker.events("job-started") and gateway.job(job)["state"] == "pending" and
               gateway.servers.store().hget("paused", "hash"), what="the job stays pending")
    gateway.servers.store().delete("paused")
    assert gateway.wait_end(job)["state"] == "completed"
