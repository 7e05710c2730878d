# SPDX-License-Identifier: Apache-2.0
"""Callbacks: a gateway posts to a URL when a job or a group has ended."""

from __future__ import annotations

import hashlib
import hmac
import socket
from typing import Any

import pytest

from harness import BUILD, IS_SANITIZED, eventually, refused
from receiver import Receiver

KEY = "open sesame"


@pytest.fixture(scope="module")
def fleet(standing_servers: Any, make_standing_fleet: Any, tmp_path_factory: Any) -> Any:
    fleet = make_standing_fleet(standing_servers, MILLRACE_CALLBACK_HOSTS="127.0.0.0/9, localhost")
    fleet.start_gateway()
    fleet.start_worker()
    return fleet


def called(fleet: Any, job: str) -> dict[str, Any]:
    """Waits until the record has the outcome of a callback try, and returns the record."""
    return eventually(lambda: (record := fleet.job(job)).get("called") and record, deadline=20)


def test_a_completed_job_is_posted_to_its_callback(fleet: Any) -> None:
    with Receiver() as receiver:
        job = fleet.submit("hash", b"x", iterations=1, callback=receiver.url)
        record = called(fleet, job)
        assert record["called"]["tries"] == 1 and "error" not in record["called"] and "next" not in record["called"]
        [body] = receiver.bodies()
        assert (body["id"], body["state"], body["callback"]) == (job, "completed", receiver.url)
        headers, _ = receiver.requests[0]
        assert headers["Content-Type"] == "application/json" and headers["Millrace-Delivery"].startswith(job)
        assert "Millrace-Signature" not in headers, "a gateway without keys has no secret"


@pytest.mark.not_core
@pytest.mark.parametrize("end", ["failed", "cancelled"])
def test_failed_and_cancelled_jobs_are_posted_too(fleet: Any, end: str) -> None:
    with Receiver() as receiver:
        seconds, timeout = (60, 1) if end == "failed" else (60, 90)
        job = fleet.submit("spin", seconds=seconds, timeout=timeout, attempts=1, callback=receiver.url)
        if end == "cancelled":
            assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202
        called(fleet, job)
        assert [(body["id"], body["state"]) for body in receiver.bodies()] == [(job, end)]


@pytest.mark.not_core
def test_a_group_is_posted_when_it_is_closed_and_all_jobs_have_ended(fleet: Any) -> None:
    with Receiver() as receiver:
        group = fleet.call("POST", "/groups", json={"name": "n", "callback": receiver.url}).json()["id"]
        for number in range(20):
            fleet.wait_end(fleet.submit("hash", b"%d" % number, iterations=1, group=group))
        assert not receiver.requests, "the group is still open"
        last = fleet.submit("spin", seconds=1, group=group)
        assert fleet.call("POST", f"/groups/{group}/close").json()["callback"] == receiver.url
        fleet.wait_end(last)
        view = eventually(lambda: (view := fleet.call("GET", f"/groups/{group}").json()).get("called") and view)
        assert view["called"]["tries"] == 1
        [body] = receiver.bodies()
        assert (body["id"], body["state"], body["jobs"]["completed"]) == (group, "ended", 21)


def test_an_empty_group_is_posted_once(fleet: Any) -> None:
    with Receiver() as receiver:
        group = fleet.call("POST", "/groups", params={"callback": receiver.url}).json()["id"]
        close = f"/groups/{group}/close"
        fleet.call("POST", close)
        eventually(lambda: fleet.call("GET", f"/groups/{group}").json().get("called"))
        assert receiver.bodies()[0]["state"] == "ended"
        fleet.call("POST", close)
        fleet.call("DELETE", f"/groups/{group}")
        called(fleet, fleet.submit("hash", b"x", iterations=1, callback=receiver.url))  # earlier callbacks go first
        assert len(receiver.requests) == 2, "a repeated close causes no callback"


@pytest.mark.not_core
def test_a_failed_callback_is_retried_with_backoff(fleet: Any) -> None:
    with Receiver(500, 503) as receiver:
        job = fleet.submit("hash", b"x", iterations=1, callback=receiver.url)
        record = called(fleet, job)
        assert record["called"]["error"] == "the receiver answered 500" and record["called"]["next"]
        eventually(lambda: "error" not in fleet.job(job)["called"], deadline=30)
        assert fleet.job(job)["called"]["tries"] == 3
        assert len({headers["Millrace-Delivery"] for headers, _ in receiver.requests}) == 1
        assert len(receiver.requests) == 3
        failed = fleet.events("callback-failed", of=f"job:{job}")
        assert [event["again_s"] for event in failed] == [2, 4]


