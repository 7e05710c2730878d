# SPDX-License-Identifier: Apache-2.0
"""A worker leaves when it is idle or its host is drained."""

import contextlib
import socket
import time

import pytest

from cli import REFUSED, Client
from crashes import DRAINED
from harness import eventually, free_port, refused, seconds_to_start
from silent_workers import drain_while_it_falls_silent, silent

HOST = socket.gethostname()


@pytest.fixture
def fleet(start_fleet):
    return start_fleet()


def start_listed(fleet, **settings):
    worker = fleet.start_worker(**settings)
    eventually(lambda: worker.pid in [one.get("pid") for one in fleet.stats()["workers"]])
    return worker


def start_busy(fleet, **settings):
    worker, job = start_listed(fleet, **settings), fleet.submit("spin", seconds=600)
    eventually(lambda: worker.events("job-started"))
    return worker, job


def client_of(fleet):
    return Client(fleet.gateways[0].url)


@pytest.mark.not_core
def test_idle_worker_exits_but_not_during_a_job(fleet):
    idle = min(seconds_to_start() + 2, 15)  # the test waits for it twice
    job = fleet.submit("spin", seconds=600)
    worker = fleet.start_worker(MILLRACE_KINDS="spin", MILLRACE_LEAVE_IDLE_SECONDS=idle)
    fleet.wait_state(job, "in-progress")
    without_servers = fleet.start_worker(wait=False, MILLRACE_LEAVE_IDLE_SECONDS=idle + 1,
                                         MILLRACE_AMQP_URL=f"amqp://127.0.0.1:{free_port()}",
                                         MILLRACE_REDIS_URL=f"redis://127.0.0.1:{free_port()}")
    assert without_servers.wait(idle + 60) == 0 and without_servers.events("worker-idle")
    assert not worker.events("worker-idle")
    fleet.call("DELETE", f"/jobs/{job}")
    assert worker.wait(idle + 60) == 0 and worker.events("worker-idle")


def test_drained_worker_keeps_its_job_beyond_the_grace_period_and_takes_no_other(fleet):
    client = client_of(fleet)
    worker, job = start_busy(fleet, MILLRACE_SLOTS=2, MILLRACE_GRACE_SECONDS=0)
    assert client.out("drain", HOST) == f"{HOST}: 1 worker draining"
    assert client.out("workers").endswith("(draining)")
    later = fleet.submit("spin", seconds=0)
    eventually(lambda: fleet.job(later).get("blocked") == {"code": "no-worker", "detail": "all workers are draining"})
    with client.start("drain", HOST.upper(), "--wait") as waiting:
        try:
            eventually(lambda: len(fleet.events("host-drained")) == 2)
            fleet.start_worker()
            assert fleet.wait_end(later)["state"] == "completed"
            assert fleet.job(job)["attempt"] == 1 and worker.is_alive() and waiting.poll() is None
        finally:
            fleet.call("DELETE", f"/jobs/{job}")
        assert waiting.communicate(timeout=60)[0].endswith(": 1 worker exited\n")
    assert worker.wait() == DRAINED and len(worker.events("job-started")) == 1
    eventually(lambda: [one["drained"] for one in fleet.stats()["workers"]] == [False])


def test_drain_waits_for_a_paused_worker_that_has_a_job(fleet):
    paused, job = start_busy(fleet, MILLRACE_LEASE_SECONDS=600)
    other = start_listed(fleet)
    with contextlib.ExitStack() as stack:
        with silent(fleet, paused):
            waiting = stack.enter_context(client_of(fleet).start("drain", HOST, "--wait"))
            stack.callback(waiting.kill)
            assert other.wait(60) == DRAINED
            name = fleet.job(job)["worker"].rpartition("-")[0]
            assert fleet.call("GET", f"/workers/{name}/drain").json() == {"exited": False, "has_lease": True}
            refused(fleet.call("POST", f"/hosts/{HOST}-{paused.pid}/drain"), 404, "not-found")  # its id begins so
        eventually(lambda: [one["drained"] for one in fleet.stats()["workers"]] == [True])
        assert waiting.poll() is None
        fleet.call("DELETE", f"/jobs/{job}")
        assert waiting.communicate(timeout=60) == (f"{HOST}: 2 workers exited\n", "")


@pytest.mark.not_core
@pytest.mark.parametrize("flags", [["--wait"], []], ids=["wait", "plain"])
def test_drain_fails_if_a_worker_stays_silent(fleet, flags):
    worker = start_listed(fleet)
    status, out, err = drain_while_it_falls_silent(fleet, worker, client_of(fleet), HOST, *flags)
    assert (status, out) == (1, "") and f"{HOST}-{worker.pid}-" in err and "no longer reports" in err
    assert worker.wait(60) == DRAINED


@pytest.mark.not_core
def test_drain_loses_no_prefetched_job_or_bundle(fleet):
    worker, job = start_busy(fleet)
    small = [fleet.submit_hash(b"%d" % number) for number in range(50)]
    client_of(fleet).run("drain", HOST)
    fleet.start_worker()
    assert {fleet.wait_end(one)["state"] for one in small} == {"completed"}
    assert worker.is_alive()
    fleet.call("DELETE", f"/jobs/{job}")


@pytest.mark.not_core
def test_sigterm_gives_a_draining_worker_its_grace_period(fleet):
    worker, job = start_busy(fleet, MILLRACE_GRACE_SECONDS=1, MILLRACE_STAY_DRAINED=1)
    client_of(fleet).run("drain", HOST)
    worker.sigterm()
    assert worker.wait(30) == DRAINED and worker.events("worker-stops")
    assert fleet.job(job)["state"] == "pending"


@pytest.mark.not_core
def test_worker_that_stays_drained_exits_only_at_sigterm(fleet):
    worker = start_listed(fleet, MILLRACE_STAY_DRAINED=1, KUBERNETES_SERVICE_HOST="127.0.0.1")
    assert "kubectl drain" in client_of(fleet).run("drain", "-w", HOST).stderr
    eventually(lambda: worker.events("worker-ended"))
    time.sleep(0.5)  # for an exit, which must not come
    assert worker.is_alive() and worker.executors() == []
    worker.sigterm()
    assert worker.wait() == DRAINED


def test_an_unknown_host_is_explained(fleet):
    assert "no workers now" in client_of(fleet).run("drain", HOST, status=REFUSED).stderr
    start_listed(fleet)
    refused(fleet.call("POST", "/hosts/no-such/drain"), 404, "not-found", "no-such", f"hosts with workers: {HOST}")


@pytest.mark.not_core
def test_drain_survives_a_redis_that_loses_it_before_the_worker_has_heard(fleet):
    store = fleet.servers.store()
    worker = start_listed(fleet)
    worker.sigstop()
    store.persist(store.keys("worker:*")[0])
    eventually(lambda: fleet.call("POST", f"/hosts/{HOST}/drain").status_code == 202, deadline=30)
    fleet.gateways[0].sigstop()
    assert store.delete(*store.keys("work:drain:*")) == 1
    fleet.servers.redis.kill9()
    fleet.gateways[0].sigcont()
    fleet.servers.redis.restart()
    worker.sigcont()
    assert worker.wait(60) == DRAINED
