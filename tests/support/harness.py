# SPDX-License-Identifier: Apache-2.0
"""Whole private fleets for the system tests.

    Servers   a RabbitMQ and a Redis of one's own, started as ./run up starts
              them (launcher/fleet/servers.py), which a test may kill, freeze and
              restart
    Fleet     gateways and workers on such servers, and the calls of a client
    eventually(fn)   waits for a condition; no test sleeps for a fixed time

Everything listens on free loopback ports and writes below one temporary
folder. What a test starts ends with it: each process is stopped by its own pid
and dies with this interpreter should that be killed.
"""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.parse

import pika
import redis
import requests

import crashes

REPOSITORY = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# The modules in the folders beside this file are imported by their plain names.
sys.path[:0] = (os.path.join(REPOSITORY, "launcher"), os.path.join(REPOSITORY, "tools"),
                *sorted(map(str, pathlib.Path(REPOSITORY, "tests", "support").glob("[!_]*/"))))

from fleet.folder import Folder, free_port  # noqa: E402
from fleet.process import Process, Program, start_time_of  # noqa: E402,F401
from fleet import servers as server_programs  # noqa: E402
from fleet.servers import RabbitMQ, Redis  # noqa: E402

if "MILLRACE_TEST_SERVERS" in os.environ:  # a folder of programs: other versions of the servers than the system's
    server_programs.FIRST.append(os.path.abspath(os.environ["MILLRACE_TEST_SERVERS"]))
    os.environ["PATH"] = f"{server_programs.FIRST[0]}:{os.environ['PATH']}"  # for tests that start a Redis themselves

BUILD = os.path.abspath(os.environ.get("MILLRACE_BUILD", os.path.join(REPOSITORY, "build", "release")))
IS_SANITIZED = os.path.basename(BUILD) in ("asan", "tsan")  # not what anybody installs
LONG = os.environ.get("MILLRACE_TEST_LONG") == "1"
# Several brokers share the CPUs, so more Erlang threads would only spend time on waking each other.
SMALL_NODE = "+S 1:1 +SDcpu 1:1 +SDio 2 +P 65536"
TERMINAL = ("completed", "failed", "cancelled")


def refused(answer, status, code, *words):
    """The problem of a refusal: its status, its code, and the words that its detail must have."""
    assert answer.status_code == status, f"{answer.status_code} {answer.text}"
    assert answer.headers["Content-Type"] == "application/problem+json"
    problem = answer.json()
    assert problem["status"] == status and problem["code"] == code and problem["title"], problem
    for word in words:
        assert word in problem["detail"], problem
    return problem


def patience():
    """How many times longer than on a quiet machine something may take here and now."""
    return max(1.0, 2 * os.getloadavg()[0] / len(os.sched_getaffinity(0)))


def seconds_to_start():
    """A time limit for a job whose program must have started before the limit ends it."""
    return round(4 * patience())


def eventually(condition, deadline=10.0, every=0.02, what=None):
    """Returns the first true answer of condition(), asked again until deadline seconds of a quiet machine are over.
    An exception that is not an AssertionError or a requests error goes through. A long wait asks less often, since
    50 requests a second cost a tenth of a core."""
    start = time.monotonic()
    answer = None
    while True:
        try:
            answer = condition()
            if answer:
                return answer
        except (AssertionError, requests.RequestException) as error:
            answer = error
        if time.monotonic() > start + deadline * patience():
            raise AssertionError(f"not within {deadline} s: {what or condition}; last answer: {answer!r}")
        time.sleep(max(every, min(0.2, (time.monotonic() - start) / 10)))


def thread_states(pid):
    """The kernel's letter for each thread of the process: R, S, T .."""
    for task in os.listdir(f"/proc/{pid}/task"):
        with (contextlib.suppress(FileNotFoundError, ProcessLookupError),  # it has ended meanwhile
              open(f"/proc/{pid}/task/{task}/stat", encoding="ascii") as file):
            yield file.read().rsplit(")", 1)[1].split()[0]


def events_of(log, *names, **fields):
    """The lines of a program of ours as dicts: those that are one of these events (all, without a name) and have these
    fields. What a library or the shell said between them is not ours."""
    whole = log[:log.rfind("\n") + 1]  # the last line may be half written
    lines = [json.loads(line) for line in whole.splitlines() if line.startswith("{")]
    return [line for line in lines if (not names or line["event"] in names) and fields.items() <= line.items()]