@pytest.mark.not_core
def test_a_receiver_that_fails_half_of_the_time_gets_every_callback(fleet: Any) -> None:
    with Receiver(*[500, 204] * 15) as receiver:
        jobs = [fleet.submit("hash", b"x", iterations=1, callback=receiver.url) for _ in range(20)]
        eventually(lambda: all("error" not in called(fleet, job)["called"] for job in jobs), deadline=30)
        assert sorted(body["id"] for body in receiver.bodies()) == sorted(jobs) and len(receiver.requests) == 20 + 15


@pytest.mark.not_core
def test_a_slow_receiver_gets_each_callback_once(fleet: Any) -> None:
    """Five jobs end together. The fifth callback waits for its turn, and then has its full 15 seconds."""
    with Receiver(seconds=8) as receiver:
        group = fleet.call("POST", "/groups").json()["id"]
        jobs = [fleet.submit("spin", seconds=0, delay=600, group=group, callback=receiver.url) for _ in range(5)]
        fleet.call("DELETE", f"/groups/{group}")
        for job in jobs:
            assert "error" not in called(fleet, job)["called"]
        assert len(receiver.requests) == 5


@pytest.mark.not_core
def test_an_unresponsive_host_does_not_delay_other_hosts(fleet: Any) -> None:
    """The host accepts connections and never answers."""
    with socket.create_server(("127.0.0.1", 0)) as listener, Receiver() as receiver:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
        first, *others = (fleet.submit("hash", b"x", iterations=1, callback=url) for _ in range(6))
        assert "Timeout" in eventually(lambda: fleet.job(first).get("called"), deadline=40)["error"]
        assert all(called(fleet, job)["called"]["next"] for job in others), "queued callbacks are rescheduled too"
        second = fleet.submit("hash", b"x", iterations=1, callback=url)
        assert "other callbacks" in called(fleet, second)["called"]["error"]
        assert "error" not in called(fleet, fleet.submit("hash", b"x", iterations=1, callback=receiver.url))["called"]


@pytest.mark.not_core
def test_a_retried_job_is_posted_again(fleet: Any) -> None:
    with Receiver() as receiver:
        job = fleet.submit("spin", seconds=60, timeout=1, attempts=1, callback=receiver.url)
        called(fleet, job)
        assert fleet.call("POST", f"/jobs/{job}/retry").status_code == 202
        eventually(lambda: len(receiver.bodies()) == 2, deadline=30)
        assert [body["state"] for body in receiver.bodies()] == ["failed", "failed"]


def test_no_redirect_is_followed(fleet: Any) -> None:
    with Receiver() as other, Receiver(302, headers={"Location": other.url}) as receiver:
        record = called(fleet, fleet.submit("hash", b"x", iterations=1, callback=receiver.url))
        assert record["called"]["error"] == "the receiver answered 302"
        eventually(lambda: len(receiver.requests) == 2)
        assert not other.requests


def test_an_allowed_name_must_not_resolve_to_an_unlisted_private_address(fleet: Any) -> None:
    """The fleet allows localhost and half of 127.0.0.0/8, but not ::1. The second gateway allows only the name."""
    with Receiver() as receiver:
        job = fleet.submit("hash", b"x", iterations=1, callback=f"http://localhost:{receiver.port}/")
        called(fleet, job)
        assert receiver.bodies()[0]["id"] == job
    gateway = fleet.start_gateway(MILLRACE_CALLBACK_HOSTS="localhost")
    try:
        for other in fleet.gateways[:-1]:
            other.sigstop()
        with Receiver() as receiver:
            url = f"http://localhost:{receiver.port}/"
            job = fleet.submit("hash", b"x", iterations=1, gateway=gateway, callback=url)
            end = eventually(lambda: (record := fleet.job(job, gateway=gateway)).get("called") and record, deadline=20)
            assert "not public" in end["called"]["error"] and not receiver.requests
    finally:
        for other in fleet.gateways[:-1]:
            other.sigcont()
        gateway.stop()


