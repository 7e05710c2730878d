# SPDX-License-Identifier: Apache-2.0
"""Long hash jobs share one slot in a SIMD pass, and each still behaves as a separate job.

MILLRACE_PASS_JOBS is set, so the tests also work on a CPU without wide vectors."""

import hashlib
import os
import signal

import pytest

from harness import eventually
from proxy import Proxy

ENDLESS = 10**12
PASS_JOBS = 4


@pytest.fixture
def fleet(make_fleet, servers):
    made = make_fleet(servers, MILLRACE_PASS_JOBS=PASS_JOBS, MILLRACE_BACKOFF_BASE_SECONDS=1)
    made.start_gateway()
    return made


def chain(data, rounds):
    for _ in range(rounds):
        data = hashlib.sha512(data).digest()
    return data.hex()


def running(fleet, jobs):
    return [job for job in jobs if fleet.job(job)["state"] == "in-progress"]


def start_pass(fleet, count=PASS_JOBS, **env):
    """Starts a worker whose only slot computes `count` endless jobs. The slot claimed the first; the others joined."""
    jobs = [fleet.submit_hash(b"x", ENDLESS) for _ in range(count)]
    worker = fleet.start_worker(MILLRACE_SLOTS=1, **env)
    eventually(lambda: running(fleet, jobs) == jobs, deadline=30)
    return worker, jobs


def statuses(fleet, jobs):
    """Returns the distinct (state, attempt, losses) of the jobs."""
    return {(record["state"], record["attempt"], record["losses"]) for record in map(fleet.job, jobs)}


@pytest.mark.not_core
def test_shared_jobs_give_correct_digests(fleet):
    _, [endless] = start_pass(fleet, 1, MILLRACE_PASS_JOBS=16)
    inputs = [(os.urandom(400_000 if i % 5 == 0 else i), 40_000 + 1111 * i) for i in range(40)]  # some are blobs
    wanted = {fleet.submit_hash(data, rounds): (data, rounds) for data, rounds in inputs}
    for job in wanted:
        assert fleet.wait_end(job, 60)["attempt"] == 1
    assert fleet.call("GET", "/audit").json()["ok"]
    fleet.call("DELETE", f"/jobs/{endless}")  # it would use a core while the digests are checked
    for job, (data, rounds) in wanted.items():
        assert fleet.result(job).json() == {"value": chain(data, rounds)}


@pytest.mark.not_core(but=["first"])
@pytest.mark.parametrize("which", [0, 2], ids=["first", "joined"])
def test_cancel_frees_a_position_and_leaves_the_other_jobs_running(fleet, which):
    worker, jobs = start_pass(fleet)
    executors = worker.executors()
    late, later = fleet.submit_hash(b"y", ENDLESS), fleet.submit_hash(b"z", ENDLESS)
    fleet.call("DELETE", f"/jobs/{jobs.pop(which)}")

    def listed():
        workers = fleet.call("GET", "/workers").json()["workers"]
        return {(job["id"], job["slot"]) for one in workers for job in one["jobs"]}
    eventually(lambda: listed() == {(job, 0) for job in [*jobs, late]}, deadline=30)
    assert statuses(fleet, jobs) == {("in-progress", 1, 0)} and worker.executors() == executors
    assert fleet.job(later)["state"] == "pending"
    assert fleet.call("GET", "/audit").json()["ok"]


@pytest.mark.not_core
def test_timeout_counts_the_jobs_share_of_the_slot_and_ends_only_that_job(fleet):
    _, jobs = start_pass(fleet, 2)
    limited = fleet.submit("hash", b"y", iterations=ENDLESS, timeout=1)
    ended = eventually(lambda: fleet.events("job-retrying", job_id=limited), deadline=30)[0]
    assert ended["error"] == "timeout" and ended["run_ms"] > 2000
    assert statuses(fleet, jobs) == {("in-progress", 1, 0)}


@pytest.mark.not_core
def test_pass_does_not_starve_other_kinds(fleet):
    hashes = [fleet.submit_hash(b"x", 300_000 + 7000 * (i % 9)) for i in range(300)]
    fleet.start_worker(MILLRACE_SLOTS=1)
    fleet.wait_end(hashes[8])
    assert fleet.wait_end(fleet.submit("spin", seconds=0.1))["state"] == "completed"
    assert fleet.job(hashes[-1])["state"] == "pending"


@pytest.mark.not_core
def test_shared_jobs_move_to_idle_slots(fleet):
    _, jobs = start_pass(fleet, 3)
    fleet.start_worker(MILLRACE_SLOTS=2)
    eventually(lambda: running(fleet, jobs) == jobs and
               len({fleet.job(job).get("worker") for job in jobs} - {None}) == 3,
               deadline=60, every=0.2)
    assert statuses(fleet, jobs) == {("in-progress", 1, 0)}
    assert all("resumed_from" in fleet.job(job) for job in jobs[1:])


@pytest.mark.not_core
@pytest.mark.parametrize("victim", ["worker", "executor"])
def test_all_shared_jobs_run_again_after_a_kill(fleet, victim):
    worker, jobs = start_pass(fleet)
    if victim == "worker":
        worker.kill9()
        fleet.start_worker(MILLRACE_SLOTS=1)
    else:
        os.kill(worker.executors()[0], signal.SIGKILL)
    eventually(lambda: {status[:2] for status in statuses(fleet, jobs)} == {("in-progress", 2)}, deadline=60,
               every=0.2)


@pytest.mark.not_core
def test_stopping_worker_requeues_all_shared_jobs(fleet):
    worker, jobs = start_pass(fleet, MILLRACE_GRACE_SECONDS=1)
    worker.sigterm()
    assert worker.wait(30) == 0
    assert statuses(fleet, jobs) == {("pending", 0, 0)}


@pytest.mark.not_core
def test_lost_broker_connection_restarts_no_shared_job(fleet, servers):
    proxy = Proxy(servers.amqp_port)
    try:
        _, jobs = start_pass(fleet, 3, MILLRACE_AMQP_URL=proxy.url(servers.amqp_url))
        proxy.cut()
        eventually(lambda: {line["job_id"] for line in fleet.events("job-rebound")} == set(jobs), deadline=30)
        assert statuses(fleet, jobs) == {("in-progress", 1, 0)}
    finally:
        proxy.close()


@pytest.mark.not_core
def test_deleted_queue_loses_no_shared_job(fleet, servers):
    worker, jobs = start_pass(fleet, 3, MILLRACE_LEASE_SECONDS=3)
    with servers.amqp() as connection:
        connection.channel().queue_delete("millrace.hash")
    eventually(lambda: {line["job_id"] for line in fleet.events("job-held", "job-rebound")} == set(jobs), deadline=30)
    worker.kill9()
    fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_LEASE_SECONDS=3)
    eventually(lambda: {status[:2] for status in statuses(fleet, jobs)} == {("in-progress", 2)}, deadline=60,
               every=0.2)