class Running:
    """A process that a test may treat badly, and start again. If it crashes, the test fails (crashes.py)."""

    def __init__(self, program):
        self.program = program
        self.process = Process(program)
        crashes.watch(self.process)

    @property
    def pid(self):
        return self.process.pid

    @property
    def returncode(self):
        return None if self.is_alive() else self.process.returncode

    def is_alive(self):
        if self.process.is_alive():
            return True
        crashes.expect_end(self.process)
        return False

    def _wait_until(self, is_ready, seconds):
        answer = eventually(lambda: is_ready() if self.is_alive() else "ended", seconds, what=f"{self.program.name} ready")
        assert answer != "ended", crashes.describe(self.process)

    def kill9(self):
        crashes.expect_end(self.process)
        self.process.kill()

    def sigstop(self):
        """Returns when every thread stands still: the signal alone leaves some of them a moment."""
        self.process.signal(signal.SIGSTOP)
        eventually(lambda: set(thread_states(self.pid)) == {"T"}, what=f"{self.program.name} stopped")

    def sigcont(self):
        self.process.signal(signal.SIGCONT)

    def sigterm(self):
        crashes.expect_end(self.process)
        self.process.terminate()

    def wait(self, seconds=10.0):
        """The exit status (negative: the signal); a process that goes on is a failure."""
        crashes.expect_end(self.process)
        assert self.process.wait(seconds * patience()), f"{self.program.name} still runs {seconds} s later"
        return self.process.returncode

    def stop(self, seconds=20.0):
        """SIGTERM, then SIGKILL; fine for one that is stopped, frozen or dead."""
        if self.is_alive():
            self.sigcont()
        crashes.expect_end(self.process)
        self.process.stop(seconds * patience())

    def start(self):
        """Once more, on the same address and data."""
        assert not self.is_alive()
        self.process = Process(self.program)
        crashes.watch(self.process)

    def log(self):
        with open(self.program.log, encoding="utf-8", errors="replace") as file:
            return file.read()

    def events(self, *names, **fields):
        """Of gateways and workers: the lines of the log so far that are one of these events, with these fields."""
        return events_of(self.log(), *names, **fields)


class Server(Running):
    """A server program together with the question whether it serves."""

    def __init__(self, program, is_ready):
        super().__init__(program)
        self._is_ready = is_ready

    def wait_ready(self, seconds=60.0):
        self._wait_until(self._is_ready, seconds)

    def restart(self):
        """Killed, if it still runs, and started on the same data; returns when it serves again."""
        self.kill9()
        self.start()
        self.wait_ready()


def rabbitmqctl(node, *words):
    """Runs it for a Running broker. It has no timeout: on a busy machine its start takes over a minute, and a command
    that is given up may still take effect, in a broker that later tests use."""
    program = node.program
    tool = os.path.join(os.path.dirname(program.argv[0]), "rabbitmqctl")
    return subprocess.run([tool, "-q", "-n", program.env["RABBITMQ_NODENAME"], *words], env=program.env,
                          capture_output=True, text=True, check=False)


class Broker(Server):
    def __init__(self, rabbitmq):
        rabbitmq.node.env["RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS"] += f" {SMALL_NODE}"
        super().__init__(rabbitmq.node, rabbitmq.is_ready)
        self._unsaved_queues = rabbitmq.unsaved_queues
        self.quorum_folders = rabbitmq.quorum_folders
        self.quorum_data = rabbitmq.quorum_data
        self.deleted_folders = set()  # of quorum queues; RabbitMQ may fail to remove one
        self.is_disturbed = False  # its queues may differ from those that gateways and workers declare

    def start(self):
        self.is_disturbed = True
        super().start()

    def sigstop(self):
        self.is_disturbed = True
        super().sigstop()

    def ctl(self, *arguments):
        """Returns the output of a rabbitmqctl that must succeed."""
        ended = rabbitmqctl(self, *arguments)
        assert ended.returncode == 0, ended.stderr
        return ended.stdout

    def kill9(self):
        """Not within the first seconds of a queue: RabbitMQ would lose it, and no test could be about us."""
        if self.is_alive():
            eventually(self._has_saved_names, deadline=30, what="the names of the quorum queues on disk")
        super().kill9()

    @contextlib.contextmanager
    def crashing_before_it_saves_names(self):
        """Kills the broker after the block, as if the names of the quorum queues that the block declares had not yet
        reached the disk. RabbitMQ 3.10 then elects no leader for these queues."""
        eventually(self._has_saved_names, deadline=30, what="the names of the quorum queues on disk")
        path, = pathlib.Path(self.program.env["RABBITMQ_MNESIA_BASE"]).glob("*/quorum/*/names.dets")
        names = path.read_bytes()
        yield
        self.process.kill()
        path.write_bytes(names)

    def _has_saved_names(self):
        unsaved = self._unsaved_queues() - self.deleted_folders
        assert not unsaved, unsaved
        return True


