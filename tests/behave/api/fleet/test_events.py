# SPDX-License-Identifier: Apache-2.0
"""GET /events: the fleet's live event stream, with readers that reconnect, stall or disconnect."""
import contextlib
import hashlib
import json
import os
import socket
import threading
import time
import uuid

import pytest
import requests

from cli import INTERRUPTED, JOB, REFUSED, USAGE, Client
from harness import IS_SANITIZED, eventually, refused
from store_scripts import KIND, Answer, make_pending, pack, run_script, server, store  # noqa: F401  (some are fixtures)
from timing import release, start_holding_worker


class Reader:
    """A client of server-sent events. self.events collects them as (id, event, data)."""

    def __init__(self, fleet, gateway=None, last=None, key=None, **filters):
        url = (gateway or fleet.gateways[0]).url
        self.answer = requests.get(url + "/events", params=filters, stream=True, timeout=60,
                                   headers={"Last-Event-ID": last, "Authorization": key and f"Bearer {key}"})
        assert self.answer.status_code == 200, self.answer.text
        assert self.answer.headers["Content-Type"] == "text/event-stream"
        self.events, self.last, self.has_started, self.has_ended = [], None, False, False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()
        eventually(lambda: self.has_started, what="the first id or status of the stream")

    def _run(self):
        fields = {}
        try:
            for line in self.answer.iter_lines(chunk_size=1, decode_unicode=True):
                if line:
                    name, value = line.split(":", 1)
                    fields[name] = value.strip()
                    continue
                self.last = fields.get("id", self.last)
                if "data" in fields:
                    self.events.append((fields.get("id"), fields["event"], json.loads(fields["data"])))
                self.has_started = self.has_started or "id" in fields or fields.get("event") == "status"
                fields = {}
            self.has_ended = True
        except (requests.RequestException, AttributeError):  # closed by the test
            pass

    def states(self, *jobs):
        return [(data["id"], data["state"]) for _, event, data in self.events
                if event == "job" and (not jobs or data["id"] in jobs)]

    def latest(self, name):
        return eventually(lambda: [data for _, event, data in self.events if event == name])[-1]

    def event_types(self):
        return {event for _, event, _ in self.events}

    def close(self):
        if self._thread.is_alive():
            with contextlib.suppress(AttributeError, OSError):  # the stream may be ending already
                self.answer.raw._fp.fp.raw._sock.shutdown(socket.SHUT_RDWR)
            self._thread.join()


@pytest.fixture
def follow(renewed_fleet):
    readers = []

    def start(**options):
        readers.append(Reader(renewed_fleet, **options))
        return readers[-1]

    yield start
    for reader in readers:
        reader.close()


def has_run(reader, job):
    """True if the reader saw the job start and complete. `pending` may be missing, because a worker can claim a job
    before the gateway has counted it. `in-progress` is missing for a bundled job, which is not claimed."""
    seen = [state for _, state in reader.states(job) if state != "pending"]
    return seen in (["in-progress", "completed"], ["completed"])


def test_reader__sees_each_job_state_and_the_fleet_counters(renewed_fleet, follow):
    fleet = renewed_fleet
    fleet.start_worker(MILLRACE_SLOTS=2)
    reader = follow()
    job = fleet.submit_hash(b"x")
    eventually(lambda: has_run(reader, job))
    (_, _, data), *_ = [event for event in reader.events if event[1] == "job"]
    assert data["kind"] == "hash" and data["time"].endswith("Z") and set(data) == {"id", "kind", "state", "time"}
    eventually(lambda: [data for _, event, data in reader.events if event == "fleet" and data["slots"] == 2
                        and data["kinds"]["hash"]["completed"] == 1 and data["kinds"]["hash"]["pending"] == 0])
    assert reader.event_types() == {"job", "fleet"}


