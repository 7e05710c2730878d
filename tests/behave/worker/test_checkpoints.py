# SPDX-License-Identifier: Apache-2.0
"""A long job resumes from the checkpoint of an earlier attempt, whatever ended that attempt.

The job's iterations would take days. If it completes, it must have resumed from the checkpoint that the test wrote into
the record."""

import hashlib
import os
import signal

import pytest

from harness import eventually

ROUNDS = 10**12
FAR = 10**11  # more than an hour of work


def chain(digest, rounds):
    for _ in range(rounds):
        digest = hashlib.sha512(digest).digest()
    return digest


class Checkpoint:
    """The checkpoint in a job's record."""

    def __init__(self, fleet, job):
        self.store, self.key = fleet.servers.store(), f"job:{job}"

    def put(self, done, digest):
        """Writes a checkpoint, as if an earlier attempt had done this many iterations."""
        self.store.hset(self.key, mapping={"marked": done, "mark": digest, "marker": 1, "marked_at": 1763679000123})
        self.store.hsetnx(self.key, "fence", 1)

    def wait_for_progress(self):
        """Waits for a checkpoint of the current attempt, and returns its number of iterations."""
        def progress():
            done, marker, fence = self.store.hmget(self.key, "marked", "marker", "fence")
            return int(marker or 0) > 1 and marker == fence and int(done)  # put() writes marker 1, before any claim
        return eventually(progress, deadline=30)


def test_a_job_computes_only_the_iterations_after_its_checkpoint(fleet):
    fleet.start_gateway()
    worker = fleet.start_worker()
    job = fleet.submit_hash(b"x", ROUNDS)
    checkpoint = Checkpoint(fleet, job)
    assert checkpoint.wait_for_progress() > 0
    worker.kill9()
    checkpoint.put(ROUNDS - 1000, b"c" * 64)
    fleet.start_worker()
    record = fleet.wait_end(job)
    assert (record["state"], record["attempt"]) == ("completed", 2)
    assert record["losses"] == 1  # the lost attempt did not write this checkpoint
    assert record["resumed_from"] == "2025-11-20T22:50:00.123Z"
    assert fleet.pull() == [{"id": job, "value": chain(b"c" * 64, 1000).hex()}]


def kill_worker(fleet, worker):
    worker.kill9()
    fleet.start_worker()


def stop_worker(fleet, worker):
    worker.sigterm()
    eventually(lambda: not worker.is_ready())
    worker.sigterm()
    assert worker.wait() == 0
    fleet.start_worker()


def kill_executor(_fleet, worker):
    for pid in worker.executors():
        os.kill(pid, signal.SIGKILL)


def wait_for_limit(_fleet, _worker):
    """Does nothing: the time limit ends the attempt."""


@pytest.mark.not_core
@pytest.mark.parametrize("end, limit, errors", [(kill_worker, 3600, 0), (stop_worker, 3600, 0),
                                                (kill_executor, 3600, 0), (wait_for_limit, 5, 1)])
def test_the_next_attempt_resumes_from_the_last_checkpoint(make_fleet, servers, end, limit, errors):
    """An attempt that has written a new checkpoint does not count as a loss, so the job survives
    MILLRACE_LOSSES_MAX=0."""
    fleet = make_fleet(servers, MILLRACE_LOSSES_MAX=0, MILLRACE_BACKOFF_BASE_SECONDS=1, MILLRACE_BACKOFF_CAP_SECONDS=1)
    fleet.start_gateway()
    job = fleet.submit("hash", b"x", iterations=ROUNDS, timeout=limit)
    checkpoint = Checkpoint(fleet, job)
    checkpoint.put(FAR, b"c" * 64)
    worker = fleet.start_worker()
    first, started = checkpoint.wait_for_progress(), fleet.job(job)["started"]
    assert first > FAR
    end(fleet, worker)
    eventually(lambda: fleet.job(job).get("started", started) > started, deadline=30)
    assert checkpoint.wait_for_progress() > first
    record = fleet.job(job)
    assert record["resumed_from"] > started and (record["losses"], record["errors"]) == (0, errors)
    fleet.call("DELETE", f"/jobs/{job}")


@pytest.mark.not_core
def test_a_short_job_writes_no_checkpoint(fleet):
    fleet.start_gateway()
    fleet.start_worker()
    for rounds in 3_000_000, 300_000, 30_000:  # the machine's speed decides which of these is short
        job = fleet.submit_hash(b"x", rounds)
        record = fleet.wait_end(job)
        assert "resumed_from" not in record
        if record["run_seconds"] < 2.5:  # the first checkpoint comes after 3 s
            break
    assert not {"mark", "marked", "marker"} & set(fleet.servers.store().hkeys(f"job:{job}"))


@pytest.mark.not_core
def test_an_invalid_checkpoint_is_ignored(fleet):
    fleet.start_gateway()
    jobs = [fleet.submit_hash(b"x", 1000) for _ in range(4)]
    for job, (done, mark) in zip(jobs, [(5, b"short"), (-1, b"c" * 64), (1001, b"c" * 64), ("much", b"c" * 64)]):
        Checkpoint(fleet, job).put(done, mark)
    fleet.start_worker()
    for job in jobs:
        assert fleet.wait_end(job)["state"] == "completed"
    assert {each["value"] for each in fleet.pull()} == {chain(b"x", 1000).hex()}