@pytest.mark.parametrize(("url", "word"), [
    ("http://hooks.example.com/", "hooks.example.com"),
    ("http://127.200.0.1/", "127.200.0.1"),
    ("http://0x7fc80001/", "127.200.0.1"),
    ("http://[::1]/", "[::1]"),
    ("http://localhost.example.com/", "localhost.example.com"),
    ("http://hooks.example.com\\@localhost/", "callback"),
    ("http://ann:secret@localhost/", "without a user"),
    ("file:///etc/hostname", "https://"),
    ("gopher://localhost/", "https://"),
    ("localhost", "https://"),
    ("http://", "https://"),
])
def test_a_url_outside_the_allowlist_is_refused(fleet: Any, url: str, word: str) -> None:
    refused(fleet.call("PUT", "/enqueue", params={"iterations": 1, "callback": url}, data=b"x"), 400, "bad-parameter",
            word)
    refused(fleet.call("POST", "/groups", json={"callback": url}), 400, "bad-parameter", word)


@pytest.mark.not_core
@pytest.mark.skipif(IS_SANITIZED, reason="a sanitizer must be the first library")
def test_a_hanging_dns_lookup_times_out_and_is_retried(private_servers: Any, make_fleet: Any) -> None:
    fleet = make_fleet(private_servers, MILLRACE_CALLBACK_HOSTS="hooks.example.com")
    fleet.start_gateway(LD_PRELOAD=f"{BUILD}/libhanging_dns.so")
    fleet.start_worker()
    record = called(fleet, fleet.submit("hash", b"x", iterations=1, callback="http://hooks.example.com/"))
    assert record["called"]["error"] and record["called"]["next"]


def test_reuse_cannot_be_combined_with_a_callback(fleet: Any) -> None:
    """A reused job may have ended already, and would never call back."""
    path = "/enqueue?iterations=1&reuse=1&callback=http://127.0.0.1/"
    refused(fleet.call("PUT", path, data=b"x"), 400, "bad-parameter", "reuse and callback")


def test_callbacks_are_refused_without_an_allowlist(fleet: Any) -> None:
    gateway = fleet.start_gateway(MILLRACE_CALLBACK_HOSTS="")
    answer = fleet.call("PUT", "/enqueue?iterations=1&callback=http://localhost/", gateway, data=b"x")
    gateway.stop()
    refused(answer, 400, "bad-parameter", "MILLRACE_CALLBACK_HOSTS")


def test_an_invalid_allowlist_is_refused_at_startup(fleet: Any) -> None:
    gateway = fleet.start_gateway(wait=False, MILLRACE_CALLBACK_HOSTS="hooks.example.com, http://a/b")
    gateway.wait(10)
    [event] = gateway.events("cannot-start")
    assert "http://a/b" in event["reason"]


@pytest.mark.not_core
def test_the_receiver_can_verify_the_signature(private_servers: Any, make_fleet: Any, tmp_path: Any) -> None:
    """The check follows docs/guide/callbacks.md."""
    keys = tmp_path / "keys"
    keys.write_text(f"ann:{hashlib.sha256(KEY.encode()).hexdigest()}\n")
    fleet = make_fleet(private_servers, MILLRACE_CALLBACK_HOSTS="127.0.0.1", MILLRACE_API_KEY_FILE=keys)
    fleet.start_gateway()
    fleet.start_worker()
    with Receiver() as receiver:
        ann = {"Authorization": f"Bearer {KEY}"}
        fleet.submit("hash", b"x", iterations=1, callback=receiver.url, headers=ann)
        group = fleet.call("POST", f"/groups?callback={receiver.url}", headers=ann).json()["id"]
        fleet.call("POST", f"/groups/{group}/close", headers=ann)
        eventually(lambda: len(receiver.requests) == 2, deadline=20)
    secret = hashlib.sha256(b"millrace callback" + hashlib.sha256(KEY.encode()).hexdigest().encode()).hexdigest()
    for headers, body in receiver.requests:
        time, signature = headers["Millrace-Signature"].split(",")
        expected = hmac.new(secret.encode(), time[2:].encode() + b"." + body, "sha256").hexdigest()
        assert signature == "v1=" + expected
