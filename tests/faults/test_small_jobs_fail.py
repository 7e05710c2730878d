# SPDX-License-Identifier: Apache-2.0
"""Each program and server is killed during a stream of small jobs, some in bundles and some prefetched by a worker."""

import contextlib
import hashlib
import json
import os
import re
import signal
import uuid
from concurrent.futures import ThreadPoolExecutor

import pika
import pytest

from harness import LONG, eventually
from proxy import Proxy

JOBS = 400 if LONG else 200
QUEUE = "millrace.hash.bundles"
FINISHED = re.compile(rb"ok\r\n\$1\r\n[aob]\r\n")  # Redis's reply to the finish of a one-job bundle


def kill_gateway(fleet):
    fleet.gateways[0].kill9()
    fleet.gateways[0].start()
    fleet.gateways[0].wait_ready()


def kill_worker(fleet):
    fleet.workers[0].kill9()
    fleet.start_worker(MILLRACE_SLOTS=2)


def kill_broker(fleet):
    fleet.servers.rabbitmq.restart()


def kill_store(fleet):
    fleet.servers.redis.restart()


@pytest.mark.not_core
@pytest.mark.parametrize("kill", [kill_gateway, kill_worker, kill_broker, kill_store])
@pytest.mark.long_form
def test_each_job_completes_once(fleet, kill):
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    first = fleet.await_bundles()

    def send(number):
        """Retries until the job is accepted. Every second job has a deadline, and so is not bundled."""
        def accepted():
            answer = fleet.call("POST", "/jobs/hash?iterations=1" + "&deadline=3600" * (number % 2),
                                data=b"%d" % number,
                                headers={"Idempotency-Key": f"job {number}"})
            return answer.ok and answer.json()["id"]
        return eventually(accepted, deadline=90, every=0.2)

    with ThreadPoolExecutor(16) as clients:
        sent = [clients.submit(send, number) for number in range(JOBS)]
        sent[JOBS // 3].result()
        kill(fleet)
    for number, job in enumerate(future.result() for future in sent):
        assert fleet.wait_end(job, 90)["state"] == "completed"
        assert fleet.result(job).json()["value"] == hashlib.sha512(b"%d" % number).hexdigest()
    assert fleet.stats()["jobs"]["completed"] == JOBS + first
    fleet.assert_adds_up()


# ---- faults at a specific step of a bundle


@pytest.fixture
def to_broker(servers):
    proxy = Proxy(servers.amqp_port)
    yield proxy
    proxy.close()


def submit_batch(fleet, count=20):
    """Submits a batch and returns the ids. Each job's input is its index."""
    line = {"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": f"0-{count - 1}"}
    answer = fleet.call("POST", "/jobs", data=json.dumps(line) + "\n")
    return [json.loads(each)["id"] for each in answer.text.splitlines()]


def assert_completed_once(fleet, jobs, others):
    for number, job in enumerate(jobs):
        eventually(lambda job=job: (fleet.job(job) or {}).get("state") == "completed", deadline=30)
        assert fleet.result(job).json()["value"] == hashlib.sha512(b"%d" % number).hexdigest()
        assert fleet.job(job)["losses"] == 0
    counts = fleet.assert_adds_up()
    assert counts["accepted"] == counts["completed"] == len(jobs) + others


def resume(executor):
    with contextlib.suppress(ProcessLookupError):  # on a busy machine, the bundle may have timed out
        os.kill(executor, signal.SIGCONT)


def hold_bundles(fleet):
    """Stops the executor and submits a batch. Returns the jobs and the executor's pid."""
    executor = fleet.workers[0].executors()[0]
    os.kill(executor, signal.SIGSTOP)
    return submit_batch(fleet), executor


def test_a_job_completes_if_the_gateway_is_killed_before_the_confirm(fleet, servers, to_broker):
    """The worker then creates the job's record."""
    gateway = fleet.start_gateway(MILLRACE_AMQP_URL=to_broker.url(servers.amqp_url), MILLRACE_CONFIRM_DEADLINE_MS=30000)
    worker = fleet.start_worker()
    first = fleet.await_bundles()
    to_broker.edit = lambda data: b""
    with ThreadPoolExecutor(1) as client:
        sent = client.submit(fleet.submit_hash, b"0")
        try:
            job = eventually(lambda: worker.events("job-completed")[first:])[0]["job_id"]
        finally:
            gateway.kill9()
    assert sent.exception()
    fleet.gateways.remove(gateway)
    fleet.start_gateway()
    assert_completed_once(fleet, [job], first)


@pytest.mark.not_core
def test_jobs_complete_once_if_the_confirm_of_their_bundle_is_lost(fleet, servers, to_broker):
    """The jobs also go to the outbox, and so have two messages each."""
    fleet.start_gateway(MILLRACE_AMQP_URL=to_broker.url(servers.amqp_url), MILLRACE_CONFIRM_DEADLINE_MS=500)
    fleet.start_worker()
    first = fleet.await_bundles()
    to_broker.edit = lambda data: b""
    jobs, executor = hold_bundles(fleet)
    assert fleet.stats()["outbox"]["count"]
    to_broker.edit = lambda data: data
    to_broker.cut()
    eventually(lambda: not fleet.stats()["outbox"]["count"], deadline=30)
    resume(executor)
    assert_completed_once(fleet, jobs, first)


def test_a_job_completes_once_if_the_worker_is_killed_between_finish_and_ack(fleet, servers, to_broker):
    fleet.start_gateway()
    worker = fleet.start_worker(MILLRACE_AMQP_URL=to_broker.url(servers.amqp_url))
    first = fleet.await_bundles()
    to_broker.black_hole = True
    job = fleet.submit_hash(b"0")
    record = fleet.wait_end(job)
    bundle = eventually(lambda: worker.events("job-completed", job_id=job))[0]["bundle"]
    worker.kill9()
    to_broker.cut()
    second = fleet.start_worker()
    eventually(lambda: servers.store().exists(f"begun:{bundle}"))
    second.sigterm()
    assert second.wait(30) == 0 and not second.events("job-completed")
    assert fleet.job(job) == record
    assert_completed_once(fleet, [job], first)


def publish_bundle(servers, job):
    """Publishes a bundle of one job with the input 0, as docs/internals/messages.md describes. Returns its id."""
    store, bundle = servers.store(), str(uuid.uuid4())
    now = store.time()[0] * 1000
    packed = json.dumps({"id": job, "created": now, "params": '{"iterations":1}', "body": 1}) + "\n0"
    with servers.amqp() as connection:
        connection.channel().basic_publish("", QUEUE, f"{len(packed)}\n{packed}", pika.BasicProperties(
            message_id=bundle, type="hash.bundles", headers={"created": now, "epoch": int(store.get("epoch"))}))
    return bundle


def lose_two_replies(servers, to_store, job):
    """Publishes the job in two bundles and drops Redis's replies to both finishes. Returns False if the worker gave up
    on the connection before the second one."""
    dropped = []
    to_store.edit = lambda data: dropped.append(data) or b""
    try:
        for count in 1, 2:
            publish_bundle(servers, job)
            eventually(lambda count=count: len(FINISHED.findall(b"".join(dropped))) >= count, deadline=3)
        return True
    except AssertionError:
        return False
    finally:
        to_store.edit = lambda data: data
        to_store.cut()


def test_a_job_in_two_bundles_is_logged_as_completed_once_if_both_replies_are_lost(fleet, servers):
    with contextlib.closing(Proxy(servers.redis_port)) as to_store:
        fleet.start_gateway()
        worker = fleet.start_worker(MILLRACE_REDIS_URL=to_store.url(servers.redis_url))
        fleet.await_bundles()
        jobs = []

        def staged():
            job = str(uuid.uuid4())
            jobs.append(job)
            is_staged = lose_two_replies(servers, to_store, job)
            eventually(lambda: worker.events("job-completed", job_id=job), deadline=30)
            return is_staged
        eventually(staged, deadline=60, what="two answers that are lost")
        worker.sigterm()
        assert worker.wait(30) == 0
    for job in jobs:
        assert len(worker.events("job-completed", job_id=job)) == 1
        assert fleet.result(job).json()["value"] == hashlib.sha512(b"0").hexdigest()
    fleet.assert_adds_up()


def test_a_bundle_that_killed_two_workers_is_unbundled(fleet, servers):
    """Each job's losses are then counted separately, so only the job that kills workers fails."""
    fleet.start_gateway()
    worker = fleet.start_worker()
    first = fleet.await_bundles()
    fleet.gateways[0].sigstop()  # the gateway would unbundle a queue that has no consumer
    worker.stop()
    job = str(uuid.uuid4())
    servers.store().set(f"begun:{publish_bundle(servers, job)}", 1)  # as the second worker leaves it
    with servers.amqp() as connection:  # closing the connection requeues the message
        channel = connection.channel()
        eventually(lambda: channel.basic_get(QUEUE)[0])
    worker = fleet.start_worker()
    completed = eventually(lambda: worker.events("job-completed", job_id=job))
    fleet.gateways[0].sigcont()
    assert "bundle" not in completed[0]
    assert_completed_once(fleet, [job], first)


@pytest.mark.not_core
@pytest.mark.parametrize("kill", [kill_broker, kill_store])
def test_a_bundle_completes_if_a_server_is_killed_while_it_runs(fleet, kill):
    fleet.start_gateway()
    fleet.start_worker()
    first = fleet.await_bundles()
    jobs, executor = hold_bundles(fleet)
    kill(fleet)
    resume(executor)
    assert_completed_once(fleet, jobs, first)


@pytest.mark.not_core
def test_a_bundle_completes_if_its_executor_hangs(fleet):
    fleet.start_gateway()
    worker = fleet.start_worker()
    first = fleet.await_bundles()
    jobs, executor = hold_bundles(fleet)
    assert_completed_once(fleet, jobs, first)
    assert executor not in worker.executors()


def test_a_bundle_completes_if_the_broker_connection_is_cut_while_it_runs(fleet, servers, to_broker):
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_AMQP_URL=to_broker.url(servers.amqp_url))
    first = fleet.await_bundles()
    jobs, executor = hold_bundles(fleet)
    to_broker.cut()
    resume(executor)
    assert_completed_once(fleet, jobs, first)


def test_a_bundle_completes_if_redis_is_emptied_between_accept_and_finish(fleet, servers):
    """The gateway, which would replay its accept, is killed too."""
    gateway = fleet.start_gateway()
    fleet.start_worker()
    fleet.await_bundles()
    jobs, executor = hold_bundles(fleet)
    gateway.kill9()
    fleet.gateways.remove(gateway)
    servers.store().flushall()
    resume(executor)
    fleet.start_gateway()
    for job in jobs:
        eventually(lambda job=job: (fleet.job(job) or {}).get("state") == "completed", deadline=30)
    assert_completed_once(fleet, jobs, fleet.stats()["jobs"]["accepted"] - len(jobs))  # earlier jobs may be replayed
