# SPDX-License-Identifier: Apache-2.0
"""The machine with the servers sleeps or is cut off: no healthy job starts over, and that of a dead worker does."""

import contextlib
import json
import subprocess
import time
import urllib.parse

import pytest
from harness import eventually, seconds_to_start
from proxy import Proxy
from timing import release, start_holding_worker

COMMANDS = {"large": {"argv": ["/usr/bin/head", "-c3000000", "/dev/zero"], "input": "none"}}
ON_ANOTHER_HOST = ["unshare", "--uts", "sh", "-c", 'hostname elsewhere && exec "$@"', "sh"]


class Link:
    """The network between one worker and the servers."""

    def __init__(self, fleet):
        servers, url = fleet.servers, fleet.gateways[0].url
        ports = servers.redis_port, urllib.parse.urlsplit(url).port, servers.amqp_port
        self.proxies = [Proxy(port) for port in ports]
        self.store, self.gateway, self.broker = self.proxies
        self.gateway_url = self.gateway.url(url)
        self.env = {"MILLRACE_REDIS_URL": self.store.url(servers.redis_url),
                    "MILLRACE_AMQP_URL": self.broker.url(servers.amqp_url)}

    def cut(self, *proxies):
        for proxy in proxies or self.proxies:
            proxy.refusing = True
            proxy.cut()

    def mend(self):
        for proxy in reversed(self.proxies):
            proxy.refusing = False


@pytest.fixture
def make_link():
    with contextlib.ExitStack() as stack:
        def make(fleet):
            link = Link(fleet)
            for proxy in link.proxies:
                stack.callback(proxy.close)
            return link
        yield make


@pytest.fixture
def fleet(make_fleet, servers):
    """With this lease, even a slow machine's owner returns in time."""
    fleet = make_fleet(servers, MILLRACE_LEASE_SECONDS=600, MILLRACE_HEARTBEAT_SECONDS=60, MILLRACE_KINDS="spin")
    fleet.start_gateway()
    return fleet


def start_job(fleet, link, **more):
    owner = start_holding_worker(fleet, **link.env, **more)
    job = fleet.submit("spin", seconds=0)
    eventually(lambda: owner.events("job-started"), deadline=60)
    return owner, job


def start_listed_worker(fleet, **more):
    worker = fleet.start_worker(**more)
    await_beats(fleet, worker)
    return worker


def await_beats(fleet, worker):
    """After the second beat, the worker has the answer to the first."""
    store, times = fleet.servers.store(), set()
    eventually(lambda: times.update(at for _, at in store.zscan_iter("workers", f"*-{worker.pid}-*")) or len(times) > 1,
               deadline=60)


def let_pass(seconds):
    end = time.monotonic() + seconds
    eventually(lambda: time.monotonic() > end, deadline=2 * seconds)


def assert_ran_once(fleet, job):
    record = fleet.wait_end(job, 120)
    assert (record["state"], record["attempt"], record["errors"], record["losses"]) == ("completed", 1, 0, 0), record


def assert_owner_keeps(fleet, job, owner, link):
    """It returns only after another worker has claimed the job."""
    eventually(lambda: fleet.events("job-held", "job-lost"), deadline=60)
    link.mend()
    release(owner)
    assert_ran_once(fleet, job)


# ---- other workers ----


@pytest.mark.parametrize("lost",
                         ["both", *(pytest.param(one, marks=pytest.mark.not_core) for one in ("store", "broker"))])
def test_the_first_worker_that_is_back_waits_for_the_owner(fleet, make_link, lost):
    late, early = make_link(fleet), make_link(fleet)
    owner, job = start_job(fleet, late)
    first = start_listed_worker(fleet, **early.env)
    early.cut(*(early.proxies if lost == "both" else [getattr(early, lost)]))
    eventually(lambda: first.events("store-down", "broker-connection-lost"), deadline=60)
    late.cut()
    early.mend()
    assert_owner_keeps(fleet, job, owner, late)


