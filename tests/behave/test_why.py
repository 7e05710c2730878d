# SPDX-License-Identifier: Apache-2.0
"""GET /jobs/ID/why names the right reason in each of its cases."""

import json
import signal

import pytest

from cli import Client
from harness import eventually, refused
from timing import release, start_holding_worker


@pytest.fixture
def gateway(renewed_fleet):
    return renewed_fleet


def why(fleet, job, reason, *words):
    """The answer, once it has this reason; its sentence has these words."""
    def is_so():
        answer = fleet.call("GET", f"/jobs/{job}/why")
        assert answer.status_code == 200, answer.text
        found = answer.json()
        assert found["reason"] == reason and found["id"] == job, found
        assert all(word in found["says"] for word in words), found
        return found
    return eventually(is_so, deadline=20, what=f"{reason} of {job}")


def test_no_worker_takes_the_kind(gateway):
    job = gateway.submit_hash(b"x")
    why(gateway, job, "no-worker", "hash")
    gateway.start_worker(MILLRACE_KINDS="spin")
    why(gateway, job, "no-worker", "No worker takes jobs of the kind hash now.")
    refused(gateway.call("GET", "/jobs/019b0000-0000-7000-8000-000000000000/why"), 404, "not-found")
    refused(gateway.call("GET", f"/jobs/{job}/why?x=1"), 400, "bad-parameter", "x")


def test_it_runs_waits_its_turn_and_ends(gateway):
    gateway.start_worker(MILLRACE_KINDS="spin")
    for _ in range(3):
        gateway.wait_end(gateway.submit("spin", seconds=1))
    store = gateway.servers.store()
    eventually(lambda: float(store.hget("pace", "spin|jobs") or 0) >= 3, what="the fleet knows its jobs")
    runs = gateway.submit("spin", seconds=60)
    gateway.wait_state(runs, "in-progress")
    assert "since" in why(gateway, runs, "running", "It runs on ")
    first, second = gateway.submit("spin", seconds=0), gateway.submit("spin", seconds=0)
    eventually(lambda: gateway.stats()["workers"][0]["busy"] == 1, what="its worker says that it is busy")
    next_one = why(gateway, first, "queued", "It should start")
    last = why(gateway, second, "queued", "1 spin job is ahead")
    assert (next_one["ahead"], last["ahead"], last["slots"]) == (0, 1, 1)
    assert next_one["starts_in"]["from"] < last["starts_in"]["to"] and 0.9 < last["starts_in"]["to"] < 10
    gateway.call("DELETE", f"/jobs/{runs}")
    why(gateway, runs, "ended", "It was cancelled.")
    gateway.wait_end(second)
    why(gateway, second, "ended", "It has completed.")
    assert Client(gateway.gateways[0].url).out("why", second) == "It has completed."


def test_no_start_is_foretold_behind_a_job_that_outlasts_those_before(gateway):
    gateway.start_worker(MILLRACE_KINDS="spin,hash")
    for job in gateway.submit("spin", seconds=0), gateway.submit_hash(b"x"):
        gateway.wait_end(job)
    store = gateway.servers.store()
    eventually(lambda: all(store.hmget("pace", "spin|jobs", "hash|jobs")), what="the fleet knows its jobs")
    runs = gateway.submit("spin", seconds=180)
    gateway.wait_state(runs, "in-progress")
    assert "starts_in" not in why(gateway, gateway.submit_hash(b"y"), "queued", "longer than expected")
    assert "starts_in" not in why(gateway, gateway.submit("spin", seconds=0), "queued", "longer than expected")
    gateway.call("DELETE", f"/jobs/{runs}")


def test_its_kind_is_paused(gateway):
    job = gateway.submit_hash(b"x")
    since = gateway.call("POST", "/kinds/hash/pause").json()["paused"]
    assert why(gateway, job, "paused", "The kind hash is paused")["since"] == since
    gateway.call("POST", "/kinds/hash/resume")
    why(gateway, job, "no-worker")


def test_it_failed_and_comes_again_or_not(gateway):
    gateway.start_worker(MILLRACE_BACKOFF_BASE_SECONDS=256, MILLRACE_KINDS="spin,image")
    job = gateway.submit("spin", seconds=60, timeout=1)
    assert why(gateway, job, "retrying", "timeout")["until"] == gateway.job(job)["next_attempt_at"]
    assert f"until {gateway.job(job)['next_attempt_at']}." in Client(gateway.gateways[0].url).out("why", job)
    broken = gateway.submit("image", b"no picture")
    gateway.wait_state(broken, "failed")
    why(gateway, broken, "ended", "It failed: ", gateway.job(broken)["error"]["detail"])


def test_its_tiles_are_not_done(gateway):
    worker = start_holding_worker(gateway, MILLRACE_KINDS="matrix")
    random = {"random": {"rows": 3000, "cols": 3000, "seed": 1}}
    body = json.dumps({"A": random, "B": random})
    job = gateway.call("POST", "/matrix_multiplication?tile_m=100&tile_n=3000", data=body).json()["id"]
    found = why(gateway, job, "tiles", "of its 30 tiles are done.")
    assert found["tiles"]["total"] == 30
    gateway.call("DELETE", f"/jobs/{job}")
    release(worker)
    worker.stop()


def test_it_is_held_while_the_broker_is_away(gateway):
    broker = gateway.servers.rabbitmq
    broker.sigstop()
    try:
        answer = gateway.call("PUT", "/enqueue?iterations=1", data=b"x").json()
        assert answer["held"] == "outbox"
        why(gateway, answer["id"], "outbox", "until RabbitMQ takes it")
    finally:
        broker.process.signal(signal.SIGCONT)
