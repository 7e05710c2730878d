# SPDX-License-Identifier: Apache-2.0
"""A long day of the service: five times the size of Redis, of the broker's disk and of the blob folder passes through.

Redis must keep a pulled job for two minutes, or for ten if the pull had a key. The clients submit only as many jobs as
fit into it for that time, so the test takes twenty minutes on any machine that is fast enough.
"""

import contextlib
import hashlib
import heapq
import http.client
import itertools
import json
import random
import socket
import threading
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait

import pytest

from harness import patience
from tmpfs import tmpfs

pytestmark = [pytest.mark.part("long"), pytest.mark.timeout(7200)]

MB = 1 << 20
REDIS_MB, BROKER_MB, BLOB_MB, TIMES = 24, 512, 48, 5  # the scripts alone take 8 MB of Redis
REDIS_SHARE = 0.9  # for all that it must keep; the rest is for its buffers and for live jobs
KEPT_SECONDS, KEPT_WITH_KEY_SECONDS = 122, 602
CLIENTS, UNPULLED_MAX = 6, 60
WARM_UP_JOBS, MEASURED_JOBS = 500, 2000
WAITING_SHARE, HANGING_UP_SHARE, PULLS_PER_KEY = 0.1, 0.1, 200
PULL_SECONDS, LOOK_SECONDS, RESTART_SECONDS = 0.1, 1, 60


class Stopping(Exception):
    """A request failed because the test has stopped its gateway."""


class Gateways:
    """Two, as behind a load balancer that sends nothing new to one that is stopped."""

    def __init__(self, fleet):
        self.restarts = 0
        self._all = [fleet.start_gateway() for _ in range(2)]
        self._running = {gateway: gateway.pid for gateway in self._all}

    def restart_one(self):
        gateway = self._all[self.restarts % 2]
        del self._running[gateway]
        gateway.sigterm()
        assert gateway.wait(60) == 0
        gateway.start()
        gateway.wait_ready()
        self._running[gateway] = gateway.pid
        self.restarts += 1

    def request(self, method, path, status, body=None, headers=()):
        """Returns the JSON of the response. A running gateway must answer with this status."""
        with self._connected() as connection:
            connection.request(method, path, body, dict(headers))
            response = connection.getresponse()
            text = response.read()
            assert response.status == status, f"{method} {path}: {response.status} {text}"
            return json.loads(text)

    def hang_up(self, path):
        with self._connected() as connection:
            connection.request("GET", path)
            connection.sock.settimeout(0.01)
            with contextlib.suppress(TimeoutError):
                connection.sock.recv(1, socket.MSG_PEEK)

    @contextlib.contextmanager
    def _connected(self):
        gateway, pid = random.choice(list(self._running.copy().items()))
        connection = http.client.HTTPConnection(gateway.url.removeprefix("http://"), timeout=70)
        try:
            yield connection
        except (OSError, http.client.HTTPException, AssertionError) as error:
            if self._running.get(gateway) == pid:
                raise
            raise Stopping from error
        finally:
            connection.close()


class Clients:
    """They enqueue and pull. `room` is the number of jobs that Redis can keep; `quota` ends the submits."""

    def __init__(self, gateways, long_job):
        self.room = self.quota = self.sent = self.broker_bytes = 0
        self.accepted, self.pulled = {}, {}  # by id: the right value, and the pulled one
        self.unanswered = set()  # the values of submits that a stopping gateway may have accepted
        self.pulled_at = time.monotonic()
        self.is_over = threading.Event()
        self._gateways, self._long_job = gateways, long_job
        self._lock = threading.Lock()
        self._unpulled = set()  # values
        self._kept_until = []  # a heap, with a time for each pulled job that Redis must still keep

    def are_idle(self):
        return self.sent >= self.quota and not self._unpulled

    def enqueue(self):
        while not self.is_over.is_set():
            data = random.randbytes(int(16384 * 16 ** random.random() ** 8))  # to 256 KiB; 29 on average
            value = hashlib.sha512(hashlib.sha512(data).digest()).hexdigest()
            while not self._take_turn(value):
                if self.is_over.wait(PULL_SECONDS):
                    return
            with contextlib.suppress(Stopping):
                self._follow(self._submit(data, value), value)

    def _take_turn(self, value):
        with self._lock:
            while self._kept_until and self._kept_until[0] < time.monotonic():
                heapq.heappop(self._kept_until)
            unpulled = len(self._unpulled)
            if self.sent >= self.quota or unpulled >= UNPULLED_MAX or unpulled + len(self._kept_until) >= self.room:
                return False
            self._unpulled.add(value)
            self.sent += 1
            return True

    def _submit(self, data, value):
        try:
            answer = self._gateways.request("PUT", "/enqueue?iterations=2", 202, data)
        except Stopping:
            self.unanswered.add(value)
            self._unpulled.discard(value)
            raise
        with self._lock:
            self.accepted[answer["id"]] = value
            self.broker_bytes += 0 if "held" in answer else len(data)
        return answer["id"]

    def _follow(self, job, value):
        if random.random() < WAITING_SHARE:
            while (state := self._gateways.request("GET", f"/jobs/{job}?wait=30", 200)["state"]) != "completed":
                assert state in ("pending", "in-progress"), f"{job} is {state}"
            assert self._gateways.request("GET", f"/jobs/{job}/result", 200) == {"value": value}
        if random.random() < HANGING_UP_SHARE:
            self._gateways.hang_up(f"/jobs/{self._long_job}?wait=50")

    def pull(self):
        for number in itertools.count(1):
            if self.is_over.wait(PULL_SECONDS):
                return
            key = {} if number % PULLS_PER_KEY else {"Idempotency-Key": str(number)}
            with contextlib.suppress(Stopping):
                items = self._gateways.request("POST", "/pullCompleted?top=1000", 200, headers=key)
                self._record(items, KEPT_WITH_KEY_SECONDS if key else KEPT_SECONDS)

    def _record(self, items, kept_seconds):
        with self._lock:
            for item in items:
                assert item["id"] not in self.pulled, f"pulled twice: {item}"
                assert item["value"] in self._unpulled or item["value"] in self.unanswered, f"wrong: {item}"
                self.pulled[item["id"]] = item["value"]
                self._unpulled.discard(item["value"])
                self.pulled_at = time.monotonic()
                heapq.heappush(self._kept_until, self.pulled_at + kept_seconds)

    def wait_for_the_long_job(self):
        while not self.is_over.is_set():
            with contextlib.suppress(Stopping):
                record = self._gateways.request("GET", f"/jobs/{self._long_job}?wait=10", 200)
                assert (record["state"], record["attempt"]) == ("in-progress", 1), record


