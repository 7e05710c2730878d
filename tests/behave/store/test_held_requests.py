# SPDX-License-Identifier: Apache-2.0
"""During a short outage of Redis, requests take longer instead of failing."""

import contextlib
import hashlib
import json
import re
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from callers import Caller, KeyFile
from group_calls import Group
from harness import eventually, refused
from proxy import Proxy
from replica import Replica
from store_scripts import script_text

ENQUEUE = "/enqueue?iterations=1"
LINES = json.dumps({"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": "1-3"}) + "\n"


class Outage:
    """A gateway whose way to Redis can be broken, and requests to it in the background."""

    def __init__(self, fleet, link, pool):
        self.fleet, self.link, self._pool = fleet, link, pool
        self.gateway, self.call = None, fleet.call

    def start_gateway(self, **env):
        env = {"MILLRACE_REDIS_URL": self.link.url(self.fleet.servers.redis_url), "MILLRACE_HOLD_SECONDS": 45} | env
        self.gateway = self.fleet.start_gateway(**env)

    def begin(self):
        self.link.refusing = True
        self.link.cut()
        self.await_begin()

    def begin_at(self, script, is_run):
        """At the next call of the script. is_run: Redis gets that call, and only its answer is lost."""
        sha = hashlib.sha1(script_text(script).encode()).hexdigest().encode()

        def edit(data):
            if sha not in data:
                return data
            self.link.edit_request, self.link.refusing = lambda data: data, True
            if is_run:
                with socket.create_connection(("127.0.0.1", self.link.target)) as redis:
                    redis.sendall(data[data.rindex(b"*", 0, data.index(sha)):])
                    redis.recv(1)
            raise ConnectionResetError
        self.link.edit_request = edit

    def await_begin(self):
        eventually(lambda: "store-down" in self.call("GET", "/readyz").text)

    def end(self):
        self.link.refusing = False

    def send(self, *request, **more):
        return self._pool.submit(self.call, *request, **more)

    def await_held(self, count):
        eventually(lambda: f"\nmillrace_http_held_requests {count}\n" in self.call("GET", "/metrics").text,
                   what=f"{count} held requests")

    def send_raw(self, start, body):
        """Returns the open connection."""
        client = socket.socket()
        client.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
        client.connect(("127.0.0.1", int(self.gateway.url.rsplit(":", 1)[1])))
        client.sendall(f"{start} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        return client


@pytest.fixture
def outage(servers, fleet):
    with contextlib.closing(Proxy(servers.redis_port)) as link, ThreadPoolExecutor(400) as pool:
        yield Outage(fleet, link, pool)
        fleet.stop()


def ids_of(request):
    answer = request.result()
    assert answer.status_code in (200, 202) and "error" not in answer.text, answer.text
    return [json.loads(line)["id"] for line in answer.text.splitlines()]


def test_reads_and_submits_wait_for_a_redis_that_restarts_and_probes_do_not(servers, fleet, outage):
    outage.start_gateway()
    group = Group(fleet, "named")
    first = group.hash()
    servers.redis.kill9()
    outage.await_begin()
    submits = [outage.send("PUT", ENQUEUE, data=b"plain"),
               outage.send("PUT", ENQUEUE, data=b"keyed", headers={"Idempotency-Key": "k"}),
               outage.send("PUT", ENQUEUE, data=bytes(3 << 20)),
               outage.send("PUT", f"{ENQUEUE}&group=named&after={first}", data=b"member"),
               outage.send("PUT", f"{ENQUEUE}&reuse=1", data=b"reused"),
               outage.send("POST", "/jobs", data=LINES)]
    reads = [outage.send("GET", path) for path in (f"/jobs/{first}", "/jobs", "/groups/named", "/stats", "/audit")]
    outage.await_held(len(submits + reads))

    assert fleet.call("GET", "/readyz").json() == {"ready": True, "accepts_by": "broker", "warnings": ["store-down"]}
    assert fleet.call("GET", "/healthz").ok and fleet.call("PUT", "/blobs", data=b"needs no Redis").ok
    refused(fleet.call("GET", "/scaling"), 503, "store-down")

    servers.redis.start()
    assert [read.result().status_code for read in reads] == [200] * len(reads)
    jobs = [job for submit in submits for job in ids_of(submit)]
    fleet.start_worker()
    assert [fleet.wait_end(job)["state"] for job in jobs] == ["completed"] * 8
    assert hashlib.sha512(bytes(3 << 20)).hexdigest() in fleet.result(jobs[2]).text
    assert fleet.assert_adds_up()["accepted"] == 9 and "warnings" not in fleet.call("GET", "/readyz").json()


@pytest.mark.parametrize("is_run", [False, True])
def test_a_submit_in_flight_makes_one_job(fleet, outage, is_run):
    outage.start_gateway()
    group, jobs = Group(fleet), []

    def interrupt(script, *request, **more):
        outage.begin_at(script, is_run)
        submit = outage.send(*request, **more)
        outage.await_begin()
        outage.end()
        jobs.extend(ids_of(submit))

    for script in "create", "accept":
        interrupt(script, "PUT", f"{ENQUEUE}&group={group.id}", data=bytes(1 << 20),
                  headers={"Idempotency-Key": script})
        interrupt(script, "POST", f"/groups/{group.id}/jobs", data=LINES)
    fleet.start_worker()
    for script in "bundle_create", "bundle":
        fleet.await_bundles()
        interrupt(script, "POST", f"/groups/{group.id}/jobs", data=LINES)
    group.close()
    assert sorted(group.follow()) == sorted(jobs) and group.jobs() == {"completed": 14}


def test_a_pull_is_sent_twice_only_with_an_idempotency_key(fleet, outage):
    outage.start_gateway()
    fleet.start_worker()
    job = fleet.wait_end(fleet.submit_hash(b"x"))["id"]
    outage.begin_at("pull", is_run=True)
    pull = outage.send("POST", "/pullCompleted?top=1", headers={"Idempotency-Key": "k"})
    outage.await_begin()
    outage.end()
    assert [each["id"] for each in pull.result().json()] == [job]

    outage.begin_at("pull", is_run=True)
    pull = outage.send("POST", "/pullCompleted?top=1")
    outage.await_begin()
    outage.end()
    refused(pull.result(), 503, "store-down")


@pytest.mark.parametrize("seconds", [0, 1])
def test_beyond_the_time_all_get_503(fleet, outage, seconds):
    outage.start_gateway(MILLRACE_HOLD_SECONDS=seconds)
    outage.begin_at("create", is_run=False)
    in_flight = outage.send("PUT", ENQUEUE, data=b"x")
    outage.await_begin()
    for answer in fleet.call("PUT", ENQUEUE, data=b"x"), in_flight.result(), fleet.call("GET", "/readyz"):
        refused(answer, 503, "store-down")


def test_a_gateway_that_never_reached_redis_holds_nothing(fleet, outage):
    outage.link.refusing = True
    outage.start_gateway(wait=False)
    outage.await_begin()
    refused(fleet.call("GET", "/readyz"), 503, "store-down")
    refused(fleet.call("PUT", ENQUEUE, data=b"x", timeout=40), 503, "store-down")


def test_at_most_half_of_the_connections_are_held(fleet, outage):
    outage.start_gateway(MILLRACE_CONNECTIONS_MAX=8)
    outage.begin()
    held = [outage.send("PUT", ENQUEUE, data=b"x") for _ in range(4)]
    outage.await_held(4)
    refused(fleet.call("PUT", ENQUEUE, data=b"x"), 503, "store-down")
    outage.end()
    assert all(map(ids_of, held)) and fleet.stats()["jobs"]["accepted"] == 4


def test_more_large_bodies_are_held_than_can_be_written_at_once(outage):
    outage.start_gateway(MILLRACE_INLINE_MAX=1024)
    outage.begin()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(outage.send_raw(f"PUT {ENQUEUE}", bytes(2000))) for _ in range(400)]
        outage.await_held(400)
        outage.end()
        assert {client.recv(12) for client in clients} == {b"HTTP/1.1 202"}