@pytest.mark.not_core
def test_a_worker_that_slept_without_losing_a_connection_waits(fleet, make_link):
    link = make_link(fleet)
    owner, job = start_job(fleet, link)
    sleeper = start_listed_worker(fleet)
    sleeper.sigstop()
    link.cut(link.store)
    let_pass(4)
    sleeper.sigcont()
    await_beats(fleet, sleeper)
    link.cut()
    assert_owner_keeps(fleet, job, owner, link)


@pytest.mark.not_core
def test_a_worker_that_starts_after_the_outage_waits(fleet, make_link):
    link = make_link(fleet)
    owner, job = start_job(fleet, link)
    link.cut()
    let_pass(6)
    fleet.start_worker()
    assert_owner_keeps(fleet, job, owner, link)


@pytest.mark.not_core
def test_a_worker_beside_redis_waits_although_it_was_never_cut_off(fleet, make_link):
    if subprocess.run([*ON_ANOTHER_HOST, "true"], check=False).returncode:
        pytest.skip("a host name of its own needs root")
    link = make_link(fleet)
    owner, job = start_job(fleet, link, within=ON_ANOTHER_HOST)
    start_listed_worker(fleet)
    link.cut(link.store)
    let_pass(6)
    link.cut()  # as the broker does after two heartbeats
    assert_owner_keeps(fleet, job, owner, link)


@pytest.mark.not_core
def test_a_dead_workers_job_is_taken_over_through_a_flapping_link(fleet, make_link):
    link = make_link(fleet)
    owner, job = start_job(fleet, make_link(fleet), MILLRACE_LEASE_SECONDS=3)
    heir = start_listed_worker(fleet, **link.env, MILLRACE_LEASE_SECONDS=3)
    link.cut(link.store)
    eventually(lambda: heir.events("store-down"), deadline=60)
    owner.kill9()
    link.mend()
    eventually(lambda: link.store.cut() or fleet.job(job)["state"] == "completed", deadline=180, every=2)
    assert fleet.job(job)["losses"] == 1


# ---- the owner itself ----


@pytest.mark.not_core
def test_the_time_limit_does_not_run_while_the_worker_is_frozen(fleet):
    worker, limit = start_holding_worker(fleet), seconds_to_start()
    job = fleet.submit("spin", seconds=0, timeout=limit)
    eventually(lambda: worker.events("job-started"), deadline=60)
    worker.sigstop()
    let_pass(limit + 1)
    worker.sigcont()
    await_beats(fleet, worker)
    release(worker)
    assert_ran_once(fleet, job)


@pytest.fixture
def finish_during_outage(make_fleet, servers, make_link, tmp_path):
    """Returns a fleet, a link that is cut, a worker, and a job whose large result waits for the gateway."""
    def start(limit, **env):
        commands = tmp_path / "commands.json"
        commands.write_text(json.dumps(COMMANDS))
        fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=commands)
        fleet.start_gateway()
        link, job = make_link(fleet), fleet.submit("command", command="large", timeout=limit)
        link.cut(link.gateway)
        worker = fleet.start_worker(**link.env, **env, MILLRACE_KINDS="command", MILLRACE_BLOB_DIR=tmp_path / "cache",
                                    MILLRACE_BLOB_URL=link.gateway_url, MILLRACE_BLOB_PATIENCE_SECONDS=limit)
        eventually(lambda: worker.events("blobs-away", repeated_for_ms=limit * 1000), deadline=60)
        link.cut()
        return fleet, link, worker, job
    return start


@pytest.mark.not_core
def test_a_result_waits_beyond_the_patience_and_the_time_limit(finish_during_outage):
    limit = seconds_to_start()
    fleet, link, _, job = finish_during_outage(limit)
    let_pass(limit + 3)
    link.mend()
    assert_ran_once(fleet, job)
    assert fleet.result(job).content == bytes(3000000)


@pytest.mark.not_core
def test_such_a_result_does_not_keep_a_worker_that_leaves_when_idle(finish_during_outage):
    limit = seconds_to_start()
    _, _, worker, _ = finish_during_outage(limit, MILLRACE_LEAVE_IDLE_SECONDS=limit, MILLRACE_GRACE_SECONDS=0)
    assert worker.wait(3 * limit + 60) == 0
