# SPDX-License-Identifier: Apache-2.0
"""A long job goes on where an earlier attempt had come to, whatever ended that.

Its iterations would take days. So whoever begins at the beginning does not end, and what ends has gone on from the
checkpoint that the test has put into the record."""

import hashlib
import os
import signal

import pytest

from harness import eventually

ROUNDS = 10**12
FAR = 10**11  # an hour of work and more


def chain(digest, rounds):
    for _ in range(rounds):
        digest = hashlib.sha512(digest).digest()
    return digest


class Marks:
    """The checkpoint in a job's record."""

    def __init__(self, fleet, job):
        self.store, self.key = fleet.servers.store(), f"job:{job}"

    def put(self, done, digest):
        """As if an attempt had been there, and had come so far."""
        self.store.hset(self.key, mapping={"marked": done, "mark": digest, "marker": 1, "marked_at": 1763679000123})
        self.store.hsetnx(self.key, "fence", 1)

    def of_present(self):
        """How far the present attempt has come, once it has told."""
        def told():
            done, marker, fence = self.store.hmget(self.key, "marked", "marker", "fence")
            return int(marker or 0) > 1 and marker == fence and int(done)  # 1: of put(), before any claim
        return eventually(told, deadline=30)


def test_only_what_is_left_is_computed(fleet):
    fleet.start_gateway()
    worker = fleet.start_worker()
    job = fleet.submit_hash(b"x", ROUNDS)
    marks = Marks(fleet, job)
    assert marks.of_present() > 0
    worker.kill9()
    marks.put(ROUNDS - 1000, b"c" * 64)
    fleet.start_worker()
    record = fleet.wait_end(job)
    assert (record["state"], record["attempt"]) == ("completed", 2)
    assert record["losses"] == 1  # the lost attempt had not made this checkpoint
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
    """Its time limit ends the attempt."""


@pytest.mark.parametrize("end, limit, errors", [(kill_worker, 3600, 0), (stop_worker, 3600, 0),
                                                (kill_executor, 3600, 0), (wait_for_limit, 5, 1)])
def test_the_next_attempt_begins_where_the_last_one_was(make_fleet, servers, end, limit, errors):
    """With a new checkpoint behind it none of them counts as a loss, though not a single one is allowed."""
    fleet = make_fleet(servers, MILLRACE_LOSSES_MAX=0, MILLRACE_BACKOFF_BASE_SECONDS=1, MILLRACE_BACKOFF_CAP_SECONDS=1)
    fleet.start_gateway()
    job = fleet.submit("hash", b"x", iterations=ROUNDS, timeout=limit)
    marks = Marks(fleet, job)
    marks.put(FAR, b"c" * 64)
    worker = fleet.start_worker()
    first, begun = marks.of_present(), fleet.job(job)["started"]
    assert first > FAR
    end(fleet, worker)
    eventually(lambda: fleet.job(job).get("started", begun) > begun, deadline=30)
    assert marks.of_present() > first
    record = fleet.job(job)
    assert record["resumed_from"] > begun and (record["losses"], record["errors"]) == (0, errors)
    fleet.call("DELETE", f"/jobs/{job}")


def test_a_short_job_keeps_none(fleet):
    fleet.start_gateway()
    fleet.start_worker()
    for rounds in 3_000_000, 300_000, 30_000:  # how many are a short job depends on the machine
        job = fleet.submit_hash(b"x", rounds)
        record = fleet.wait_end(job)
        assert "resumed_from" not in record
        if record["run_seconds"] < 2.5:  # the first checkpoint comes after 3 s
            break
    assert not {"mark", "marked", "marker"} & set(fleet.servers.store().hkeys(f"job:{job}"))


def test_a_checkpoint_that_is_none_is_not_heeded(fleet):
    """Whatever wrote it into the record."""
    fleet.start_gateway()
    jobs = [fleet.submit_hash(b"x", 1000) for _ in range(4)]
    for job, (done, mark) in zip(jobs, [(5, b"short"), (-1, b"c" * 64), (1001, b"c" * 64), ("much", b"c" * 64)]):
        Marks(fleet, job).put(done, mark)
    fleet.start_worker()
    for job in jobs:
        assert fleet.wait_end(job)["state"] == "completed"
    assert {each["value"] for each in fleet.pull()} == {chain(b"x", 1000).hex()}
