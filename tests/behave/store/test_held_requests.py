# SPDX-License-Identifier: Apache-2.0
"""During a short outage of Redis, requests take longer instead of failing."""

import contextlib
import hashlib
import json
import socket
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
import redis
import requests

from callers import Caller, KeyFile
from group_calls import Group
from harness import eventually, refused
from output_jobs import write_commands
from proxy import Proxy
from replica import Replica
from store_scripts import as_resp, function_of, load_library, refusing, run_script

ENQUEUE = "/enqueue?iterations=1"
LINES = json.dumps({"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": "1-3"}) + "\n"
UNBUNDLED = ENQUEUE + "&deadline=86400"  # a deadline keeps a job out of bundles
UNBUNDLED_LINES = json.dumps(json.loads(LINES) | {"params": {"iterations": 1, "deadline": 86400}}) + "\n"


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
        name = as_resp(function_of(script))

        def edit(data):
            if name not in data:
                return data
            self.link.edit_request, self.link.refusing = lambda data: data, True
            if is_run:
                with socket.create_connection(("127.0.0.1", self.link.target)) as server:
                    server.sendall(data[data.rindex(b"*", 0, data.index(name)):])
                    server.recv(1)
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

    def send_raw(self, start, body, headers=""):
        """Returns the open connection."""
        client = socket.socket()
        client.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
        client.connect(("127.0.0.1", int(self.gateway.url.rsplit(":", 1)[1])))
        head = f"{start} HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {len(body)}\r\n\r\n"
        client.sendall(head.encode() + body)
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


@pytest.mark.not_core
def test_copies_that_wait_for_a_large_one_are_saved_after_the_outage(fleet, outage):
    outage.start_gateway(MILLRACE_BLOB_DIR="")
    outage.begin_at("save_copies", is_run=False)
    inputs = [bytes([number]) * 200_000 for number in range(20)]
    submits = [outage.send("PUT", ENQUEUE, data=data) for data in inputs]
    outage.await_begin()
    outage.end()
    for submit, data in zip(submits, inputs):
        assert fleet.servers.store().hstrlen("work:spares", *ids_of(submit)) > len(data)
    assert fleet.call("GET", "/audit").json()["without_copy"] == 0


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
        interrupt(script, "POST", f"/groups/{group.id}/jobs", data=UNBUNDLED_LINES)
    fleet.start_worker()
    for script in "bundle_create", "bundle":
        fleet.await_bundles()
        interrupt(script, "POST", f"/groups/{group.id}/jobs", data=LINES)
    group.close()
    assert sorted(group.follow()) == sorted(jobs) and group.jobs() == {"completed": 14}


@pytest.mark.not_core
def test_a_pull_with_a_key_gets_its_batch_again_after_redis_has_lost_it(servers, fleet, outage):
    def pull():
        return fleet.call("POST", "/pullCompleted?top=9", headers={"Idempotency-Key": "k"}).json()

    outage.start_gateway()
    fleet.start_worker()
    jobs = {fleet.wait_end(fleet.submit_hash(data))["id"] for data in (b"x", b"y")}
    first = pull()
    outage.begin()
    servers.store().flushall()
    outage.end()
    assert {each["id"] for each in first} == jobs and pull() == first and fleet.pull() == []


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


@pytest.mark.not_core(but=["False"])
@pytest.mark.parametrize("is_run", [False, True])
def test_a_pull_in_flight_is_not_sent_again_for_a_client_that_has_left(fleet, outage, is_run):
    """If Redis has run it, only its key gets the result."""
    outage.start_gateway()
    fleet.start_worker()
    job = fleet.wait_end(fleet.submit_hash(b"x"))["id"]
    outage.begin_at("pull", is_run)
    with outage.send_raw("POST /pullCompleted?top=1", b"", "Idempotency-Key: k\r\n"):
        outage.await_begin()
    eventually(lambda: 'route="/pullCompleted",code="503"} 1' in fleet.call("GET", "/metrics").text)
    outage.end()
    pulled = fleet.call("POST", "/pullCompleted?top=1", headers={"Idempotency-Key": "k" if is_run else "other"})
    assert [each["id"] for each in pulled.json()] == [job]


