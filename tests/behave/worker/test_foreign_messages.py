# SPDX-License-Identifier: Apache-2.0
"""Messages from other AMQP producers, and messages that are not valid jobs."""
import hashlib
import json
import uuid

import pytest

from harness import eventually
from queue_tools import publish, queue_length


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_worker()
    return fleet


def test_any_amqp_client_can_be_a_producer(fleet):
    before = fleet.assert_adds_up()["accepted"]
    job = str(uuid.uuid4())
    publish(fleet.servers, body=b"foreign", message_id=job, type="hash",
            headers={"params": json.dumps({"iterations": 2}), "idempotency": "from-afar"})
    record = eventually(lambda: (r := fleet.job(job)) and r["state"] == "completed" and r)
    assert record["attempt"] == 1
    expected = hashlib.sha512(hashlib.sha512(b"foreign").digest()).hexdigest()
    assert fleet.result(job).json()["value"] == expected
    assert fleet.assert_adds_up()["accepted"] == before + 1


def test_a_message_with_an_empty_body_is_a_valid_hash_job(fleet):
    job = str(uuid.uuid4())
    publish(fleet.servers, body=b"", message_id=job, headers={"params": '{"iterations":1}'})
    eventually(lambda: fleet.job(job) and fleet.job(job)["state"] == "completed")
    assert fleet.result(job).json()["value"] == hashlib.sha512(b"").hexdigest()


@pytest.mark.parametrize("headers,body", [
    ({"params": "{nonsense"}, b"x"),
    ({"params": "[]"}, b"x"),
    ({"params": '{"iterations":0}'}, b"x"),
    ({"params": '{"iterations":"5"}'}, b"x"),
    ({"params": '{"iterations":5,"colour":1}'}, b"x"),
    ({}, b"x"),
    (None, b"x"),
    ({"params": 5}, b"x"),
])
def test_a_message_with_invalid_parameters_fails_without_a_retry(fleet, headers, body):
    worker, = fleet.workers
    job = str(uuid.uuid4())
    publish(fleet.servers, body=body, message_id=job, headers=headers)
    record = eventually(lambda: (r := fleet.job(job)) and r["state"] == "failed" and r)
    assert record["attempt"] == 1 and record["error"]["detail"]
    assert worker.is_alive() and queue_length(fleet.servers, "millrace.hash") == 0
    fleet.assert_adds_up()
    eventually(lambda: worker.events("message-dead", job_id=job))  # later tests count the dead messages


@pytest.mark.parametrize("message_id", [None, "", "not-a-uuid", "x" * 255])
def test_a_message_without_an_id_goes_to_the_dead_queue_and_is_counted(fleet, message_id):
    accepted, dead = fleet.stats()["jobs"]["accepted"], queue_length(fleet.servers, "millrace.dead")
    publish(fleet.servers, body=b"poison", message_id=message_id, headers={"params": '{"iterations":1}'})
    eventually(lambda: queue_length(fleet.servers, "millrace.dead") == dead + 1)
    eventually(lambda: queue_length(fleet.servers, "millrace.hash") == 0)
    eventually(lambda: f"millrace_dead_messages_total {dead + 1}\n" in fleet.call("GET", "/metrics").text)
    assert fleet.wait_end(fleet.submit_hash(b"x", 1))["state"] == "completed"
    assert fleet.stats()["jobs"]["accepted"] == accepted + 1


def test_a_message_whose_type_does_not_match_its_queue_fails(fleet):
    job = str(uuid.uuid4())
    publish(fleet.servers, kind="hash", body=b"x", message_id=job, type="matrix",
            headers={"params": '{"iterations":1}'})
    record = eventually(lambda: (r := fleet.job(job)) and r["state"] == "failed" and r)
    assert record["error"]["code"] == "undecodable"