class Day:
    """Runs the clients, restarts gateways, and adds up the files that it sees in the blob folder."""

    def __init__(self, gateways, clients, threads, broker, blobs):
        self.blob_sizes = {}
        self._gateways, self._clients, self._broker, self._blobs = gateways, clients, broker, blobs
        self._tasks = [threads.submit(task) for task in
                       (clients.pull, clients.wait_for_the_long_job, *[clients.enqueue] * CLIENTS)]
        self._restarted = time.monotonic()

    def run(self, jobs):
        """Returns when that many more jobs have been submitted and pulled."""
        self._clients.quota += jobs
        while not self._clients.are_idle():
            for task in wait(self._tasks, LOOK_SECONDS, FIRST_EXCEPTION).done:
                task.result()
            assert "alarm set" not in self._broker.log(), "RabbitMQ has raised an alarm"
            assert time.monotonic() < self._clients.pulled_at + 2 * KEPT_SECONDS * patience(), "no more results come"
            for path in self._blobs.glob("??/*"):
                with contextlib.suppress(FileNotFoundError):
                    self.blob_sizes[path.name] = path.stat().st_size
            if time.monotonic() > self._restarted + RESTART_SECONDS:
                self._gateways.restart_one()
                self._restarted = time.monotonic()


def data_bytes(store):
    memory = store.info("memory")
    return memory["used_memory"] - memory["mem_clients_normal"] - memory["mem_aof_buffer"]


@pytest.fixture
def small_servers(private_servers, tmp_path):
    with tmpfs(tmp_path / "broker", BROKER_MB) as disk:
        broker = private_servers.rabbitmq
        broker.kill9()
        broker.program.env["RABBITMQ_MNESIA_BASE"] = str(disk / "data")
        broker.restart()
        private_servers.store().config_set("maxmemory", REDIS_MB * MB)
        yield private_servers


@pytest.fixture
def blobs(tmp_path):
    with tmpfs(tmp_path / "blobs", BLOB_MB) as disk:
        yield disk


def test_no_submit_is_refused_and_each_result_is_right(small_servers, blobs, make_fleet):
    fleet, store = make_fleet(small_servers, MILLRACE_BLOB_DIR=blobs, MILLRACE_LOG="warn"), small_servers.store()
    gateways = Gateways(fleet)
    fleet.start_worker(MILLRACE_SLOTS=4, MILLRACE_KINDS="hash")
    long_job = fleet.submit_hash(b"takes hours", iterations=100_000_000_000)
    fleet.wait_state(long_job, "in-progress")
    clients = Clients(gateways, long_job)
    with ThreadPoolExecutor(CLIENTS + 2) as threads:
        try:
            day = Day(gateways, clients, threads, small_servers.rabbitmq, blobs)
            clients.room = WARM_UP_JOBS + MEASURED_JOBS
            day.run(WARM_UP_JOBS)
            before = data_bytes(store)
            day.run(MEASURED_JOBS)
            record_bytes = (data_bytes(store) - before) // MEASURED_JOBS
            clients.room = WARM_UP_JOBS + (int(REDIS_SHARE * REDIS_MB * MB) - before) // record_bytes
            while (missing := TIMES * REDIS_MB * MB // record_bytes + 1 - len(clients.pulled)) > 0:
                day.run(missing)
        finally:
            clients.is_over.set()
            print(f"{len(clients.pulled)} jobs pulled, room for {clients.room}; {gateways.restarts} restarts; "
                  f"MB: broker {clients.broker_bytes // MB}, blobs {sum(day.blob_sizes.values()) // MB}")

    assert clients.accepted.items() <= clients.pulled.items()
    assert clients.broker_bytes >= TIMES * BROKER_MB * MB
    assert sum(day.blob_sizes.values()) >= TIMES * BLOB_MB * MB
    assert gateways.restarts >= 2
    assert fleet.job(long_job)["state"] == "in-progress"