@pytest.mark.not_core
def test_a_held_request_removes_nothing_for_a_client_that_has_left(fleet, outage):
    outage.start_gateway()
    fleet.start_worker()
    group = Group(fleet)
    done, waiting = fleet.wait_end(group.hash())["id"], group.hash(delay=3600)
    blob = fleet.call("PUT", "/blobs", data=b"x").json()["id"]
    starts = ["POST /pullCompleted?top=9", f"GET /jobs/{done}/result?wait=9", f"GET /groups/{group.id}/results",
              f"DELETE /jobs/{done}/result", f"DELETE /jobs/{done}/result?fetched=1",
              f"DELETE /groups/{group.id}/results?ids={done}", f"DELETE /jobs/{waiting}", "DELETE /jobs?state=pending",
              f"DELETE /groups/{group.id}", f"POST /groups/{group.id}/close", f"DELETE /blobs/{blob}"]
    before = fleet.job(done)
    outage.begin()
    with contextlib.ExitStack() as clients:
        for start in starts:
            clients.enter_context(outage.send_raw(start, b""))
        outage.await_held(len(starts))
    outage.await_held(0)
    outage.end()
    assert fleet.job(done) == before and fleet.job(waiting)["state"] == "pending" and group.hash()
    assert fleet.call("GET", f"/blobs/{blob}").ok and done in [each["id"] for each in fleet.pull()]


@pytest.mark.parametrize("seconds", [0, 1])
def test_beyond_the_time_all_get_503(fleet, outage, seconds):
    outage.start_gateway(MILLRACE_HOLD_SECONDS=seconds)
    outage.begin_at("create", is_run=False)
    in_flight = outage.send("PUT", UNBUNDLED, data=b"x")
    outage.await_begin()
    for answer in fleet.call("PUT", ENQUEUE, data=b"x"), in_flight.result(), fleet.call("GET", "/readyz"):
        refused(answer, 503, "store-down")