class Servers:
    """.rabbitmq and .redis are Server; .amqp_url and .redis_url are for the programs under test.

    address: where they listen. password: they want one, RabbitMQ from the user `millrace`. metrics_port: of RabbitMQ,
    for Prometheus."""

    def __init__(self, address="127.0.0.1", password="", metrics_port=0):
        self._address, self._password = address, password
        self.path = tempfile.mkdtemp(prefix="millrace-test-")
        self._running, self._connections = [], []
        try:
            folder = Folder(self.path)
            folder.open()
            self._folder = folder
            login = {"user": "millrace", "password": password} if password else {}
            broker, store = RabbitMQ(folder, address, metrics_port=metrics_port, **login), Redis(folder, address, password)
            self.amqp_url, self.redis_url = broker.url, store.tcp_url  # a proxy may stand in between
            self.amqp_port, self.redis_port = broker.port, store.port
            self.epmd = self._run(Running(broker.epmd))
            self.rabbitmq = self._run(Broker(broker))
            self.redis = self._run(Server(store.node, store.is_ready))
            self.redis.wait_ready()
            self.rabbitmq.wait_ready()
        except BaseException:
            self.close()
            raise

    def _run(self, running):
        self._running.append(running)
        return running

    def close(self):
        for running in self._running:
            running.process.kill()  # its data goes away: no need to close it in order
        self._folder.unlock()
        shutil.rmtree(self.path, ignore_errors=True)

    def amqp(self):
        """A new pika connection; the caller closes it. A test that declares queues takes the fixture bare_servers."""
        connection = pika.BlockingConnection(pika.URLParameters(self.amqp_url))
        self._connections = [*(other for other in self._connections if other.is_open), connection]
        return connection

    def store(self):
        """A Redis client for looking into the records."""
        return redis.Redis(self._address, self.redis_port, password=self._password or None, decode_responses=True)

    def age_epoch(self):
        """Makes Redis seem two minutes older. In the first minute of an epoch only a claim expires a job."""
        store = self.store()
        store.set("epoch", int(store.get("epoch")) - 120_000_000)

    def clear(self):
        """As new for the next test: no queue, no exchange, no key of ours. Starts what a test left dead."""
        self._revive()
        self.store().flushall()
        self._clear_broker()
        self.rabbitmq.is_disturbed = True  # the test may declare queues in its own way

    def reset(self):
        """As clear(), but the usual queues stay if the last test only used them. To delete and declare them costs
        0.7 CPU seconds, more than most tests."""
        self._revive()
        has_usual_queues = len(self.rabbitmq.quorum_folders()) == len([*queues(), TRIAL])
        may_hold_messages = any(connection.is_open for connection in self._connections)
        self._connections = []
        if self.rabbitmq.is_disturbed or may_hold_messages or not has_usual_queues:
            self.clear()
        else:
            self.empty()
        self.rabbitmq.is_disturbed = False

    def _revive(self):
        for server in (self.epmd, self.rabbitmq, self.redis):
            if server.is_alive():
                server.sigcont()
            else:
                server.start()
        self.redis.wait_ready()
        self.rabbitmq.wait_ready()

    def empty(self, is_used=False):
        """As clear(), but the queues stay: making them again costs more than most tests. For programs that have ended, or,
        with is_used, for such that have nothing to do: they notice nothing, since the epoch stays."""
        store = self.store()
        flush = store.pipeline().flushall()
        if is_used:
            flush.set("epoch", store.get("epoch")).hset("run_id", mapping=store.hgetall("run_id"))
        flush.execute()
        try:
            empty_broker(self, is_used)
        except pika.exceptions.ChannelClosedByBroker:  # a queue is missing, such as all of them before the first test
            self._clear_broker()

    def _clear_broker(self):
        self.rabbitmq.deleted_folders = set(self.rabbitmq.quorum_folders())
        try:
            clear_broker(self)
        except pika.exceptions.AMQPError:
            self.renew_broker()

    def renew_broker(self):
        """Without what it had. A quorum queue that is deleted while its dead-letter worker starts, just after its
        declaration or a restart, takes the supervisor of those workers with it (3.10 lets it restart once in 5 s): from then
        on every declaration with at-least-once dead lettering ends in an internal error, until the node starts again."""
        self.rabbitmq.process.kill()
        shutil.rmtree(self.rabbitmq.program.env["RABBITMQ_MNESIA_BASE"])
        self.rabbitmq.start()
        self.rabbitmq.wait_ready()


