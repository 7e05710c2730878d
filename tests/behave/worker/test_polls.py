# SPDX-License-Identifier: Apache-2.0
"""A worker whose slots all have long jobs rarely asks for the queues' lengths, but asks before a slot chooses again."""

import contextlib
import time

import pytest

from harness import eventually
from proxy import Proxy
from senders import completed

POLL = b"\0\x32\0\x0a\0\0\x0dmillrace.spin\x01"  # a passive queue.declare: class, method, ticket, queue, flags


@pytest.fixture
def proxy(servers):
    """Its `polled` is the time of the last poll."""
    def note_polls(data):
        if POLL in data:
            proxy.polled = time.monotonic()
        return data

    with contextlib.closing(Proxy(servers.amqp_port)) as proxy:
        proxy.polled, proxy.edit_request = 0, note_polls
        yield proxy


def start_long_job(fleet, proxy):
    """Returns when the polls have paused."""
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_KINDS="spin,hash",
                       MILLRACE_AMQP_URL=proxy.url(fleet.servers.amqp_url))
    job = fleet.submit("spin", seconds=600)
    fleet.wait_state(job, "in-progress")
    since = time.monotonic()
    eventually(lambda: time.monotonic() - max(since, proxy.polled) > 2, deadline=60, what="a pause of the polls")
    return job


def test_a_freed_slot_turns_to_a_kind_whose_job_came_after_the_last_poll(fleet, proxy):
    long = start_long_job(fleet, proxy)
    proxy.delay_s = 0.1  # the job is settled before the lengths come
    same = fleet.submit("spin", seconds=0.2)
    other = fleet.submit("hash", b"x", iterations=1, deadline=3600)  # a job with a deadline is not bundled
    fleet.call("DELETE", f"/jobs/{long}")
    same, other = completed(fleet, [same, other])
    assert other["started"] <= same["started"]


def test_a_job_is_acked_although_the_broker_reports_no_lengths(fleet, proxy):
    long = start_long_job(fleet, proxy)
    proxy.edit_request = lambda data: data.replace(POLL, POLL[:-1] + b"\x11")  # no-wait: it sends no answer
    following = fleet.submit("spin", seconds=0)
    fleet.call("DELETE", f"/jobs/{long}")
    completed(fleet, [following])
