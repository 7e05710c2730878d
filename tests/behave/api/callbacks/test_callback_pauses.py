# SPDX-License-Identifier: Apache-2.0
"""Callbacks honour the receiver's Retry-After."""

import email.utils
import hashlib
import time
from datetime import datetime

import pytest

from harness import eventually
from receiver import Receiver

HOUR = 3600


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = tmp_path_factory.mktemp("keys") / "keys"
    keys.write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:submit\n" for name in ("ann", "bob")))
    fleet = make_standing_fleet(standing_servers, MILLRACE_CALLBACK_HOSTS="127.0.0.1", MILLRACE_API_KEY_FILE=keys)
    fleet.start_gateway()
    return fleet


@pytest.fixture(autouse=True)
def clear_callbacks(fleet):
    """A receiver may get the port of an earlier test's receiver, so callbacks and pauses are deleted first."""
    store = fleet.servers.store()
    store.delete("callbacks", *store.keys("quota:callback-pause:*"))


def call(fleet, method, path, key="ann", **more):
    return fleet.call(method, path, headers={"Authorization": f"Bearer {key}"}, **more).json()


def end_group(fleet, url, key="ann"):
    """Creates and closes an empty group, which ends it without a worker. Returns the group's path."""
    path = call(fleet, "POST", "/groups", key, json={"callback": url})["links"]["self"]
    call(fleet, "POST", f"{path}/close", key)
    return path


def outcome(fleet, path, key="ann"):
    return eventually(lambda: call(fleet, "GET", path, key).get("called"), deadline=60)


def seconds(text):
    return datetime.fromisoformat(text).timestamp()


@pytest.mark.not_core(but=["429-seconds"])
@pytest.mark.parametrize("status, form", [(429, "seconds"), (429, "date"), (503, "seconds"), (500, "date")])
def test_the_next_try_respects_retry_after(fleet, status, form):
    earliest = int(time.time()) + HOUR
    header = str(HOUR) if form == "seconds" else email.utils.formatdate(earliest, usegmt=True)
    with Receiver(status, headers={"Retry-After": header}) as receiver:
        called = outcome(fleet, end_group(fleet, receiver.url))
    assert earliest <= seconds(called["next"]) <= seconds(called["at"]) + HOUR + 60


@pytest.mark.parametrize("header, wait", [("soon", 2), ("0", 2), ("Sun, 06 Nov 1994 08:49:37 GMT", 2),
                                          ("999999999999999999", 24 * HOUR)])
def test_an_invalid_retry_after_is_ignored_and_a_huge_one_is_capped(fleet, header, wait):
    with Receiver(*[429] * 20, headers={"Retry-After": header}) as receiver:
        called = outcome(fleet, end_group(fleet, receiver.url))
    least = max(min(wait, 6 * HOUR), 2 ** called["tries"])  # libcurl 8.12 and later cap it at six hours
    assert least <= seconds(called["next"]) - seconds(called["at"]) + 0.01 <= max(wait, least) + 60


@pytest.mark.not_core
def test_the_pause_applies_to_the_senders_other_callbacks_at_every_gateway(fleet):
    with Receiver(429, headers={"Retry-After": str(HOUR)}) as receiver, Receiver() as other:
        earliest = time.time() + HOUR
        outcome(fleet, end_group(fleet, receiver.url))
        fleet.gateways.pop().stop()
        fleet.start_gateway()
        held, elsewhere = end_group(fleet, receiver.url + "?n=2"), end_group(fleet, other.url)
        of_bob = end_group(fleet, receiver.url, "bob")
        assert "Retry-After" in outcome(fleet, held)["error"] and seconds(outcome(fleet, held)["next"]) >= earliest - 1
        assert "error" not in outcome(fleet, elsewhere) and "error" not in outcome(fleet, of_bob, "bob")
        assert len(receiver.requests) == 2


@pytest.mark.not_core
def test_a_burst_stops_at_the_first_refusal(fleet):
    with Receiver(*[429] * 20, headers={"Retry-After": str(HOUR)}) as receiver:
        for path in [end_group(fleet, receiver.url) for _ in range(20)]:
            outcome(fleet, path)
        assert len(receiver.requests) < 20  # four are sent at a time, and a few may start before the 429 arrives


@pytest.mark.not_core
def test_all_callbacks_are_delivered_after_the_pause(fleet):
    with Receiver(429, headers={"Retry-After": "1"}) as receiver:
        paths = [end_group(fleet, receiver.url) for _ in range(8)]
        eventually(lambda: all("error" not in outcome(fleet, path) for path in paths), deadline=60)
        assert len(receiver.bodies()) == 8