def empty_broker(servers, is_used):
    """Takes all messages out of the queues; what a program had taken is back when nobody consumes any more."""
    with servers.amqp() as connection:
        channel = connection.channel()
        if not is_used:
            channel.queue_delete("millrace.sample")  # a kind that few tests have
        for queue in queues():
            if not is_used and not queue[-1].isdigit():  # a delay queue has no consumers
                eventually(lambda queue=queue: channel.queue_declare(queue, passive=True).method.consumer_count == 0,
                           what=f"nobody consumes from {queue}")
            channel.queue_purge(queue)


def clear_broker(servers):
    """Deletes every durable thing of ours. A vhost per test would be cleaner, but one takes 1-2 s.

    The declaration at the end fails if that has broken the broker (see renew_broker). Its queue stays until the next
    time: deleting it at once is one of the ways to break it, and nothing would notice."""
    connection = servers.amqp()
    channel = connection.channel()
    for queue in queues() + ["millrace.sample", TRIAL] + POOL_QUEUES + running_queues() + lanes():
        channel.queue_delete(queue)  # deleting what does not exist is no error
    for exchange in ["millrace.dead"] + DELAYS:
        channel.exchange_delete(exchange)
    channel.queue_declare(TRIAL, durable=True, arguments={
        "x-queue-type": "quorum", "x-overflow": "reject-publish",
        "x-dead-letter-exchange": "", "x-dead-letter-strategy": "at-least-once"})
    connection.close()


TRIAL = "trial"
DELAYS = [f"millrace.delay.{2 ** k}" for k in range(10)]
DUE_QUEUES = [f"millrace.due.{2 ** k}" for k in range(10)] + ["millrace.due"]
BUNDLES = ["millrace.hash.bundles", "millrace.matrix.bundles"]
POOL_QUEUES = ["millrace.run-large", "millrace.run-arm", "millrace.run-lagre"]  # if they stayed, each reset() would clear


def queues():
    """Those of the product; the delays first, since they lead to the others."""
    return DELAYS + DUE_QUEUES + ["millrace.dead"] + [f"millrace.{kind}" for kind in kinds()] + BUNDLES


def lanes():
    """The queues that there are only when several owners have had jobs."""
    return [f"{queue}.lane.{lane}" for queue in [f"millrace.{kind}" for kind in kinds()] + BUNDLES + POOL_QUEUES
            for lane in range(1, 32)]


def running_queues():
    """The queues that there are only when a job has run for long, for the lanes that tests reach."""
    return [f"{queue}.running.{lane}" for queue in [f"millrace.{kind}" for kind in kinds()] + POOL_QUEUES
            for lane in (2, 4, 8)]


def kinds():
    """Those of the product, in the order of their numbers."""
    with open(os.path.join(REPOSITORY, "kinds", "kinds.def"), encoding="utf-8") as file:
        names = [line[5:].split(",")[0] for line in file if line.startswith("KIND(")]
    return [name for name in names if name != "sample"]  # a kind of the tests


class Gateway(Running):
    def __init__(self, program, address, port):
        super().__init__(program)
        self.url = f"{'https' if program.env.get('MILLRACE_TLS_CERT_FILE') else 'http'}://{address}:{port}"

    def wait_ready(self, seconds=20.0):
        self._wait_until(self._answers, seconds)

    def _answers(self):
        ready = requests.get(self.url + "/readyz", timeout=2).json()
        return ready.get("accepts_by") == "broker" and "store-down" not in ready.get("warnings", ())

    def clients(self):
        """How many are connected."""
        port = int(self.url.rsplit(":", 1)[1])
        with open(f"/proc/{self.pid}/net/tcp", encoding="ascii") as file:
            lines = [line.split() for line in file.readlines()[1:]]
        return sum(line[1].endswith(f":{port:04X}") and line[3] == "01" for line in lines)

    def has_read_all(self):
        """Whether no connection of a client has bytes on their way."""
        port = f":{int(self.url.rsplit(':', 1)[1]):04X}"
        with open(f"/proc/{self.pid}/net/tcp", encoding="ascii") as file:
            lines = [line.split() for line in file.readlines()[1:]]
        return all(line[4] == "00000000:00000000" for line in lines
                   if line[3] == "01" and (line[1].endswith(port) or line[2].endswith(port)))


