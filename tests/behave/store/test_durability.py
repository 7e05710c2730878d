# SPDX-License-Identifier: Apache-2.0
"""No promise, ack or deletion comes before the write is on a replica or on the disk."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import BUILD, eventually
from proxy import Proxy
from replicated import Node, Replicated


@pytest.fixture
def pair(servers, tmp_path):
    with contextlib.closing(Replicated(servers, tmp_path, 2)) as started:
        yield started


@pytest.fixture
def fleet(pair, servers, make_fleet):
    return make_fleet(servers, MILLRACE_REDIS_URL=pair.url, MILLRACE_HOLD_SECONDS=45)


@pytest.fixture
def single(servers, tmp_path):
    node = Node(servers, tmp_path / "single",
                {"LD_PRELOAD": f"{BUILD}/libslow_sync.so", "SLOW_SYNC": str(tmp_path / "slow")})
    node.client.config_set("appendonly", "yes", "appendfsync", "always")
    eventually(lambda: not node.client.info()["aof_rewrite_in_progress"])
    yield node
    node.kill9()


def timeouts(program):
    return [line for line in program.events("store-down") if line["reason"].startswith("no replica confirmed")]


def calls_of(node, command):
    return node.client.info("commandstats").get(f"cmdstat_{command}", {"calls": 0})["calls"]


def messages_left(servers, kind):
    """Once no worker is left."""
    with servers.amqp() as connection:
        channel = connection.channel()
        eventually(lambda: not channel.queue_declare(f"millrace.{kind}", passive=True).method.consumer_count)
        return channel.queue_declare(f"millrace.{kind}", passive=True).method.message_count


def test_a_client_is_answered_when_the_replica_has_all_earlier_writes(pair, fleet):
    """Repeated requests write nothing themselves, and newer servers would confirm their WAIT at once."""
    fleet.start_gateway()
    pair.stream.delay_s = 0.2

    def ask(method, path, status, **more):
        number = pair.primary.client.incr("heard")
        answer = fleet.call(method, path, **more)
        assert int(pair.replicas[0].client.get("heard")) == number, f"{method} {path}"
        assert answer.status_code == status, answer.text
        return answer.json()

    for _ in range(2):
        job = ask("POST", "/jobs/spin?seconds=0", 202, headers={"Idempotency-Key": "k"})["id"]
        assert pair.replicas[0].client.hget(f"job:{job}", "state") == "pending"
    ask("DELETE", f"/jobs/{job}", 202)
    ask("DELETE", f"/jobs/{job}", 409)
    pair.primary.client.function_flush()
    ask("POST", f"/jobs/{job}/retry", 409)
    group = ask("POST", "/groups", 201)["id"]
    ask("POST", f"/groups/{group}/close", 200)
    ask("DELETE", f"/groups/{group}", 202)
    ask("POST", "/kinds/spin/pause", 200)
    assert not fleet.events("store-unsafe", "store-down")


@pytest.mark.not_core
def test_no_worker_acks_an_end_that_no_replica_has(servers, pair, fleet):
    fleet.start_gateway()
    job = fleet.submit("spin", seconds=0)
    pair.hold_up()
    for _ in "the worker that writes the end", "one that only reads it":
        worker = fleet.start_worker()
        eventually(lambda w=worker: timeouts(w) and pair.primary.client.hget(f"job:{job}", "state") == "completed", 30)
        worker.kill9()
        eventually(lambda: messages_left(servers, "spin") == 1)
    worker = fleet.start_worker()
    pair.stream.frozen = False
    eventually(lambda: worker.events("job-ended-before", job_id=job))


@pytest.mark.not_core
def test_without_a_confirmation_a_cancel_fails_a_pull_keeps_its_results_and_a_submit_is_held(pair, fleet):
    gateway, worker = fleet.start_gateway(), fleet.start_worker()
    done = fleet.wait_end(fleet.submit_hash(b"x"))["id"]
    worker.stop()
    job = fleet.submit("spin", seconds=0)
    pair.hold_up()
    with ThreadPoolExecutor() as threads:
        cancel = threads.submit(fleet.call, "DELETE", f"/jobs/{job}")
        eventually(lambda: pair.primary.client.info()["blocked_clients"], what="a WAIT, behind which the pull queues")
        assert [item["id"] for item in fleet.pull()] == [done]
        assert cancel.result().status_code == 503
        before, submit = len(timeouts(gateway)), threads.submit(fleet.submit, "spin", seconds=0)
        eventually(lambda: len(timeouts(gateway)) > before)
        assert not submit.done()
        pair.stream.frozen = False
        assert fleet.job(submit.result())["state"] == "pending"
    assert fleet.assert_adds_up()["accepted"] == 3


@pytest.mark.not_core
def test_a_pull_with_a_key_waits_for_a_confirmation_and_outlasts_the_failover(pair, fleet):
    gateway, worker = fleet.start_gateway(), fleet.start_worker()
    done = fleet.wait_end(fleet.submit_hash(b"x"))["id"]
    worker.stop()
    pair.hold_up()
    with ThreadPoolExecutor() as threads:
        def pull():
            answer = fleet.call("POST", "/pullCompleted?top=9", headers={"Idempotency-Key": "once"})
            return answer.ok and answer
        pulling = threads.submit(eventually, pull, 120)
        eventually(lambda: not pair.primary.client.exists("done:hash"))
        before = len(timeouts(gateway))
        eventually(lambda: pulling.done() or len(timeouts(gateway)) > before + 1, 30)
        assert not pulling.done()
        pair.primary.kill9()
        pair.stream.cut()
        pair.stream.frozen = False
        pair.fail_over()
        assert [item["id"] for item in pulling.result().json()] == [done]
    assert fleet.pull() == []


@pytest.mark.not_core
def test_a_blob_stays_until_a_replica_knows_that_it_is_spent(pair, fleet):
    gateway = fleet.start_gateway()
    name = fleet.call("PUT", "/blobs", data=b"input").json()["id"]
    pair.hold_up()
    pair.primary.client.zadd("spent", {name: pair.primary.client.time()[0] * 1000})  # overdue.lua drops old entries
    eventually(lambda: timeouts(gateway), 30)
    assert fleet.call("GET", f"/blobs/{name}").content == b"input"


@pytest.mark.not_core
def test_a_connected_worker_follows_changes_of_min_replicas_to_write(pair, fleet):
    pair.primary.client.config_set("min-replicas-to-write", 0)
    fleet.start_gateway(MILLRACE_DURABILITY="relaxed")
    worker = fleet.start_worker()

    def waits():
        before, job = calls_of(pair.primary, "wait"), fleet.submit("spin", seconds=0)
        eventually(lambda: worker.events("job-completed", job_id=job))
        return calls_of(pair.primary, "wait") > before

    assert not waits()
    pair.primary.client.config_set("min-replicas-to-write", 1)
    eventually(waits)
    pair.primary.client.config_set("min-replicas-to-write", 0)
    eventually(lambda: not waits())
    assert not worker.events("store-down")


@pytest.mark.not_core
def test_relaxed_programs_wait_for_no_replica(pair, fleet):
    pair.hold_up()
    fleet.start_gateway(MILLRACE_DURABILITY="relaxed")
    worker, job = fleet.start_worker(MILLRACE_DURABILITY="relaxed"), fleet.submit_hash(b"x")
    eventually(lambda: worker.events("job-completed", job_id=job))


@pytest.mark.not_core
def test_a_user_that_may_neither_wait_nor_read_the_settings_is_logged_once_and_works(pair, fleet):
    pair.primary.client.execute_command("ACL SETUSER fleet -wait")
    gateway, worker = fleet.start_gateway(), fleet.start_worker()
    for _ in range(2):
        job = fleet.submit_hash(b"x")
        eventually(lambda job=job: fleet.events("job-completed", job_id=job))
    assert [line["command"] for line in gateway.events("store-unchecked")] == ["CONFIG GET", "WAIT"]
    assert [line["command"] for line in worker.events("store-unchecked")] == ["WAIT"]


@pytest.mark.not_core
@pytest.mark.parametrize("command", ["REPLICAOF", "CLIENT KILL TYPE normal"])
def test_a_wait_that_is_interrupted_confirms_nothing(pair, fleet, command):
    fleet.start_gateway()
    job, client = fleet.submit("spin", seconds=0), pair.primary.client
    pair.hold_up()
    with ThreadPoolExecutor() as threads:
        cancel = threads.submit(fleet.call, "DELETE", f"/jobs/{job}")
        eventually(lambda: client.info("clients")["blocked_clients"] or cancel.done())
        client.execute_command(command, *(("127.0.0.1", pair.stream.port) if command == "REPLICAOF" else ()))
        assert cancel.result().status_code == 503


@pytest.mark.not_core
def test_a_write_that_is_lost_before_its_wait_is_not_confirmed_but_replayed(pair, fleet):
    fleet.start_gateway()
    job, client = fleet.submit("spin", seconds=0), pair.primary.client

    def flush_before_wait(data):
        if b"\nWAIT\r" in data and client.hget(f"job:{job}", "state") == "cancelled":
            pair.entrance.edit_request = lambda data: data
            client.flushall()
        return data
    pair.entrance.edit_request = flush_before_wait
    assert fleet.call("DELETE", f"/jobs/{job}").status_code == 503
    fleet.wait_state(job, "cancelled")


def test_a_redis_that_was_loading_during_the_handshake_counts_as_durable(single, servers, make_fleet):
    def edit_first_info(data):
        if b"\nloading:0" in data:
            proxy.edit = lambda later: later
        return data.replace(b"\nloading:0", b"\nloading:1").replace(b"aof_enabled:1", b"aof_enabled:0")

    with contextlib.closing(Proxy(single.port)) as proxy:
        proxy.edit = edit_first_info
        fleet = make_fleet(servers, MILLRACE_REDIS_URL=proxy.url(single.url))
        fleet.start_gateway()
        assert proxy.edit is not edit_first_info and fleet.stats()["store"] == {"durable": True}


@pytest.mark.not_core
def test_a_sync_that_counts_as_an_outage_only_delays_jobs(single, servers, make_fleet, tmp_path):
    fleet = make_fleet(servers, MILLRACE_REDIS_URL=single.url, MILLRACE_HOLD_SECONDS=45)
    programs = fleet.start_gateway(), fleet.start_worker()
    running, loads = fleet.submit("spin", seconds=1), calls_of(single, "script|load")
    fleet.wait_state(running, "in-progress", "completed")
    (tmp_path / "slow").touch()
    with ThreadPoolExecutor() as threads:
        submit = threads.submit(fleet.submit_hash, b"x")
        eventually(lambda: all(program.events("store-down") for program in programs))
        assert not submit.done()
        (tmp_path / "slow").unlink()
        ends = [fleet.wait_end(job) for job in (running, submit.result())]
    assert [(end["state"], end["attempt"]) for end in ends] == [("completed", 1)] * 2
    assert fleet.assert_adds_up()["accepted"] == 2
    assert calls_of(single, "script|load") == loads  # each would wait for several syncs
