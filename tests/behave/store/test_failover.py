# SPDX-License-Identifier: Apache-2.0
"""Redis refuses writes, is replaced, or fails again during the replay: every id that a client got stays known.

The tests check these ids, because the counters of /stats and the audit roll back together with the records."""

import contextlib
import os
import re
import time

import pytest
import redis

from harness import BUILD, eventually
from proxy import Proxy
from replica import REPLAY_BEGINS, Replica
from store_scripts import as_resp, function_of, load_library, refusing

RING_SECONDS = 5


@pytest.fixture
def link(servers):
    """A proxy to Redis behind which an idle program keeps its ring, however slow the test is: writable.lua still
    reports a new epoch and refusals, but fails instead of returning ok."""
    variant = "a replaced primary.\nreturn 'ok'", "a replaced primary.\nerror('held')"
    load_library(servers.store(), *variant)
    real, failing = function_of("writable").encode(), function_of("writable", *variant).encode()
    with contextlib.closing(Proxy(servers.redis_port)) as proxy:
        proxy.edit_request = lambda data: data.replace(real, failing)
        yield proxy


@pytest.fixture
def linked(servers, link, tmp_path):
    """The settings for a program that reaches Redis through `link`, and obeys `stopped_clock`."""
    return {"MILLRACE_REDIS_URL": link.url(servers.redis_url), "STOPPED_CLOCK": tmp_path / "clock",
            "LD_PRELOAD": f"{BUILD}/libstopped_clock.so",
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


@contextlib.contextmanager
def configured(store, name, value):
    before = store.config_get(name)[name]
    store.config_set(name, value)
    try:
        yield
    finally:
        store.config_set(name, before)


def outlast_ring(store):
    """Waits until a ring that went by time alone would be empty."""
    end = store.time()[0] + RING_SECONDS + 2
    eventually(lambda: store.time()[0] > end, deadline=30, every=0.2)


@contextlib.contextmanager
def stopped_clock(linked):
    """For the rings, all writes of the block happen at its start, so a late one does not drop an early one."""
    linked["STOPPED_CLOCK"].symlink_to(str(int(time.monotonic() * 1000)))
    try:
        yield
    finally:
        linked["STOPPED_CLOCK"].unlink()


def submit_together(fleet, linked, count):
    with stopped_clock(linked):
        return [fleet.submit_hash(b"%d" % i) for i in range(count)]


def await_state(fleet, jobs, state):
    eventually(lambda: all(fleet.call("GET", f"/jobs/{job}").json().get("state") == state for job in jobs),
               what=f"{jobs} {state}")
    return jobs


def call_about(job):
    """Matches a script call that names the job; its group is the function's name."""
    return re.compile(rb"FCALL\r\n(\$\d+\r\n\w+\r\n)(?=(?:(?!FCALL).)*" + job.encode() + b")", re.DOTALL)


def intercept(link, job, action):
    """Calls action before the next call about the job reaches Redis. If it returns a name, that function runs instead.
    Returns a list that is empty until then."""
    seen, pattern, earlier_edit = [], call_about(job), link.edit_request

    def edit(data):
        data = earlier_edit(data)
        if seen or not (call := pattern.search(data)):
            return data
        name = action()
        seen.append(call)
        return data[:call.start(1)] + as_resp(name) + data[call.end(1):] if isinstance(name, str) else data
    link.edit_request = edit
    return seen


def answer_with(store, error):
    """An action for intercept."""
    return lambda: refusing(store, error)


def test_a_planned_failover_loses_no_accepted_job(servers, link, linked, fleet, tmp_path):
    """As with Sentinel, the old primary keeps running and keeps its clients. No program waits for the replica here,
    as if another one had confirmed the writes: only the rings save them."""
    old = servers.store()
    gateway = fleet.start_gateway(MILLRACE_DURABILITY="relaxed", **linked)
    fleet.start_worker(MILLRACE_DURABILITY="relaxed", **linked)
    with (configured(old, "repl-diskless-sync-delay", 0), contextlib.closing(Replica(servers, tmp_path)) as replica,
          configured(old, "min-replicas-max-lag", 600)):
        eventually(lambda: old.incr("heard") and old.wait(1, 100))
        with configured(old, "min-replicas-to-write", 1):
            fleet.wait_end(fleet.submit_hash(b"replicated"))
            replica.hold_up()
            with stopped_clock(linked):
                jobs = await_state(fleet, [fleet.submit_hash(b"%d" % i) for i in range(3)], "completed")
            results = [fleet.result(job).content for job in jobs]
            replica.promote()
            old.client_kill_filter(_type="slave")
            link.edit_request = lambda data: data  # from now on, the programs must keep their rings themselves
            outlast_ring(old)
            readiness = fleet.call("GET", "/readyz").text
            link.target = replica.port
            await_state(fleet, jobs, "completed")
        assert [fleet.result(job).content for job in jobs] == results
        assert "store-down" in readiness
        assert any(line["reason"].startswith("NOREPLICAS") for line in gateway.events("store-down"))
        fleet.stop()


def test_a_primary_that_accepts_writes_again_is_used_again(servers, linked, fleet):
    gateway = fleet.start_gateway(**linked)
    job = fleet.submit_hash(b"waits")
    with configured(servers.store(), "min-replicas-to-write", 1):
        eventually(lambda: gateway.events("store-down"))
        assert "store-down" in fleet.call("GET", "/readyz").text
    await_state(fleet, [job], "pending")
    assert not gateway.events("store-epoch")


def test_the_audit_names_the_time_of_writes_that_a_failover_has_lost(servers, link, linked, fleet, tmp_path):
    gateway = fleet.start_gateway(MILLRACE_DURABILITY="relaxed", **linked)
    assert fleet.call("GET", "/audit").json()["unchecked"] == []
    with (configured(servers.store(), "repl-diskless-sync-delay", 0),
          contextlib.closing(Replica(servers, tmp_path)) as replica):
        replica.hold_up()
        lost = fleet.job(fleet.submit_hash(b"lost"))
        gateway.kill9()
        replica.promote()
        link.target = replica.port
        gateway.start()
        gateway.wait_ready()
        audit = fleet.call("GET", "/audit").json()
        start, end = re.match(r"writes from (\S+) to (\S+):", *audit["unchecked"]).groups()
        assert audit["ok"] and not fleet.job(lost["id"]) and start <= lost["created"] <= end

        redis.Redis(port=replica.port).flushall()
        audit = fleet.call("GET", "/audit").json()
        assert re.fullmatch(r"writes before \S+ Redis lost all its data", *audit["unchecked"])
        fleet.stop()


REFUSALS = ("NOREPLICAS x", "MISCONF x", "BUSY x", "READONLY x", "MASTERDOWN x", "LOADING x", "NOAUTH x", "NOPERM x",
            "REDIRECT x", "UNBLOCKED x", "MOVED x", "CLUSTERDOWN x", "NEWCODE x", "OOM x",
            "ERR ACL failure in script: x", "ERR The user executing the script can't x", "ERR Script killed by user",
            "ERR Can not run script with write flag on readonly replica")


@pytest.mark.not_core
def test_a_replay_that_redis_refuses_is_repeated(servers, link, linked, fleet):
    gateway, store = fleet.start_gateway(**linked), servers.store()
    for error in REFUSALS:
        job = fleet.submit_hash(b"waits")
        intercept(link, job, answer_with(store, error))
        store.flushall()
        fleet.call("GET", "/jobs")  # notices the loss at once
        eventually(lambda job=job: store.exists(f"job:{job}"), what=f"a replay after {error}")
        await_state(fleet, [job], "pending")
        assert gateway.events("store-down", reason=error)


@pytest.mark.not_core
@pytest.mark.parametrize("error", ["ERR user_script:1: x", "WRONGTYPE x"])
def test_a_script_that_fails_does_not_stop_the_replay(servers, link, linked, fleet, error):
    gateway, store = fleet.start_gateway(**linked), servers.store()
    first, second = submit_together(fleet, linked, 2)
    intercept(link, first, answer_with(store, error))
    store.flushall()
    await_state(fleet, [second], "pending")
    assert gateway.events("store-script-failed", reason=error) and not gateway.events("store-down", reason=error)


def test_a_gateway_repeats_a_replay_whose_connection_was_cut(servers, link, linked, fleet):
    fleet.start_gateway(**linked)
    jobs = submit_together(fleet, linked, 3)
    link.cut_at = call_about(jobs[1])
    servers.store().flushall()
    eventually(lambda: not link.cut_at)
    await_state(fleet, jobs, "pending")


def test_a_worker_repeats_a_replay_whose_connection_was_cut(servers, link, linked, fleet):
    fleet.start_gateway()
    worker = fleet.start_worker(**linked)
    job = fleet.submit_hash(b"ends")
    eventually(lambda: worker.events("job-completed", job_id=job))
    link.cut_at = REPLAY_BEGINS
    servers.store().flushall()
    eventually(lambda: not link.cut_at)
    await_state(fleet, [job], "completed")


def test_a_second_loss_during_the_replay_loses_no_job(servers, link, linked, fleet):
    fleet.start_gateway(**linked)
    store = servers.store()
    jobs = submit_together(fleet, linked, 3)
    seen = intercept(link, jobs[1], store.flushall)
    store.flushall()
    eventually(lambda: seen)
    await_state(fleet, jobs, "pending")


@pytest.mark.not_core
def test_the_ring_is_kept_after_a_slow_replay(servers, link, linked, fleet):
    gateway, store = fleet.start_gateway(**linked), servers.store()
    jobs = [fleet.submit_hash(b"waits")]
    seen = intercept(link, jobs[0], gateway.sigstop)
    store.flushall()
    eventually(lambda: seen)
    outlast_ring(store)
    with stopped_clock(linked):
        gateway.sigcont()
        await_state(fleet, jobs, "pending")
        fleet.submit_hash(b"trims the ring")
    store.flushall()
    await_state(fleet, jobs, "pending")


@pytest.mark.parametrize("full", ["redis", "outbox"])
def test_a_replay_restores_the_outbox_beyond_the_limits(servers, linked, fleet, full):
    store = servers.store()
    with contextlib.closing(Proxy(servers.amqp_port)) as broker:
        fleet.start_gateway(MILLRACE_AMQP_URL=broker.url(servers.amqp_url), **linked)
        broker.refusing = True
        broker.cut()
        eventually(lambda: fleet.call("GET", "/readyz").json().get("accepts_by") == "outbox")
        job = fleet.submit_hash(b"only in the outbox")
        with configured(store, "maxmemory", int(full == "redis")):
            store.eval("#!lua flags=allow-oom\nredis.call('FLUSHALL') redis.call('SET', 'outbox:bytes', ARGV[1])", 0,
                       1 << 40 if full == "outbox" else 0)
            await_state(fleet, [job], "pending")
            assert store.exists(f"ob:{job}")
            assert fleet.call("PUT", "/enqueue?iterations=1", data=b"new").status_code == 503
