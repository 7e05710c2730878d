# SPDX-License-Identifier: Apache-2.0
"""A program works only on data of its own format. tests/compat has the upgrades from real releases."""

import pytest
from store_scripts import Store, server  # noqa: F401 (a fixture)

from harness import eventually, free_port


@pytest.fixture
def older(servers):
    """Redis as release 0.6.0 leaves it."""
    store = servers.store()
    store.mset({"epoch": 1, "run_id": store.info()["run_id"]})
    return store


def reason_of(program):
    return eventually(lambda: program.events("store-down"), 30)[0]["reason"]


def test_a_worker_takes_no_message_until_a_gateway_has_migrated(older, servers, fleet):
    worker = fleet.start_worker(wait=False, MILLRACE_KINDS="hash")
    assert "format 6, and this program needs format 7" in reason_of(worker)
    eventually(lambda: worker.events("broker-connected", connection="consume"), 60)
    with servers.amqp() as connection:
        assert connection.channel().queue_declare("millrace.hash", passive=True).method.consumer_count == 0
    assert older.get("epoch") == "1"
    assert len(fleet.start_gateway().events("store-migrating")) == 1
    assert fleet.wait_end(fleet.submit_hash(b"x"))["state"] == "completed"
    assert not older.exists("settling", "work:gaps"), "no write was lost"


def test_a_gateway_that_would_refuse_jobs_changes_nothing(older, fleet):
    before = older.config_get("appendonly")["appendonly"]
    older.config_set("appendonly", "no")
    try:
        assert "CONFIG SET appendonly yes" in reason_of(fleet.start_gateway(wait=False, MILLRACE_DURABILITY="safe"))
        assert older.get("epoch") == "1" and older.type("run_id") == "string"
    finally:
        older.config_set("appendonly", before)


def test_neither_does_one_that_cannot_reach_the_broker(older, fleet):
    gateway = fleet.start_gateway(wait=False, MILLRACE_AMQP_URL=f"amqp://127.0.0.1:{free_port()}")
    assert "RabbitMQ" in reason_of(gateway) and older.type("run_id") == "string"


def test_programs_that_a_newer_gateway_has_fenced_out_name_both_formats_and_exit(servers, fleet):
    programs, store = [fleet.start_gateway(), fleet.start_worker()], servers.store()
    store.pipeline().hset("run_id", "format", 8).incr("epoch").execute()
    for program in programs:
        assert program.wait(60) == 2
        assert "format 8, and this program needs format 7" in program.events("store-too-new")[0]["reason"]
    store.flushall()


def test_any_gateway_ends_the_pause_before_the_fence_but_not_that_of_an_operator(server):  # noqa: F811
    store = Store(server)
    store.beat("old")
    server.zadd("workers", {"old": "+inf"})
    server.set("run_id", store.run_id)
    store.ask("pause", kind="image", on=True)
    with pytest.raises(Exception, match="TAKEOVER"):
        store.boot(fence=1)
    assert server.hlen("paused") == 6
    since = server.decrby("work:takeover", 2501)
    server.hset("paused", mapping={kind: since for kind in server.hkeys("paused") if kind != b"image"})
    assert int(store.epoch) < int(store.boot(fence=1)) and server.hkeys("paused") == [b"image"]
    server.flushall()
