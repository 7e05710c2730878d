# SPDX-License-Identifier: Apache-2.0
"""Jobs with delay or not_before wait in the delay queues until they may start."""

import datetime
import json
import time

import pika
import pytest

from cli import Client
from harness import DUE_QUEUES, eventually, refused
from queue_tools import audit, queue_length
from worker_bench import new_id


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    """Two gateways, which both consume due messages. No worker runs the kind image."""
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="hash,spin")
    return fleet


def parse_time(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))


def lateness(record):
    """Returns the seconds from the job's not_before to its start."""
    return (parse_time(record["started"]) - parse_time(record["not_before"])).total_seconds()


def delayed_count(fleet):
    return sum(queue_length(fleet.servers, queue) for queue in DUE_QUEUES)


def test_a_job_starts_at_its_time(fleet):
    job = fleet.submit("hash", b"x", iterations=1, delay=3)
    record = fleet.job(job)
    assert (record["state"] == "pending" or lateness(record) >= 0) and record["delay"] == 3
    assert (parse_time(record["not_before"]) - parse_time(record["created"])).total_seconds() == 3
    assert lateness(fleet.wait_end(job)) >= 0
    at = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=2))) + datetime.timedelta(seconds=2.5)
    job = fleet.submit("hash", b"x", iterations=1, not_before=at.isoformat(timespec="milliseconds"))
    assert abs(parse_time(fleet.job(job)["not_before"]) - at).total_seconds() < 0.001
    assert lateness(fleet.wait_end(job)) >= 0
    past = fleet.submit("hash", b"x", iterations=1, not_before="2020-01-01T00:00:00Z")
    assert fleet.wait_end(past)["state"] == "completed"


def test_delayed_job_stays_out_of_the_work_queue_and_the_backlog(fleet):
    jobs = [fleet.submit("image", b"x", delay=600), Client(fleet.gateways[1].url).out("submit", "image", "delay=600",
                                                                                      "-f", __file__)]
    eventually(lambda: delayed_count(fleet) == 2, what="both in the delay queues")
    assert queue_length(fleet.servers, "millrace.image") == 0
    why = fleet.call("GET", f"/jobs/{jobs[0]}/why").json()
    assert why["reason"] == "delayed" and why["until"] == fleet.job(jobs[0])["not_before"]
    assert "blocked" not in fleet.job(jobs[0])
    eventually(lambda: "no_worker_for" not in fleet.call("GET", "/readyz").json())
    stats = fleet.stats()
    assert stats["queues"]["image"]["delayed"] == 2 and stats["queues"]["image"]["oldest_seconds"] == 0
    assert audit(fleet)["ok"], audit(fleet)
    other = fleet.submit("image", b"x")
    assert "ahead" not in fleet.call("GET", f"/jobs/{other}/why").json()["says"]
    listed = [job["id"] for job in fleet.call("GET", "/jobs?kind=image&state=pending").json()["jobs"]]
    assert listed == [other, *reversed(jobs)]
    for job in [*jobs, other]:
        assert fleet.call("DELETE", f"/jobs/{job}").json()["state"] == "cancelled"
    fleet.assert_adds_up()


def test_invalid_delay_is_rejected(fleet):
    for query, *words in (("delay=-1", "delay"), ("delay=1.5", "delay"), ("delay=99999999", "delay"),
                          ("not_before=tomorrow", "not_before", "2026-12-31T23:59:59Z"),
                          ("not_before=2999-01-01T00:00:00Z", "a year"),
                          ("delay=1&not_before=2020-01-01T00:00:00Z", "together"),
                          ("delay=10&deadline=10", "deadline")):
        refused(fleet.call("POST", f"/jobs/spin?seconds=0&{query}"), 400, "bad-parameter", *words)


def test_repeated_request_returns_the_same_job(fleet):
    def submit(delay):
        return fleet.call("POST", f"/jobs/spin?seconds=0&delay={delay}", headers={"Idempotency-Key": "later"})
    job = submit(1).json()["id"]
    assert submit(1).json()["id"] == job
    refused(submit(2), 422, "key-reused")
    assert fleet.wait_end(job)["attempt"] == 1


def test_cancelled_job_leaves_the_delay_queues_and_never_reaches_the_work_queue(fleet):
    for delay in 2, 8, 32:  # try a longer delay if the cancel came after the message was due
        before = delayed_count(fleet), queue_length(fleet.servers, "millrace.image")
        job = fleet.submit("image", b"x", delay=delay)
        record = fleet.call("DELETE", f"/jobs/{job}").json()
        eventually(lambda before=before: delayed_count(fleet) == before[0], deadline=10 + delay,
                   what="its message is gone")
        if (parse_time(record["not_before"]) - parse_time(record["finished"])).total_seconds() > 1:
            break
    assert queue_length(fleet.servers, "millrace.image") == before[1]


def test_a_deadline_counts_from_the_submit(fleet):
    fleet.servers.age_epoch()
    job = fleet.submit("image", b"x", delay=1, deadline=2)
    record = fleet.wait_end(job)
    assert record["error"]["code"] == "expired", record


def test_tiles_do_not_repeat_the_delay_of_their_product(fleet):
    """The test publishes the product's message to the work queue, as if the delay of one day had passed."""
    fleet.start_worker(MILLRACE_KINDS="matrix")
    job, operand = new_id(), {"at": "random", "seed": 1}
    headers = {"params": json.dumps({"m": 64, "k": 64, "n": 64, "tile_m": 32, "tile_n": 32}),
               "input": json.dumps({"blobs": [], "A": operand, "B": operand}),
               "delay": 86400, "created": int(time.time() - 86400) * 1000}
    with fleet.servers.amqp() as connection:
        connection.channel().basic_publish("", "millrace.matrix", b"", pika.BasicProperties(
            message_id=job, type="matrix", delivery_mode=2, headers=headers))
    eventually(lambda: fleet.job(job))
    assert fleet.wait_end(job)["state"] == "completed"