class Worker(Running):
    def __init__(self, program, ready_file):
        super().__init__(program)
        self._ready_file = ready_file

    def is_ready(self):
        """The broker confirmed its consumers."""
        return os.path.exists(self._ready_file)

    def wait_ready(self, seconds=20.0):
        self._wait_until(self.is_ready, seconds)

    def stop_without_grace(self, seconds=5.0):
        """A second SIGTERM makes it hand its jobs back. Signals that arrive together count once, so it is repeated."""
        end = time.monotonic() + seconds * patience()
        while self.is_alive() and time.monotonic() < end:
            self.sigcont()
            self.sigterm()
            self.process.wait(1)
        self.process.kill()

    def executors(self):
        """The pids of its executor children."""
        with open(f"/proc/{self.pid}/task/{self.pid}/children", encoding="ascii") as file:
            return [int(word) for word in file.read().split()]

    def executor_names(self):
        """The file name of each executor's program, by pid. It comes from cmdline, since only root can read exe."""
        names = {}
        for pid in self.executors():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended meanwhile
                if path := pathlib.Path(f"/proc/{pid}/cmdline").read_text(encoding="utf-8").partition("\0")[0]:
                    names[pid] = os.path.basename(path)
        return names

    def executor(self, name):
        """The pid of the only executor that runs this program."""
        pid, = [pid for pid, program in self.executor_names().items() if program == name]
        return pid


