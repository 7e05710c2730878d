# SPDX-License-Identifier: Apache-2.0
"""priority=high|normal|low orders a sender's own jobs. An admin's priority applies across all senders."""

import contextlib

import pytest

from cli import Client
from harness import refused
from job_lists import start_times
from senders import completed, start_lane_worker, submit, submit_many, with_senders
from python_client import millrace
from timing import hold, release


@contextlib.contextmanager
def slot_blocked(fleet):
    """Occupies the only slot, so that the jobs submitted in the block all wait in the queues."""
    worker = start_lane_worker(fleet, MILLRACE_LOG="debug")
    hold(worker, 1)
    blocker = fleet.submit("hash", b"x", iterations=1_000_000_000)
    fleet.wait_state(blocker, "in-progress")
    yield
    release(worker)
    fleet.call("DELETE", f"/jobs/{blocker}")


def started_during(fleet, jobs, others):
    """Counts the `others` that started between the first and the last start of `jobs`."""
    starts = [record["started"] for record in completed(fleet, jobs)]
    return sum(min(starts) < start < max(starts) for start in start_times(fleet, others))


def test_every_client_sets_priority_and_the_record_shows_it(fleet):
    url = fleet.start_gateway().url
    jobs = [fleet.submit("spin", seconds=0, priority="low"), *submit_many(fleet, None, 1, seconds=0, priority="low"),
            Client(url).out("submit", "spin", "seconds=0", "priority=low").strip(),
            millrace.Client(url).submit("spin", seconds=0, priority="low").id]
    assert [fleet.job(job)["priority"] for job in jobs] == ["low"] * 4
    assert "low" in Client(url).out("status", jobs[0])
    assert "priority" not in fleet.job(fleet.submit("spin", seconds=0))
    for wrong in ("", "1", "hig", "HIGH", "high|normal"):
        refused(fleet.call("POST", f"/jobs/spin?seconds=0&priority={wrong}"), 400, "bad-parameter", "high|normal|low")


@pytest.mark.not_core
def test_without_keys_high_goes_first_and_low_does_not_starve(fleet):
    fleet.start_gateway()
    with slot_blocked(fleet):
        low = submit_many(fleet, None, 100, seconds=0.1, priority="low")
        normal = submit_many(fleet, None, 200, seconds=0.1)
        high = submit_many(fleet, None, 5, seconds=0.1, priority="high")
        why = fleet.call("GET", f"/jobs/{high[0]}/why").json()
        assert why["ahead"] < 10 and "Its priority is high" in why["says"]
    assert started_during(fleet, high, low + normal) == 0
    assert started_during(fleet, normal[:4], low) == 0
    lows_done = max(record["finished"] for record in completed(fleet, low[:2]))
    last = fleet.job(normal[-1])
    assert last["state"] == "pending" or last["started"] >= lows_done


@pytest.mark.not_core
def test_high_priority_overtakes_own_jobs_and_an_admins_overtakes_all(fleet, tmp_path):
    with slot_blocked(with_senders(fleet, tmp_path)):
        bobs = submit_many(fleet, "bob", 100, seconds=0.1)
        eves = submit_many(fleet, "eve", 100, seconds=0.1)
        urgent = submit_many(fleet, "eve", 10, seconds=0.1, priority="high")
    assert started_during(fleet, urgent, eves) == 0
    assert started_during(fleet, urgent, bobs) >= 3
    assert started_during(fleet, submit_many(fleet, "ann", 10, seconds=0.1, priority="high"), bobs + eves) <= 1


@pytest.mark.not_core
def test_small_and_delayed_jobs_keep_their_priority(fleet):
    fleet.start_gateway()
    start_lane_worker(fleet)
    normal = submit_many(fleet, None, 600, "hash", iterations=500_000)
    completed(fleet, [submit(fleet, None, "hash", iterations=1, priority="high", **more)
                      for more in ({}, {}, {"delay": 1})])
    assert fleet.job(normal[-1])["state"] == "pending"