@pytest.mark.not_core
def test_snapshots__match_the_stats_and_do_not_enable_the_event_log(renewed_fleet, follow):
    fleet = renewed_fleet
    fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_KINDS="spin")
    reader = follow(types="status,workers,fleet")

    def stays_disabled():
        """The gateway notices that an earlier test's reader has left only when it next writes to that reader."""
        fleet.servers.store().delete("listeners", "events")
        seen = len(reader.events)
        eventually(lambda: len(reader.events) > seen + 3)
        return not fleet.servers.store().exists("listeners")

    eventually(stays_disabled, deadline=60)
    fleet.submit_hash(b"x")
    eventually(lambda: reader.latest("status")["queues"]["hash"]["pending"] == 1)
    eventually(lambda: reader.latest("status")["workers"] == {"count": 1, "busy": 0, "slots": 2, "busy_slots": 0})
    eventually(lambda: reader.latest("status")["health"].get("no_worker_for") == ["hash"])
    assert reader.latest("status")["jobs"] == fleet.stats()["jobs"]
    eventually(lambda: [worker["jobs"] for worker in reader.latest("workers")["workers"]] == [[]])
    assert reader.event_types() == {"status", "workers", "fleet"}
    assert not fleet.servers.store().exists("listeners", "events")


@pytest.mark.not_core
def test_stream__is_limited_to_the_role_of_its_key_and_ends_when_the_key_is_revoked(renewed_fleet, follow, tmp_path):
    keys = tmp_path / "keys"
    ann, bob = (f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:submit\n" for name in ("ann", "bob"))
    keys.write_text(ann + bob)
    gateway = renewed_fleet.start_gateway(MILLRACE_API_KEY_FILE=keys)
    renewed_fleet.start_worker()
    kept, revoked = (follow(gateway=gateway, key=name, types="status,workers") for name in ("bob", "ann"))
    assert "jobs" not in eventually(lambda: revoked.latest("workers")["workers"])[0]
    keys.write_text(bob)
    eventually(lambda: revoked.has_ended, deadline=30)
    assert not kept.has_ended


def test_reader_of_one_job__gets_missed_when_events_were_skipped(renewed_fleet, follow):
    reader = follow(job=uuid.uuid4())
    with renewed_fleet.servers.store().pipeline() as pipe:
        for _ in range(2001):
            pipe.xadd("events", {"job": f"{uuid.uuid4()} hash completed - -"})
        pipe.execute()
    eventually(lambda: reader.event_types() == {"missed"})


@pytest.mark.not_core
def test_watch__exits_with_the_outcome_of_its_job(renewed_fleet):
    fleet, client = renewed_fleet, Client(renewed_fleet.gateways[0].url)
    job, cancelled = fleet.submit("spin", seconds=0.3), fleet.submit("spin", seconds=0)
    fleet.call("DELETE", f"/jobs/{cancelled}")
    watch = client.start("watch", job)
    fleet.start_worker()
    assert watch.communicate(timeout=30)[0].split()[-3:] == [job, "spin", "completed"] and watch.returncode == 0
    assert client.json("watch", cancelled, status=JOB)["state"] == "cancelled"
    client.run("watch", uuid.uuid4(), status=REFUSED)
    client.run("watch", "--kind", "tea", status=REFUSED)
    client.run("watch", job, "--kind", "spin", status=USAGE)


@pytest.mark.not_core
def test_watch__misses_nothing_while_its_gateway_restarts(renewed_fleet):
    fleet = renewed_fleet
    other = fleet.start_gateway()
    watch = Client(other.url).start("watch", "--kind", "hash", "--json")
    seen = []

    def read():
        for line in watch.stdout:
            seen.append(json.loads(line)["id"])

    threading.Thread(target=read, daemon=True).start()
    try:
        eventually(lambda: fleet.submit_hash(b"x") and seen)
        for stop in other.sigterm, other.kill9:
            stop()
            other.wait(8)
            unwanted, job = fleet.submit("spin", seconds=0), fleet.submit_hash(b"x")
            other.start()
            eventually(lambda job=job: job in seen)
            assert unwanted not in seen and len(seen) == len(set(seen))
    finally:
        watch.terminate()
    assert watch.wait(20) == INTERRUPTED


@pytest.mark.not_core
def test_filters__select_events_by_job_group_and_kind(renewed_fleet, follow):
    fleet = renewed_fleet
    worker = start_holding_worker(fleet)
    group = fleet.call("POST", "/groups").json()["id"]
    waiting = fleet.submit("spin", seconds=0)
    gateway = fleet.start_gateway()  # a gateway that still serves an earlier test's reader reports missed events
    readers = {name: follow(gateway=gateway, **options) for name, options in
               {"job": {"job": waiting.upper()}, "group": {"group": group}, "kind": {"kind": "hash"}}.items()}
    release(worker)
    member, other = fleet.submit("hash", b"x", iterations=1, group=group), fleet.submit_hash(b"y")
    for job in (waiting, member, other):
        fleet.wait_end(job)
    eventually(lambda: has_run(readers["kind"], member) and has_run(readers["kind"], other))
    eventually(lambda: (waiting, "completed") in readers["job"].states())
    assert {job for job, _ in readers["job"].states()} == {waiting}
    assert {job for job, _ in readers["kind"].states()} == {member, other}
    eventually(lambda: has_run(readers["group"], member))
    assert {job for job, _ in readers["group"].states()} == {member}
    assert readers["group"].events[0][2]["group"] == group
    assert readers["group"].event_types() == {"job"}


def test_tiles__are_reported_to_readers_of_their_product(renewed_fleet, follow):
    fleet = renewed_fleet
    operands = {name: {"random": {"rows": 40, "cols": 40, "seed": 1}} for name in "AB"}
    job = fleet.call("POST", "/matrix_multiplication?tile_m=20&tile_n=20", json=operands).json()["id"]
    reader = follow(job=job)
    fleet.start_worker()
    eventually(lambda: (job, "completed") in reader.states())
    tiles = [data for _, _, data in reader.events if data.get("parent") == job and data["state"] == "completed"]
    assert len(tiles) == 4


@pytest.mark.not_core
def test_last_event_id__resumes_without_a_gap_at_another_gateway(renewed_fleet, follow):
    fleet = renewed_fleet
    other = fleet.start_gateway()
    first = follow()
    jobs = [fleet.submit_hash(b"%d" % number) for number in range(3)]
    eventually(lambda: len(first.states()) == 3)
    seen = first.last
    first.close()
    fleet.start_worker()
    for job in jobs:
        fleet.wait_end(job)
    again = follow(gateway=other, last=seen)
    jobs.append(fleet.submit_hash(b"last"))
    eventually(lambda: all(has_run(again, job) for job in jobs))
    assert "missed" not in again.event_types() and (jobs[0], "pending") not in again.states()
    ids = [event[0] for event in again.events if event[0]]
    assert len(ids) == len(set(ids))


def test_last_event_id__that_is_too_old_gets_missed(renewed_fleet, follow):
    reader = follow(last="1-0", types="job")
    assert reader.event_types() == {"missed"}


def events_after(store, after, count=10):
    """Returns the last id, whether events may be missing, and their lines."""
    answer = store.ask("events", after=after, count=count)
    return answer.last_id, bool(answer.has_more), answer.data


@pytest.mark.not_core
def test_state_changes__are_logged_only_while_there_is_a_reader(store):
    make_pending(store)
    assert not store.r.exists("events")
    last, is_missing, text = events_after(store, "")
    assert (is_missing, text) == (False, "") and 0 < store.ttl("listeners") <= 60_000
    group = store.make_set()
    job = make_pending(store, group=group)
    store.finish(store.leased(job))
    lines = events_after(store, last)[2].splitlines()
    assert [line.split(" ", 1)[1] for line in lines] == [
        f"{job.id} {KIND} {state} {group} -" for state in ("pending", "in-progress", "completed")]
    ids = [line.split(" ")[0] for line in lines]
    assert events_after(store, ids[0]) == (ids[2], False, "\n".join(lines[1:]) + "\n")
    assert events_after(store, ids[0], 1) == (ids[2], True, lines[2] + "\n")  # over the limit: only the newest
    assert events_after(store, ids[2]) == (ids[2], False, "")
    assert 0 < store.ttl("events") <= 600_000
    store.r.delete("listeners")
    make_pending(store)
    assert store.r.xlen("events") == 3
    eventually(lambda: store.now() > int(ids[2].split("-")[0]))  # a gap is measured in whole milliseconds
    assert events_after(store, ids[2])[1]  # the last job was not logged, which is a gap


def test_gap__is_reported_once_although_no_event_follows_it(store):
    store.r.set("listeners", store.now() - 1000)
    last, is_missing, _ = events_after(store, "1-0")
    assert is_missing and events_after(store, last) == (last, False, "")
    job = make_pending(store)
    assert job.id in events_after(store, last)[2]


def test_first_event__gets_a_later_id_than_the_one_a_listener_starts_from(store):
    """Even in the same millisecond, which a transaction makes likely."""
    for _ in range(20):
        store.r.delete("events")
        with store.r.pipeline() as pipe:
            run_script(pipe, "events", store.epoch, pack({"after": "", "count": 10}))
            pipe.xadd("events", {"job": "first"})
            start = Answer(pipe.execute()[0]).last_id
        assert events_after(store, start)[2].endswith(" first\n")


@pytest.mark.not_core
def test_stalled_readers__delay_no_others_and_use_bounded_memory(renewed_fleet, follow):
    """The stalled readers' sockets soon fill up. Other readers and jobs continue."""
    fleet, gateway = renewed_fleet, renewed_fleet.gateways[0]
    store = fleet.servers.store()
    port = int(gateway.url.rsplit(":", 1)[1])
    stalled = []
    for _ in range(50):
        client = socket.create_connection(("127.0.0.1", port))
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.sendall(b"GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n")
        stalled.append(client)
    reader = follow()

    def resident():
        with open(f"/proc/{gateway.pid}/statm", encoding="ascii") as file:
            return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    before = resident()
    for _ in range(20):
        with store.pipeline(transaction=False) as pipe:
            for _ in range(1500):
                pipe.xadd("events", {"job": f"{uuid.uuid4()} hash completed - -"})
            pipe.execute()
        time.sleep(0.2)
    job = fleet.submit_hash(b"x")
    eventually(lambda: reader.states(job) == [(job, "pending")])
    assert "missed" in reader.event_types()  # the events came faster than the gateway forwards them
    assert resident() - before < 24 << 20 or IS_SANITIZED  # a sanitizer holds on to freed memory
    for client in stalled:
        client.close()


def test_stopping_gateway__ends_its_streams_cleanly(renewed_fleet, follow):
    fleet = renewed_fleet
    other = fleet.start_gateway()
    readers = [follow(gateway=other) for _ in range(3)]
    other.sigterm()
    assert other.wait(30) == 0
    eventually(lambda: all(reader.has_ended for reader in readers))  # a stream cut by a timeout has no last chunk


@pytest.mark.not_core
def test_stream__continues_after_a_restart_of_redis(private_servers, make_fleet):
    fleet = make_fleet(private_servers)
    fleet.start_gateway()
    reader = Reader(fleet)
    private_servers.redis.restart()
    fleet.gateways[0].wait_ready()
    job = fleet.submit_hash(b"x")
    eventually(lambda: (job, "pending") in reader.states() or "missed" in reader.event_types())
    reader.close()


@pytest.mark.parametrize("query,headers,word", [
    ("job=x", {}, "job"), ("group=", {}, "group"), ("kind=tea", {}, "kind"), ("state=failed", {}, "state"),
    ("types=", {}, "types"), ("types=status,tea", {}, "types"),
    *(("", {"Last-Event-ID": last}, "Last-Event-ID")
      for last in ("yesterday", "1", "1-", "-1", "1-2-3", "1--2", "9" * 20 + "-0")),
])
def test_invalid_filter_or_last_event_id__returns_400(standing_fleet, query, headers, word):
    refused(standing_fleet.call("GET", f"/events?{query}", headers=headers), 400, "bad-parameter", word)


@pytest.mark.not_core
def test_idle_stream__gets_keepalive_comments(renewed_fleet):
    """Otherwise proxies would close the stream, and the gateway would not notice a reader that has left."""
    answer = renewed_fleet.call("GET", f"/events?job={uuid.uuid4()}", stream=True)
    lines = answer.iter_lines(chunk_size=1)
    assert eventually(lambda: next(lines) == b":", deadline=30)
    answer.close()


def test_head__returns_the_headers_of_the_stream(standing_fleet):
    answer = standing_fleet.call("HEAD", "/events")
    assert answer.status_code == 200 and answer.headers["Content-Type"] == "text/event-stream"
