# SPDX-License-Identifier: Apache-2.0
"""Jobs that were removed while their messages waited, and requests that are sent again, over a restart of Redis."""

import concurrent.futures
import hashlib
import json

import pytest
from harness import eventually
from queue_tools import queue_length

BATCH = json.dumps({"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": "1-100"})
WORK_QUEUES = "millrace.hash", "millrace.hash.bundles", "millrace.spin"


def submit_batch(fleet, number):
    lines = fleet.call("POST", "/jobs", data=BATCH, headers={"Idempotency-Key": f"batch {number}"}).text.splitlines()
    return [json.loads(line)["id"] for line in lines]


def submit_until_bundled(fleet):
    """Returns the batches. Without a worker, the first 1,000 jobs get messages of their own."""
    batches = []

    def is_bundled():
        batches.append(submit_batch(fleet, len(batches)))
        return count_messages(fleet, "millrace.hash.bundles")
    eventually(is_bundled, deadline=60, what="a bundle")
    return batches


def count_messages(fleet, *queues):
    return sum(queue_length(fleet.servers, queue) for queue in queues)


def end_delay(fleet):
    """Moves the one delayed message on, as its expiry would."""
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        _, properties, body = channel.basic_get("millrace.due.512", auto_ack=True)
        channel.basic_publish("", "millrace.due", body, properties)


def forget(fleet):
    assert fleet.call("POST", "/jobs/forget?state=cancelled").status_code == 200


def expire(fleet):
    store = fleet.servers.store()
    for key in store.scan_iter("job:*", count=10_000):
        store.pexpire(key, 1)


@pytest.mark.parametrize("remove", [forget, pytest.param(expire, marks=pytest.mark.not_core)])
def test_cancelled_jobs_stay_gone_and_their_batch_can_run_again(fleet, remove):
    """The gateway outlives the restart, and replays its accepts and cancels."""
    gateway = fleet.start_gateway()
    batches = submit_until_bundled(fleet)
    others = [fleet.submit("spin", seconds=0), fleet.submit("spin", seconds=0, delay=3600)]
    for job in others:
        assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202
    assert fleet.call("DELETE", "/jobs?kind=hash").json()["jobs"] == 100 * len(batches)
    remove(fleet)
    fleet.servers.redis.restart()
    eventually(lambda: gateway.events("store-epoch"), deadline=30, what="the replay")
    end_delay(fleet)
    worker = fleet.start_worker()
    eventually(lambda: count_messages(fleet, *WORK_QUEUES, "millrace.due", "millrace.due.512") == 0, deadline=60)
    fleet.wait_end(last := fleet.submit("spin", seconds=0))
    assert [line["job_id"] for line in worker.events("job-completed")] in ([], [last])
    assert fleet.stats()["jobs"]["accepted"] == 100 * len(batches) + len(others) + 1
    assert [fleet.job(job) for job in (*others, batches[0][0], batches[-1][-1])] == [None] * 4

    assert submit_batch(fleet, 0) == batches[0]
    eventually(lambda: fleet.stats()["jobs"]["completed"] == 101, deadline=60, what="the batch")
    assert fleet.result(batches[0][-1]).json() == {"value": hashlib.sha512(b"100").hexdigest()}


@pytest.mark.not_core
def test_gateways_remember_a_removed_job_until_its_message_is_gone(fleet):
    fleet.start_gateway()
    store, watch = fleet.servers.store(), "work:removed-watch:spin"
    job = fleet.submit("spin", seconds=0)
    fleet.call("DELETE", f"/jobs/{job}")
    forget(fleet)
    eventually(lambda: store.hget(watch, "peak") == "1", deadline=30, what="a count of the messages")
    store.zincrby("work:removed:spin", -3_600_000, job)
    store.hincrby(watch, "since", -3_600_000)
    store.hdel(watch, "peak")
    eventually(lambda: store.hexists(watch, "peak"), deadline=30, what="another count")
    assert not store.hexists(watch, "till")
    fleet.start_worker()
    eventually(lambda: store.hget(watch, "empty") != "0", deadline=30, what="empty queues")
    store.hincrby(watch, "empty", -60_000)
    eventually(lambda: not store.exists("work:removed:spin"), deadline=60, what="no entry")


@pytest.mark.not_core
def test_a_key_keeps_its_job_after_a_backup_from_just_before_the_accept_is_restored(fleet, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}:submit:waiting=1\n")
    gateway = fleet.start_gateway(MILLRACE_API_KEY_FILE=keys, MILLRACE_CONFIRM_DEADLINE_MS=20_000)
    store, login = fleet.servers.store(), {"Authorization": "Bearer secret"}

    def submit(key="once"):
        return fleet.call("POST", "/jobs/spin?seconds=0", headers={**login, "Idempotency-Key": key})

    with concurrent.futures.ThreadPoolExecutor() as pool:
        fleet.servers.rabbitmq.sigstop()
        first = pool.submit(submit)
        eventually(lambda: store.keys("job:*"), what="an unconfirmed record")
        # The record and its quota have expired by the time of the restore.
        backup = {key: store.execute_command("DUMP", key, NEVER_DECODE=True) for key in store.keys()
                  if not key.startswith(("job:", "quota:", "run_id"))}
        fleet.servers.rabbitmq.sigcont()
        job = first.result().json()["id"]
    gateway.kill9()
    store.flushall()
    for key, value in backup.items():
        if value:
            store.restore(key, 0, value)
    gateway.start()
    gateway.wait_ready()
    assert submit().json()["id"] == job and submit("another").status_code == 429
    worker = fleet.start_worker()
    assert fleet.call("GET", f"/jobs/{job}/result?wait=50", headers=login).status_code == 200
    eventually(lambda: worker.events("job-ended-before"), what="the second message")
    assert len(worker.events("job-completed")) == 1