class Fleet:
    """Gateways and workers on servers; env: settings that all of them get."""

    def __init__(self, servers, folder, **env):
        self.servers = servers
        self.gateways, self.workers = [], []
        self.blob_dir = os.path.join(str(folder), "blobs")  # of all of them, unless env says otherwise
        self.build = BUILD  # where its programs are
        self._folder = str(folder)
        self._env = env
        self._started = 0

    # -- processes

    def start_gateway(self, wait=True, within=(), **env):
        """within: words before the program's name, for a place of its own to run in."""
        port = free_port()
        program = self._program("millrace-api", "gateway", {"MILLRACE_PORT": port, **env})
        program.argv[:0] = within
        gateway = Gateway(program, program.env.get("MILLRACE_LISTEN", "127.0.0.1"), port)
        self.gateways.append(gateway)
        if wait:
            gateway.wait_ready()
        return gateway

    def start_worker(self, *arguments, wait=True, within=(), **env):
        """within: as above."""
        ready = os.path.join(self._folder, f"ready-{self._started + 1}")
        program = self._program("millrace-worker", "worker",
                                {"MILLRACE_SLOTS": 1, "MILLRACE_READY_FILE": ready, **env}, arguments)
        program.argv[:0] = within
        worker = Worker(program, ready)
        self.workers.append(worker)
        if wait:
            worker.wait_ready()
        return worker

    def _program(self, binary, name, env, arguments=()):
        self._started += 1
        name = f"{name}-{self._started}"
        kept = {key: value for key, value in os.environ.items()
                if not key.startswith(("MILLRACE_", "OPENBLAS_", "OMP_"))}
        shared = {"MILLRACE_AMQP_URL": self.servers.amqp_url, "MILLRACE_REDIS_URL": self.servers.redis_url,
                  "MILLRACE_BLOB_DIR": self.blob_dir}
        if binary == "millrace-api":  # a record then has one time of expiry, unless a test asks for the longer one
            shared["MILLRACE_RETENTION_SECONDS"] = 86400
        settings = {key: str(value) for key, value in {**shared, **self._env, **env}.items()}
        return Program(name, [os.path.join(self.build, binary), *arguments], {**kept, **settings},
                       os.path.join(self._folder, f"{name}.log"))

    def stop(self):
        """Workers first, as ./run down does it."""
        everyone = self.workers + self.gateways
        for running in everyone:
            if running.is_alive():
                running.sigcont()
                running.sigterm()
        for worker in self.workers:
            worker.stop_without_grace()
        for gateway in self.gateways:
            gateway.stop(5)

    def events(self, *names, **fields):
        """Of all its programs, in the order of their times."""
        lines = [line for running in self.gateways + self.workers for line in running.events(*names, **fields)]
        return sorted(lines, key=lambda line: line["time"])

    def logs(self):
        for running in self.gateways + self.workers:
            yield running.program.name, running.process.status() or "running", running.log()

    def renew(self):
        """As new for the next test, though its programs stay. None of them may have anything to do."""
        self.servers.empty(is_used=True)
        for folder, _, names in os.walk(self.blob_dir):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(os.path.join(folder, name))
        return self

    # -- calls of a client, on the first gateway unless another is named

    def call(self, method, path, gateway=None, **more):
        more.setdefault("timeout", 70)
        more.setdefault("proxies", {"no_proxy": "127.0.0.1"})  # the search for proxies is 40 % of a call's CPU time
        return requests.request(method, (gateway or self.gateways[0]).url + path, **more)

    def submit(self, kind, data=b"", gateway=None, headers=None, **params):
        """POST /jobs/KIND?param=value; the id of the accepted job."""
        return self._accepted("POST", f"/jobs/{kind}?{urllib.parse.urlencode(params)}", gateway, data, headers)

    def submit_matrix(self, a, b, gateway=None, headers=None):
        """a, b: nested lists or numpy arrays."""
        body = json.dumps({"A": _nested(a), "B": _nested(b)})
        return self._accepted("POST", "/matrix_multiplication", gateway, body, headers)

    def submit_hash(self, data, iterations=1, gateway=None, headers=None):
        return self._accepted("PUT", f"/enqueue?iterations={iterations}", gateway, data, headers)

    def submit_alone(self, data, **more):
        """A hash with a message of its own: a deadline keeps it out of bundles."""
        return self.submit("hash", data, iterations=1, deadline=86400, **more)

    def _accepted(self, method, path, gateway, body, headers):
        answer = self.call(method, path, gateway, data=body, headers=headers)
        assert answer.status_code == 202, f"{method} {path}: {answer.status_code} {answer.text}"
        return answer.json()["id"]

    def job(self, job, gateway=None):
        """The record, or None for a 404."""
        answer = self.call("GET", f"/jobs/{job}", gateway)
        assert answer.status_code in (200, 404), answer.text
        return answer.json() if answer.status_code == 200 else None

    def wait_state(self, job, *states, deadline=30.0, gateway=None):
        """The record once its state is one of these."""
        def reached():
            record = self.job(job, gateway)
            assert record and record["state"] in states, record
            return record
        record = eventually(reached, deadline=deadline, what=f"{job} in {states}")
        if record["state"] == "in-progress":
            # Redis may answer this read before it answers the worker's claim. After one more read it has sent
            # both, so the test's next step cannot keep the worker from starting the job.
            self.job(job, gateway)
        return record

    def wait_end(self, job, deadline=30.0, gateway=None):
        """The record once it is terminal, by long poll."""
        end = time.monotonic() + deadline * patience()
        while True:
            left = max(0.0, end - time.monotonic())
            record = self.call("GET", f"/jobs/{job}?wait={min(10, int(left) + 1)}", gateway).json()
            if record.get("state") in TERMINAL:
                return record
            assert left > 0, f"not terminal within {deadline} s: {record}"

    def await_bundles(self):
        """Until the gateway knows of a worker that takes them. Returns how many jobs that took."""
        jobs = []

        def is_bundling():
            jobs.append(self.submit_hash(b"first", iterations=1000))  # a tiny one is bundled without a worker, too
            self.wait_state(jobs[-1], "completed")
            return any("bundle" in line for line in self.events("job-completed", job_id=jobs[-1]))
        eventually(is_bundling, what="bundles")
        return len(jobs)

    def result(self, job, gateway=None, **more):
        answer = self.call("GET", f"/jobs/{job}/result", gateway, **more)
        assert answer.status_code == 200, f"result of {job}: {answer.status_code} {answer.text}"
        return answer

    def pull(self, top=1000, gateway=None):
        """Just after a restart of Redis it takes some seconds."""
        answer = eventually(lambda: (a := self.call("POST", f"/pullCompleted?top={top}", gateway)).status_code != 503 and [a])[0]
        assert answer.status_code == 200, answer.text
        return answer.json()

    def stats(self, gateway=None):
        return self.call("GET", "/stats", gateway).json()

    def assert_adds_up(self, gateway=None):
        """accepted = the sum of all states, at any time. The counters; for use on a live fleet."""
        jobs = self.stats(gateway)["jobs"]
        ends = sum(count for name, count in jobs.items() if name != "accepted")
        assert jobs["accepted"] == ends, jobs
        return jobs


def _nested(matrix):
    return matrix.tolist() if hasattr(matrix, "tolist") else matrix
