# SPDX-License-Identifier: Apache-2.0
"""Bundles: small jobs share one message, and each job behaves as if it had its own."""

import contextlib
import hashlib
import json
import os
import re
import signal
import threading
import uuid

import large_bundles
import pika
import pytest
import requests

from harness import LONG, eventually, refused
from queue_tools import publish_products

QUEUE = "millrace.hash.bundles"


def digest(data, iterations=1):
    for _ in range(iterations):
        data = hashlib.sha512(data).digest()
    return data.hex()


@pytest.fixture
def fleet(servers, make_fleet):
    fleet = make_fleet(servers)
    fleet.start_gateway()
    return fleet


def start_worker(fleet, **settings):
    worker = fleet.start_worker(**settings)
    fleet.await_bundles()
    return worker


def submit_many(fleet, count, clients=8, headers=lambda i: {}, halfway=lambda: None, **params):
    """Submits hashes from several clients at once, one of which calls halfway(). Returns {id: input}."""
    jobs, url = {}, fleet.gateways[0].url

    def client(number):
        with requests.Session() as session:
            for i in range(number, count, clients):
                if i == count // 2:
                    halfway()
                data = f"{i} of {count}".encode()
                answer = session.post(f"{url}/jobs/hash", params={"iterations": 2, **params}, data=data,
                                      headers=headers(i))
                assert answer.status_code == 202, answer.text
                jobs[answer.json()["id"]] = data
    threads = [threading.Thread(target=client, args=(number,)) for number in range(clients)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(jobs) == count
    return jobs


def check_results(fleet, jobs):
    for job, data in jobs.items():
        assert fleet.result(job, params={"wait": 30}).json()["value"] == digest(data, 2)


def test_concurrent_small_jobs_share_bundles(fleet):
    worker = start_worker(fleet, MILLRACE_SLOTS=2)
    jobs = submit_many(fleet, 400)
    check_results(fleet, jobs)
    eventually(lambda: {event["job_id"] for event in worker.events("job-completed")} >= set(jobs), what="the log")
    logged = [event for event in worker.events("job-completed") if event["job_id"] in jobs]
    assert len(logged) == 400 and len({event["bundle"] for event in logged}) < 400
    fleet.assert_adds_up()


@pytest.mark.not_core
def test_bundled_hashes_with_different_iteration_counts_are_correct(fleet):
    """There are more jobs than one SIMD pass holds, and neighbouring pairs have equal parameters."""
    start_worker(fleet, MILLRACE_SLOTS=1)
    inputs = [(f"input {i}", 1 + i // 2 * 37 % 500) for i in range(100)] + [("long", 5000), ("", 2049)]
    lines = [json.dumps({"kind": "hash", "params": {"iterations": rounds}, "input": text}) for text, rounds in inputs]
    answers = fleet.call("POST", "/jobs", data="\n".join(lines) + "\n").text.splitlines()
    for answer, (text, rounds) in zip(answers, inputs, strict=True):
        result = fleet.result(json.loads(answer)["id"], params={"wait": 30})
        assert result.json()["value"] == digest(text.encode(), rounds)
    jobs = {json.loads(answer)["id"] for answer in answers}
    eventually(lambda: {event["job_id"] for event in fleet.events("job-completed")} >= jobs, what="the log")
    logged = [event for event in fleet.events("job-completed") if event["job_id"] in jobs]
    assert len({event["bundle"] for event in logged}) < len(inputs) / 4


@pytest.mark.not_core
def test_an_invalid_job_fails_alone_among_jobs_with_the_same_parameters(fleet, servers):
    start_worker(fleet, MILLRACE_SLOTS=1)
    inputs = {str(uuid.uuid4()): range(2, 2 + count) for count in (2, 1, 2)}
    publish_products(servers, inputs)
    states = [eventually(lambda job=job: fleet.job(job)) and fleet.wait_end(job)["state"] for job in inputs]
    assert states == ["completed", "failed", "completed"]


@pytest.mark.not_core
def test_bundled_jobs_keep_their_idempotency_keys_and_groups(fleet):
    start_worker(fleet, MILLRACE_SLOTS=2)
    group = fleet.call("POST", "/groups").json()["id"]
    jobs = submit_many(fleet, 200, headers=lambda i: {"Idempotency-Key": f"key {i}"}, group=group)
    again = submit_many(fleet, 200, headers=lambda i: {"Idempotency-Key": f"key {i}"}, group=group)
    assert again == jobs
    check_results(fleet, jobs)
    seen = fleet.call("GET", f"/groups/{group}").json()
    assert seen["jobs"]["completed"] == 200
    fleet.assert_adds_up()


def depth(fleet, queue):
    with fleet.servers.amqp() as connection:
        return connection.channel().queue_declare(queue, passive=True).method.message_count


def submit_batch(fleet, count, iterations=2):
    return large_bundles.submit_batch(fleet, *[32] * count, iterations=iterations)


def backlog_without_a_worker(fleet):
    """Returns jobs that wait in bundles, and the number of all jobs. A gateway that has just started sends none."""
    jobs = {}

    def bundled():
        singles, more = depth(fleet, "millrace.hash"), submit_batch(fleet, 20)
        jobs.update(more)
        return depth(fleet, "millrace.hash") == singles and depth(fleet, QUEUE) and more
    return eventually(bundled, what="bundles"), len(jobs)


def await_completed(fleet, count):
    eventually(lambda: fleet.stats()["jobs"]["completed"] == count, deadline=120, what="all jobs are completed")
    fleet.assert_adds_up()


def test_without_a_worker_tiny_jobs_wait_in_bundles(fleet):
    jobs, count = backlog_without_a_worker(fleet)
    eventually(lambda: fleet.call("GET", "/scaling").json()["kinds"]["hash"]["waiting"] == count, what="all jobs wait")
    assert fleet.call("GET", "/scaling").json()["kinds"]["hash"]["slots"] >= 1
    eventually(lambda: fleet.stats()["queues"]["hash"]["ready"] == count, what="all jobs are ready")
    assert fleet.call("GET", "/audit").json()["ok"]
    [longer] = submit_batch(fleet, 1, iterations=10_000)
    assert "params" in fleet.job(longer), "only a job with its own message has them"
    cancelled, _ = jobs.popitem()
    assert fleet.call("DELETE", f"/jobs/{cancelled}").status_code == 202
    fleet.start_worker()
    await_completed(fleet, count)
    check_results(fleet, jobs)
    assert fleet.job(cancelled)["state"] == "cancelled"


@pytest.mark.not_core
def test_workers_that_run_once_take_a_bundle_each(fleet):
    jobs, count = backlog_without_a_worker(fleet)
    while (before := fleet.stats()["jobs"]["completed"]) < count:
        assert fleet.start_worker("--once", wait=False, MILLRACE_KINDS="hash").wait(60) == 0
        assert fleet.stats()["jobs"]["completed"] > before
    check_results(fleet, jobs)


@pytest.mark.not_core
def test_waiting_bundles_outlast_the_gateway_and_the_data_of_redis(fleet, servers):
    jobs, count = backlog_without_a_worker(fleet)
    fleet.gateways.pop().kill9()
    servers.store().flushall()
    fleet.start_gateway()
    eventually(lambda: fleet.call("GET", "/scaling").json()["kinds"]["hash"]["slots"], what="a worker is asked for")
    fleet.start_worker()
    await_completed(fleet, count)
    check_results(fleet, jobs)


@pytest.mark.not_core
def test_a_new_worker_runs_no_bundle_of_a_paused_kind(fleet):
    jobs = queue_bundles(fleet, 20)
    assert fleet.call("POST", "/kinds/hash/pause").ok
    worker = fleet.start_worker()
    fleet.wait_end(fleet.submit("spin", b"", seconds=0.3))
    assert {fleet.job(job)["state"] for job in jobs} == {"pending"} and not worker.events("job-completed", kind="hash")
    assert fleet.call("POST", "/kinds/hash/resume").ok
    check_results(fleet, jobs)


@pytest.mark.not_core
@pytest.mark.long_form
def test_no_job_is_lost_when_a_worker_is_killed(fleet):
    worker = start_worker(fleet, MILLRACE_SLOTS=2)
    count = 1000 if LONG else 300
    jobs = submit_many(fleet, count, halfway=worker.kill9)
    fleet.start_worker(MILLRACE_SLOTS=2)
    check_results(fleet, jobs)
    fleet.assert_adds_up()


@pytest.mark.not_core
def test_no_job_is_lost_when_an_executor_is_killed(fleet):
    worker = start_worker(fleet, MILLRACE_SLOTS=1)
    executor = worker.executors()[0]
    os.kill(executor, signal.SIGSTOP)  # so that it holds a bundle when it is killed
    jobs = {}
    submitter = threading.Thread(target=lambda: jobs.update(submit_many(fleet, 100)))
    submitter.start()
    eventually(lambda: fleet.stats()["jobs"]["pending"] > 10, what="pending jobs")
    with contextlib.suppress(ProcessLookupError):  # on a busy machine the worker has killed it by now
        os.kill(executor, signal.SIGKILL)
    submitter.join()
    check_results(fleet, jobs)
    fleet.assert_adds_up()


@pytest.mark.not_core
def test_the_audit_counts_a_job_that_a_worker_holds_without_a_claim(fleet):
    worker = start_worker(fleet, MILLRACE_SLOTS=1)
    jobs = {}

    def audit_while_held():
        """Returns the audit report, or None if the bundle timed out first, as it may on a busy machine."""
        executor = worker.executors()[0]
        os.kill(executor, signal.SIGSTOP)
        job = fleet.submit("hash", b"held", iterations=2)
        jobs[job] = b"held"
        eventually(lambda: fleet.stats()["queues"]["hash"]["ready"] == 0 and
                   fleet.stats()["workers"][0]["queues"]["hash"]["held"] == 1, what="the worker reports the held job")
        report = fleet.call("GET", "/audit").json()
        is_held = executor in worker.executors()
        with contextlib.suppress(ProcessLookupError):
            os.kill(executor, signal.SIGCONT)
        fleet.wait_end(job)
        return report if is_held else None
    report = eventually(audit_while_held, deadline=60)
    assert report["ok"] and report["kinds"]["hash"]["messages"] == 1, report
    check_results(fleet, jobs)


def frozen_worker(fleet):
    """Starts a worker and stops it with SIGSTOP. Stopping only the executor is not enough, because the worker
    replaces it after 5 s."""
    worker = start_worker(fleet, MILLRACE_SLOTS=1)
    worker.sigstop()
    return worker


def queue_bundles(fleet, count):
    """Leaves jobs queued in bundles. Their worker is dead."""
    worker = frozen_worker(fleet)
    jobs = submit_many(fleet, count)
    worker.kill9()
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        eventually(lambda: channel.queue_declare(QUEUE, passive=True).method.consumer_count == 0,
                   what="the broker has requeued the worker's messages")
    return jobs


@pytest.mark.not_core
def test_the_last_heartbeat_of_a_killed_worker_does_not_hide_a_loss_from_the_audit(fleet, servers):
    worker = start_worker(fleet, MILLRACE_SLOTS=1)
    os.kill(worker.executors()[0], signal.SIGSTOP)
    job = fleet.submit("hash", b"lost", iterations=2)
    eventually(lambda: fleet.stats()["workers"][0]["queues"]["hash"]["held"] == 1 and
               fleet.stats()["queues"]["hash"]["ready"] == 0, what="the worker reports the held job")
    worker.kill9()
    with servers.amqp() as connection:
        channel = connection.channel()
        eventually(lambda: channel.queue_purge(QUEUE).method.message_count, what="the bundle is requeued")
    assert [each["id"] for each in fleet.call("GET", "/audit").json()["exceptions"]] == [job]


@pytest.mark.not_core
def test_a_single_job_after_a_burst_does_not_linger_forever(fleet):
    start_worker(fleet)
    jobs = submit_many(fleet, 330, clients=32)
    jobs[fleet.submit("hash", b"last", iterations=2)] = b"last"
    check_results(fleet, jobs)


@pytest.mark.not_core
def test_stats_and_audit_count_the_jobs_in_queued_bundles(fleet, servers):
    jobs = queue_bundles(fleet, 50)
    eventually(lambda: fleet.stats()["queues"]["hash"]["ready"] == len(jobs), what="all jobs are ready")
    report = fleet.call("GET", "/audit").json()
    assert report["ok"] and report["unchecked"] == [], report
    assert report["kinds"]["hash"] == {"live": len(jobs), "messages": len(jobs), "outbox": 0, "leases": 0}
    with servers.amqp() as connection:
        connection.channel().queue_purge(QUEUE)
        connection.channel().queue_purge("millrace.hash")  # the jobs that were not bundled
    report = fleet.call("GET", "/audit").json()
    assert {each["id"] for each in report["exceptions"]} == set(jobs) and not report["ok"]


@pytest.mark.not_core
def test_cancelling_a_bundled_job_does_not_affect_the_others(fleet):
    worker = frozen_worker(fleet)
    jobs = submit_many(fleet, 50)
    cancelled = list(jobs)[::5]
    for job in cancelled:
        assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202
    worker.sigcont()
    check_results(fleet, {job: data for job, data in jobs.items() if job not in cancelled})
    assert {fleet.job(job)["state"] for job in cancelled} == {"cancelled"}
    fleet.assert_adds_up()


@pytest.mark.not_core
def test_a_worker_dead_letters_a_malformed_bundle(fleet, servers):
    worker, before = start_worker(fleet, MILLRACE_SLOTS=1), counted_as_dead(fleet)
    with servers.amqp() as connection:
        line = b'55\n{"id":"%s","body":0}\n'
        for body in b"", b"12\n{}", b"x", line % str(uuid.uuid4()).encode() + line % (b"?" * 36):
            properties = pika.BasicProperties(message_id=str(uuid.uuid4()), delivery_mode=2)
            connection.channel().basic_publish("", QUEUE, body, properties)
    eventually(lambda: len(worker.events("message-dead")) == 4, what="four dead messages")
    eventually(lambda: counted_as_dead(fleet) == before + 4, what="the metric counts them")
    letters = fleet.call("GET", "/dead").json()["dead"]
    assert [(letter["kind"], "jobs" in letter) for letter in letters] == [("hash", False)] * 4
    refused(fleet.call("POST", f"/dead/{letters[0]['id']}/replay"), 409, "wrong-state", "still no job")


def counted_as_dead(fleet):
    return int(re.search(r"^millrace_dead_messages_total (\d+)", fleet.call("GET", "/metrics").text, re.M)[1])


@pytest.mark.not_core
def test_the_jobs_of_a_dead_bundle_are_listed_and_run_when_it_is_replayed(fleet, servers):
    """A foreign consumer rejects the bundles. A job that is cancelled before the replay does not run."""
    jobs = queue_bundles(fleet, 60)
    with servers.amqp() as connection:
        channel = connection.channel()
        rejected = 0
        while (got := channel.basic_get(QUEUE))[0]:
            channel.basic_nack(got[0].delivery_tag, requeue=False)
            rejected += 1
        letters = eventually(lambda: len(dead := fleet.call("GET", "/dead").json()["dead"]) == rejected and dead,
                             what="all dead bundles")
    biggest = max(letters, key=lambda letter: len(letter["jobs"]))
    assert set(biggest["jobs"]) <= set(jobs) and len(biggest["jobs"]) > 1 and biggest["kind"] == "hash"
    cancelled, *others = biggest["jobs"]
    assert fleet.call("DELETE", f"/jobs/{cancelled}").status_code == 202
    answer = fleet.call("POST", f"/dead/{biggest['id']}/replay")
    assert answer.status_code == 202 and answer.json() == {"id": biggest["id"], "kind": "hash", "jobs": others}
    fleet.start_worker()
    check_results(fleet, {job: jobs[job] for job in others})
    assert fleet.job(cancelled)["state"] == "cancelled"
    left = fleet.call("GET", "/dead").json()
    assert biggest["id"] not in [letter["id"] for letter in left["dead"]] and left["count"] == len(letters) - 1
    fleet.assert_adds_up()
