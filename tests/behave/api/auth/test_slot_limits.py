# SPDX-License-Identifier: Apache-2.0
"""slots=N in a key's line limits the sender's running jobs across all workers and kinds. dave has slots=2."""

import itertools

import pytest

from harness import eventually, refused
from senders import as_sender, completed, start_lane_worker, submit, submit_many, with_senders, write_keys
from timing import hold


@pytest.fixture
def senders(fleet, tmp_path):
    return with_senders(fleet, tmp_path)


def most_at_once(records):
    steps = sorted(step for record in records for step in ((record["started"], 1), (record["finished"], -1)))
    return max(itertools.accumulate(change for _, change in steps))


def running(fleet, jobs):
    return [job for job in jobs if fleet.job(job)["state"] == "in-progress"]


def test_limit_holds_across_workers_kinds_and_priorities(senders):
    """The first jobs arrive before any worker exists, so they wait in the shared queue instead of a lane."""
    jobs = submit_many(senders, "dave", 8, seconds=0.2)
    start_lane_worker(senders, 3), start_lane_worker(senders, 2)
    jobs += submit_many(senders, "dave", 8, seconds=0.1, priority="high") + submit_many(senders, "dave", 8, seconds=0.1)
    jobs += submit_many(senders, "dave", 50, "hash", iterations=2000)
    records = completed(senders, jobs)
    assert most_at_once(records) == 2
    assert {record["attempt"] for record in records} == {1}
    senders.assert_adds_up()


@pytest.mark.not_core
def test_tiny_jobs_of_a_limited_sender_do_not_wait_in_bundles_for_a_first_worker(senders):
    """Bundled jobs run without the claim that enforces the limit. Only their records have no params."""
    def is_bundled(sender):
        jobs.extend(submit_many(senders, sender, 1, "hash", iterations=2))
        return "params" not in senders.job(jobs[-1])

    jobs = submit_many(senders, "ann", 1000, "hash", iterations=2)
    eventually(lambda: is_bundled("ann"), what="a bundle behind the long queue")
    assert not any(is_bundled("dave") for _ in range(3))
    start_lane_worker(senders, 2)
    jobs += submit_many(senders, "eve", 20, "hash", iterations=2, priority="low")  # these use a lane
    eventually(lambda: senders.assert_adds_up()["completed"] == len(jobs), deadline=120)


@pytest.mark.not_core
def test_jobs_over_the_limit_stay_queued_and_other_senders_get_the_slots(senders, servers):
    write_keys(senders, dave=":submit:slots=1")
    eventually(lambda: servers.store().hget("slot-limits", "dave") == "1", what="the new limit")
    start_lane_worker(senders, 2), start_lane_worker(senders, 1)
    jobs = submit_many(senders, "dave", 5, seconds=600)
    eventually(lambda: running(senders, jobs))
    why = senders.call("GET", f"/jobs/{jobs[-1]}/why").json()
    assert (why["reason"], why["says"]) == ("limited", "The jobs of dave may have 1 slot at a time, and have 1 now.")
    assert most_at_once(completed(senders, submit_many(senders, "eve", 8, seconds=0.3))) == 2
    with servers.amqp() as connection:
        _, first, _ = connection.channel().basic_get("millrace.spin.lane.1")
        assert first.headers.get("x-delivery-count", 0) <= 2  # both workers may have tried for the one slot

    [one] = running(senders, jobs)
    senders.call("DELETE", f"/jobs/{one}")
    eventually(lambda: set(running(senders, jobs)) - {one}, what="the next job starts after the cancel")
    write_keys(senders, dave=":submit")
    eventually(lambda: len(running(senders, jobs)) == 3, what="all slots, now that the limit is gone")
    senders.call("DELETE", "/jobs?kind=spin")


@pytest.mark.not_core
def test_killed_worker_releases_the_senders_slots(make_fleet, servers, tmp_path):
    fleet = with_senders(make_fleet(servers, MILLRACE_LEASE_SECONDS=3), tmp_path)
    worker = start_lane_worker(fleet, 2, MILLRACE_LOG="debug")
    hold(worker, 2)
    jobs = submit_many(fleet, "dave", 4, seconds=0.5)
    eventually(lambda: len(running(fleet, jobs)) == 2)
    worker.kill9()
    start_lane_worker(fleet, 3)
    assert most_at_once(completed(fleet, jobs)) <= 2


@pytest.mark.not_core
def test_each_core_of_a_job_counts_as_a_slot(make_fleet, servers, tmp_path):
    (tmp_path / "commands").write_text('{"nap": {"argv": ["/bin/sh", "-c", "sleep 0.3; echo"], "input": "none"}}')
    fleet = with_senders(make_fleet(servers, MILLRACE_COMMANDS_FILE=tmp_path / "commands"), tmp_path)
    start_lane_worker(fleet, 4)
    refused(fleet.call("POST", "/jobs/command?command=nap&cores=3", **as_sender(fleet, "dave")),
            400, "bad-parameter", "slots=2")
    jobs = [submit(fleet, "dave", "command", command="nap", cores=cores) for cores in (2, 1, 2, 2)]
    assert most_at_once(completed(fleet, jobs)) == 1
