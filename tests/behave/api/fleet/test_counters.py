# SPDX-License-Identifier: Apache-2.0
"""The gateway's counters, metrics and statistics. Each test starts with an empty fleet."""
import math
import time
import os
import signal

import pytest

from harness import eventually, kinds


@pytest.fixture
def servers(standing_servers):
    """Emptied for each test. The queues that earlier tests declared remain."""
    standing_servers.empty()
    return standing_servers


@pytest.fixture
def fleet(fleet):
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    return fleet


def metric(fleet, series):
    """Returns the value of one series of the gateway's /metrics."""
    value, = [line.rsplit(" ", 1)[1] for line in fleet.call("GET", "/metrics").text.splitlines()
              if line.startswith(series + " ")]
    return float(value)


def test_counters_that_do_not_add_up_show_in_the_metrics_and_the_audit(fleet, servers):
    fleet.wait_end(fleet.submit_hash(b"x", 1))
    servers.store().hincrby("count", "accepted:hash", 2)
    assert metric(fleet, "millrace_books_difference") == 2
    assert fleet.call("GET", "/audit").json()["ok"] is False
    assert metric(fleet, 'millrace_audits_total{result="wrong"}') == 1
    servers.store().hincrby("count", "accepted:hash", -2)
    assert fleet.call("GET", "/audit").json()["ok"] is True
    assert metric(fleet, 'millrace_audits_total{result="ok"}') == 1


@pytest.mark.not_core
def test_retries_and_losses_are_counted(fleet):
    """A killed worker and a killed executor each count as a loss. Only the executor's also counts as a retry; the
    killed worker's job is redelivered at once."""
    job = fleet.submit("spin", seconds=30)
    fleet.wait_state(job, "in-progress")
    assert metric(fleet, 'millrace_job_losses_total{kind="spin"}') == 0
    fleet.workers[0].kill9()
    fleet.start_worker()
    eventually(lambda: metric(fleet, 'millrace_job_losses_total{kind="spin"}') == 1, deadline=30)
    fleet.wait_state(job, "in-progress")
    for executor in fleet.workers[1].executors():
        os.kill(executor, signal.SIGKILL)
    eventually(lambda: metric(fleet, 'millrace_job_losses_total{kind="spin"}') == 2)
    assert metric(fleet, 'millrace_job_retries_total{kind="spin"}') == 1
    fleet.call("DELETE", f"/jobs/{job}")


@pytest.mark.not_core
def test_stats_and_metrics_count_what_happened(fleet):
    for _ in range(3):
        fleet.wait_end(fleet.submit_hash(b"x", 1))
    fleet.wait_end(fleet.submit_matrix([[1e200]], [[1e200]]))
    stats = fleet.stats()
    assert stats["jobs"] == {"accepted": 4, "pending": 0, "in-progress": 0, "retrying": 0, "completed": 3, "failed": 1,
                             "cancelled": 0}
    assert set(stats["queues"]) == set(kinds())
    assert stats["queues"]["hash"] == {"ready": 0, "unacknowledged": 0, "oldest_seconds": 0, "delayed": 0}
    # The worker's last heartbeat may still report a job.
    worker, = eventually(lambda: [w for w in fleet.stats()["workers"] if w["busy"] == 0])
    assert worker["pid"] == fleet.workers[0].pid and worker["slots"] == 2 and worker["host"]
    text = fleet.call("GET", "/metrics").text
    assert 'millrace_jobs{kind="hash",state="completed"} 3\n' in text
    assert 'millrace_jobs_accepted_total{kind="matrix"} 1\n' in text
    assert 'millrace_http_requests_total{method="PUT",route="/enqueue",code="202"} 3\n' in text
    assert "millrace_broker_up 1\n" in text and "millrace_store_up 1\n" in text
    assert "millrace_confirm_seconds_count 4\n" in text and "millrace_books_difference 0\n" in text
    assert 'millrace_job_retries_total{kind="hash"} 0\n' in text
    assert 'millrace_job_losses_total{kind="hash"} 0\n' in text
    assert 'millrace_audits_total{result="wrong"} 0\n' in text
    eventually(lambda: 'millrace_job_run_seconds_count{kind="hash"} 3\n' in fleet.call("GET", "/metrics").text)


@pytest.mark.not_core
def test_stats_report_queued_and_running_jobs(fleet):
    fleet.workers[0].stop()
    before = time.time()
    jobs = [fleet.submit("spin", seconds=600) for _ in range(5)]
    queue = eventually(lambda: (q := fleet.stats()["queues"]["spin"])["ready"] == 5 and q)
    assert queue["unacknowledged"] == 0 and 0 <= queue["oldest_seconds"] <= time.time() - before + 0.1
    assert metric(fleet, 'millrace_oldest_pending_seconds{kind="spin"}') >= queue["oldest_seconds"]
    assert metric(fleet, 'millrace_oldest_pending_seconds{kind="hash"}') == 0
    fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_GRACE_SECONDS=0)
    eventually(lambda: fleet.stats()["queues"]["spin"]["unacknowledged"] == 2)
    assert fleet.stats()["queues"]["spin"]["ready"] == 3
    for job in jobs:
        fleet.call("DELETE", f"/jobs/{job}")
    assert math.isclose(fleet.assert_adds_up()["cancelled"], 5)