@pytest.mark.parametrize("start, body", [(f"PUT {ENQUEUE}", b"x"), ("POST /jobs", LINES.encode())])
def test_a_client_that_has_left_makes_no_job(fleet, outage, start, body):
    outage.start_gateway()
    outage.begin_at("create", is_run=True)
    with outage.send_raw(start, body):
        outage.await_begin()
    with outage.send_raw(start, body):
        outage.await_held(1)
    outage.await_held(0)
    with outage.send_raw(f"PUT {ENQUEUE}", bytes(250_000)) as large:  # its end of file waits behind the unread body
        outage.await_held(1)
        large.shutdown(socket.SHUT_WR)
        outage.end()
        assert large.recv(12) != b"HTTP/1.1 202"
    job = fleet.submit_hash(b"stays")
    assert [each["id"] for each in fleet.call("GET", "/jobs").json()["jobs"]] == [job]


def test_a_held_read_waits_for_the_replay_of_another_gateway(servers, fleet, outage):
    outage.start_gateway()
    other, store = fleet.start_gateway(), servers.store()
    outage.begin()
    job = fleet.submit_hash(b"x", gateway=other)
    other.sigstop()
    store.flushall()
    read = outage.send("GET", f"/jobs/{job}")
    outage.await_held(1)
    asked = []
    outage.link.edit_request = lambda data: asked.extend(re.findall(job.encode(), data)) or data
    outage.end()
    eventually(lambda: len(asked) > 1 or read.done())
    other.sigcont()
    assert read.result().json().get("state") == "pending"