@pytest.mark.not_core
def test_a_request_is_not_held_for_ever_if_redis_never_settles(servers, fleet, outage):
    outage.start_gateway(MILLRACE_HOLD_SECONDS=1)
    outage.begin()
    store = servers.store()
    store.zadd("workers", {"dead": int(store.get("epoch")) // 1000})
    store.set("epoch", int(store.get("epoch")) + 1000)
    store.set("settling", 1)
    outage.end()
    eventually(lambda: outage.gateway.events("store-epoch"))
    refused(fleet.call("GET", "/jobs"), 503, "store-down")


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


@pytest.mark.not_core
def test_more_large_bodies_are_held_than_can_be_written_at_once(outage):
    outage.start_gateway()
    outage.begin()
    submits = [outage.send("PUT", ENQUEUE, data=bytes(600_000)) for _ in range(400)]
    outage.await_held(400)
    outage.end()
    assert all(map(ids_of, submits))


@pytest.mark.parametrize("start, body", [(f"PUT {UNBUNDLED}", b"x"), ("POST /jobs", UNBUNDLED_LINES.encode())],
                         ids=["one", "batch"])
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
        assert large.recv(12) == b"HTTP/1.1 503"
    job = fleet.submit_hash(b"stays")
    assert [each["id"] for each in fleet.call("GET", "/jobs").json()["jobs"]] == [job]


@pytest.mark.parametrize("late", ["gateway", "worker"])
def test_after_a_failover_requests_wait_for_the_replays_of_other_programs(servers, fleet, outage, tmp_path, late):
    store = servers.store()
    outage.start_gateway()
    linked = {"MILLRACE_REDIS_URL": outage.link.url(servers.redis_url)}
    programs = {"gateway": fleet.start_gateway(MILLRACE_DURABILITY="relaxed", **linked),
                "worker": fleet.start_worker(**linked)}
    eventually(lambda: store.zcard("workers"))
    with contextlib.closing(Replica(servers, tmp_path)) as replica:
        replica.hold_up()
        job = fleet.wait_end(fleet.submit_hash(b"x", gateway=programs["gateway"]))["id"]
        eventually(lambda: programs["worker"].events("job-completed"))
        programs[late].sigstop()
        outage.begin()
        read = outage.send("GET", f"/jobs/{job}/result")
        outage.await_held(1)
        replica.promote()
        new = redis.Redis(port=replica.port)
        load_library(new)
        run_script(new.pipeline(), "boot", new.info()["run_id"], "").persist("settling").execute()  # no time limit
        outage.link.target = replica.port
        outage.end()
        eventually(lambda: new.info("commandstats").get("cmdstat_fcall", {"calls": 0})["calls"] > 100, deadline=30)
        assert not read.done()
        programs[late].sigcont()
        assert read.result().json().get("value") == hashlib.sha512(b"x").hexdigest()
        fleet.stop()


@pytest.mark.not_core
def test_requests_stop_waiting_for_a_worker_that_died_with_redis(servers, fleet, outage):
    outage.start_gateway()
    worker = fleet.start_worker()
    job = fleet.wait_end(fleet.submit_hash(b"x"))["id"]
    eventually(lambda: servers.store().zcard("workers"))
    worker.kill9()
    servers.redis.restart()
    outage.await_begin()
    assert [each["id"] for each in fleet.call("POST", "/pullCompleted?top=1").json()] == [job]


def test_a_submit_outlasts_a_redis_that_is_silent(servers, fleet, outage):
    outage.start_gateway()
    servers.redis.sigstop()
    submit = outage.send("PUT", ENQUEUE, data=b"x")
    outage.await_begin()
    servers.redis.sigcont()
    assert ids_of(submit) and fleet.stats()["jobs"]["accepted"] == 1


def test_a_cancel_that_redis_has_refused_is_sent_again(servers, fleet, outage):
    outage.start_gateway()
    job = fleet.submit_hash(b"x")
    real, other = as_resp(function_of("cancel")), as_resp(refusing(servers.store(), "NOREPLICAS x"))
    outage.link.edit_request = lambda data: data.replace(real, other)
    cancel = outage.send("DELETE", f"/jobs/{job}")
    eventually(lambda: outage.gateway.events("store-down"))
    outage.link.edit_request = lambda data: data
    assert cancel.result().json().get("state") == "cancelled"


@pytest.mark.not_core
def test_a_held_job_is_not_too_large_because_the_large_worker_has_not_reported_yet(servers, fleet, outage, tmp_path):
    commands = {"MILLRACE_COMMANDS_FILE": write_commands(tmp_path)}
    outage.start_gateway(**commands)
    outage.begin()
    fleet.start_worker(MILLRACE_KINDS="command", **commands)
    eventually(lambda: servers.store().zcard("workers"))
    request = "POST", "/jobs/command?command=flood&cores=2&delay=600"
    submit = outage.send(*request)
    outage.await_held(1)
    outage.end()
    assert ids_of(submit)
    eventually(lambda: fleet.call(*request).status_code == 400, deadline=20, every=1)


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


@pytest.mark.parametrize("lost", ["nothing", "ends", "group"])
def test_a_stream_of_results_breaks_off_if_a_failover_would_repeat_a_line(servers, fleet, outage, lost):
    fleet.start_gateway(MILLRACE_HOLD_SECONDS=0)
    fleet.start_worker()
    group, store = Group(fleet), servers.store()
    first, second = group.hash(), group.hash(delay=3600)
    group.close()
    fleet.gateways.pop().stop()  # or its replay would restore the group
    outage.start_gateway()
    lines = fleet.call("GET", f"/groups/{group.id}/results?follow=1", stream=True).iter_lines(1)
    assert json.loads(next(lines))["id"] == first
    outage.begin()
    store.hset("run_id", "id", "of the old primary")
    if lost != "nothing":
        store.delete(f"set-ends:{group.id}")
    if lost == "group":
        store.hset(f"set:{group.id}", "remade", 1)
    outage.end()
    fleet.call("DELETE", f"/jobs/{second}")
    with pytest.raises(requests.exceptions.ChunkedEncodingError) if lost == "ends" else contextlib.nullcontext():
        assert [json.loads(line)["id"] for line in lines if line] == [second, *[group.id] * (lost == "group")]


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


@pytest.mark.not_core(but=["True-0"])
@pytest.mark.parametrize("is_back, seconds", [(True, 0), (True, 11), (False, 0)])
def test_a_stopping_gateway_answers_its_held_requests(outage, is_back, seconds):
    """Other requests get 10 s to finish."""
    outage.start_gateway()
    outage.begin_at("create", is_run=False)
    requests = [outage.send("PUT", UNBUNDLED, data=b"in flight")]
    outage.await_begin()
    requests.append(outage.send("PUT", ENQUEUE, data=b"held"))
    outage.await_held(1)
    outage.gateway.sigterm()
    eventually(lambda: outage.gateway.events("gateway-stops"))
    assert not wait(requests, seconds).done
    if is_back:
        outage.end()
    assert [each.result().status_code for each in requests] == [202 if is_back else 503] * 2
    assert outage.gateway.wait() == 0