def test_a_read_is_held_only_if_the_read_replica_cannot_answer(servers, fleet, outage, tmp_path):
    with contextlib.closing(Replica(servers, tmp_path)) as replica:
        outage.start_gateway(MILLRACE_REDIS_READ_URL=f"redis://127.0.0.1:{replica.port}/0")
        job = fleet.submit_hash(b"x")
        eventually(lambda: fleet.job(job) and 'answer="given"} 0' not in fleet.call("GET", "/metrics").text)
        outage.begin()
        assert fleet.job(job)["state"] == "pending"
        unknown = outage.send("GET", "/jobs/019b0000-0000-7000-8000-000000000000")
        outage.await_held(1)
        outage.end()
        refused(unknown.result(), 404, "not-found")


def test_a_stream_of_results_continues_after_the_outage(fleet, outage):
    outage.start_gateway()
    group = Group(fleet)
    jobs = [group.hash(b"%d" % i) for i in range(3)]
    group.close()
    outage.begin_at("group_results", is_run=False)
    stream = outage.send("GET", f"/groups/{group.id}/results?follow=1")
    outage.await_begin()
    outage.end()
    fleet.start_worker()
    assert sorted(ids_of(stream)) == sorted(jobs)


def test_a_key_may_hold_what_its_rate_allows_and_loses_its_requests_when_removed(fleet, outage, tmp_path):
    keys = KeyFile(tmp_path / "keys")
    lines = [keys.line("admin"), keys.line("slow", "submit", "rate=1/s"), keys.line("removed")]
    keys.write(*lines)
    outage.call = Caller(fleet, "admin")
    outage.start_gateway(MILLRACE_API_KEY_FILE=keys.path)
    outage.begin()

    def submit(name):
        return outage.send("PUT", ENQUEUE, data=b"x", headers={"Authorization": f"Bearer key-of-{name}"})
    held, removed = [submit("slow") for _ in range(46)], submit("removed")
    outage.await_held(47)
    refused(submit("slow").result(), 503, "store-down")
    keys.write(*lines[:2])
    eventually(lambda: Caller(fleet, "removed")("GET", "/metrics").status_code == 401)
    outage.end()
    assert all(map(ids_of, held)) and removed.result().status_code == 401


@pytest.mark.parametrize("is_back", [True, False])
def test_a_stopping_gateway_answers_its_held_requests(outage, is_back):
    outage.start_gateway()
    outage.begin_at("create", is_run=False)
    requests = [outage.send("PUT", ENQUEUE, data=b"in flight")]
    outage.await_begin()
    requests.append(outage.send("PUT", ENQUEUE, data=b"held"))
    outage.await_held(1)
    outage.gateway.sigterm()
    eventually(lambda: outage.gateway.events("gateway-stops"))
    if is_back:
        outage.end()
    assert [each.result().status_code for each in requests] == [202 if is_back else 503] * 2
    assert outage.gateway.wait() == 0
