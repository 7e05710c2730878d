# SPDX-License-Identifier: Apache-2.0
"""The fleet of a run: two gateways, two pools of two workers, their servers, and a link for each connection.

    client - link - gateway - link - broker, store     worker - link - broker, store

Two more workers, the joiners, run only during a fault (joining_faults.py). They reach the blobs through a gateway, and
under root each has its own host name.

With --buckets each program has its own directory for blobs, and each worker a link to one of the gateways. Each gateway
has a link to the S3 server, which the URLs that it signs for workers also lead through.

A fault locks a program, a link or a server (`busy`) and restores it afterwards. `lost` lists the data that faults have
destroyed, which may excuse a job's outcome.
"""

import contextlib
import hashlib
import json
import os
import re
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests

import links
from brokers import Brokers
from bucket_server import Buckets
from client import SENDERS
from harness import BUILD, Fleet, eventually
from losses import Failover, Loss
from plan import FAULTS_PER_BURST
from power import CAN_CUT
from s3 import Garage
from sentinel import three_nodes
from stores import PairedStores, SentinelStores

COMMANDS = {"upper": {"argv": ["/usr/bin/tr", "a-z", "A-Z"]}, "fail": {"argv": ["/bin/false"]}}
DEFAULT_POOL_MIB, LARGE_POOL_MIB = 8 << 10, 64 << 10  # of a worker
POOLS = f"default:2x{DEFAULT_POOL_MIB // 2}M,large:2x{LARGE_POOL_MIB // 2}M"
SETTINGS = {
    "MILLRACE_LEASE_SECONDS": 5, "MILLRACE_HEARTBEAT_SECONDS": 3, "MILLRACE_CONFIRM_DEADLINE_MS": 1000,
    "MILLRACE_LOSSES_MAX": 100, "MILLRACE_ATTEMPTS_MAX": 12, "MILLRACE_BACKOFF_BASE_SECONDS": 1,
    "MILLRACE_BACKOFF_CAP_SECONDS": 2, "MILLRACE_RETENTION_SECONDS": 900, "MILLRACE_BLOB_TTL_SECONDS": 60,
    "MILLRACE_TIMEOUT_SECONDS": 60}
WORKER_KEY = "worker"
WORKERS = (("default", 0), ("default", 30), ("large", 0), ("large", 5))  # pool, and grace period in seconds
WITH_HOST_NAME = ("unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"')
WARNING = re.compile(r'"time":"([^"]+)","level":"(?:warn|error)".*?"event":(.*)}')
LAST_WARNINGS = 4
WARNING_CHARACTERS = 200


class Member:
    """A gateway or worker with its links."""

    def __init__(self, name, running, own, point, on_death):
        self.name, self.running, self.links, self.point = name, running, own, point
        self.usual = running.program
        self.busy = threading.Lock()
        self.deaths = []  # time.time()
        self._on_death = on_death

    @property
    def port(self):
        """Of a gateway."""
        return int(self.usual.env["MILLRACE_PORT"])

    def kill(self):
        self.deaths.append(time.time())
        self.running.kill9()
        self._on_death()

    def start(self, program=None, seconds=5):
        """Starts the usual program, or the given one, and waits briefly until it is ready."""
        self.running.program = program or self.usual
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.point)
        self.running.start()
        with contextlib.suppress(AssertionError):  # a server may still be down, or the program killed again
            self.running.wait_ready(seconds)


class Testbed:
    def __init__(self, folder, machine, brokers=1, has_buckets=False, has_sentinel=False):
        self.folder, self.machine, data = folder, machine, machine.data
        # Long-lived threads, because the kernel ends a program when the thread that started it exits
        # (fleet/process.py).
        self.fault_threads = ThreadPoolExecutor(FAULTS_PER_BURST)
        self._closing = contextlib.ExitStack()
        nodes = self._closing.enter_context(three_nodes(folder)) if has_sentinel else None
        self.proxies = links.Links()
        if nodes:
            self.store = SentinelStores(nodes, self.proxies)
        else:
            self.store = self._closing.enter_context(contextlib.closing(PairedStores(folder, data, self.proxies)))
        self.broker = Brokers(folder, data, brokers)
        self.buckets = Buckets(Garage()) if has_buckets else None
        self.busy = {name: threading.Lock() for name in ("store", "broker", "alarm", "disk", "folder", "s3", "power")}
        self.forget_losses()
        self._read = {}  # log path -> offset read so far
        self.scratch = os.path.join(data, "scratch")  # the commands' TMPDIR
        os.makedirs(self.scratch)
        self.amqp_url = self.redis_url = ""  # each program has its own
        self.fleet = Fleet(self, folder, MILLRACE_COMMANDS_FILE=self.write("commands.json", COMMANDS),
                           MILLRACE_ENVIRONMENTS_FILE=self.write("environments.json", environments()),
                           TMPDIR=self.scratch, **SETTINGS, **executors())
        self.fleet.build, self.fleet.blob_dir = os.path.join(BUILD, "chaos"), self.machine.shared
        self._start_programs()
        machine.sync()  # as `up` does before it prints `ready`

    def _start_programs(self):
        keys = os.path.join(self.folder, "keys")
        with open(keys, "w", encoding="utf-8") as file:
            file.writelines(f"{sender}:{hashlib.sha256(sender.encode()).hexdigest()}{rights}\n"
                            for sender, rights in zip((*SENDERS, WORKER_KEY),
                                                      ("", ":admin:weight=2", ":admin:slots=3", ":worker")))
        self.gateways = [self._member("gateway", number, MILLRACE_API_KEY_FILE=keys, MILLRACE_POOLS=POOLS)
                         for number in range(2)]
        large = {"MILLRACE_POOL": "large", "MILLRACE_MEMORY_TOTAL": LARGE_POOL_MIB << 20,
                 "MILLRACE_ENVIRONMENTS_FILE": self.write("environments-large.json", environments("large"))}
        self.workers = [self._member("worker", number, MILLRACE_GRACE_SECONDS=grace, MILLRACE_SLOTS=2,
                                     MILLRACE_PASS_JOBS=8, **(large if pool == "large" else {}))
                        for number, (pool, grace) in enumerate(WORKERS)]
        self.joiners = [self._member("joiner", number) for number in range(2)]
        for member in self.members + self.joiners:
            member.running.wait_ready(60)
        for member in self.joiners:
            member.running.stop()
        self.client_links = [self.proxies.open(member.port) for member in self.gateways]
        for member, link in zip(self.gateways, self.client_links):
            member.links["client"] = link

    @property
    def members(self):
        return self.gateways + self.workers

    def _member(self, role, number, **env):
        store_link, redis_url = self.store.open_link()
        own = {"broker": self.proxies.open(self.broker.port), "store": store_link}
        self.broker.links.append(own["broker"])
        name, within = f"{role}-{number}", self.store.within
        if self.buckets or role == "joiner":
            env |= self._blob_settings(role, number, own)
        if role == "joiner" and CAN_CUT:
            within = (*within, *WITH_HOST_NAME, name)
        else:
            within = (*within, *self.machine.booted)
        point = os.path.join(self.folder, f"{name}.point")
        start = self.fleet.start_gateway if role == "gateway" else self.fleet.start_worker
        running = start(wait=False, MILLRACE_AMQP_URL=f"amqp://guest:guest@127.0.0.1:{own['broker'].port}/%2F",
                        MILLRACE_REDIS_URL=redis_url, FAULT_POINT_FILE=point, within=within, **env)

        def on_death():
            for failover in self._failovers:
                failover.record_death("gateway" if role == "gateway" else "worker", running.program.log)
        return Member(name, running, own, point, on_death)

    def _blob_settings(self, role, number, own):
        """For a program without the shared directory. Also adds its link to the S3 server or a gateway to `own`."""
        parent = self.machine.blobs if role == "joiner" else self.machine.shared
        cache = {"MILLRACE_BLOB_DIR": os.path.join(parent, f"{role}-{number}")}
        if role == "gateway":
            own["s3"] = self.proxies.open(self.buckets.server.relay.port)
            endpoint = f"http://127.0.0.1:{own['s3'].port}"
            entries = self.write(f"buckets-{number}.json", self.buckets.entries(endpoint))
            return {**cache, **self.buckets.gateway_settings(endpoint), "MILLRACE_BUCKETS_FILE": entries}
        own["gateway"] = self.proxies.open(self.gateways[number % len(self.gateways)].port)
        key = Path(self.folder, f"{role}-{number}.key")
        key.write_text(WORKER_KEY, encoding="ascii")
        return {**cache, "MILLRACE_BLOB_URL": f"http://127.0.0.1:{own['gateway'].port}", "MILLRACE_BLOB_KEY_FILE": key}

    def write(self, name, document):
        """Returns the path of the new JSON file."""
        with open(os.path.join(self.folder, name), "w", encoding="utf-8") as file:
            json.dump(document, file)
        return file.name

    @property
    def running(self):
        """Every program that the testbed has started."""
        return [member.running for member in self.members] + self.store.servers + self.broker.nodes + [self.broker.epmd]

    @property
    def urls(self):
        return [f"http://127.0.0.1:{link.port}" for link in self.client_links]

    def worker_lines(self):
        """What the workers have logged since the last call."""
        text = ""
        for member in self.workers + self.joiners:
            with open(member.usual.log, encoding="utf-8", errors="replace") as file:
                file.seek(self._read.get(member.usual.log, 0))
                text += file.read()
                self._read[member.usual.log] = file.tell()
        return text

    def describe(self):
        """Returns lines with the broker's queues and each program's last warnings, for a CI that keeps no logs."""
        lines = self.broker.describe_queues()
        for member in self.members:
            log = Path(member.usual.log)
            warnings = WARNING.findall(log.read_text(encoding="utf-8", errors="replace"))
            lines += [f"{log.stem} {at} {event[:WARNING_CHARACTERS]}" for at, event in warnings[-LAST_WARNINGS:]]
        return lines

    @property
    def lost(self):
        """The losses of this burst. A failover counts only if a program has died with its writes."""
        return self._losses + [failover for failover in self._failovers if failover.dead]

    def forget_losses(self):
        self._losses, self._failovers, self.has_failed_over = [], [], False

    @contextlib.contextmanager
    def losing(self, fault, **what):
        """Encloses the step that destroys something. The loss is listed first, since a client may notice it at once."""
        loss = Loss(fault, time.time(), **what)
        self._losses.append(loss)
        yield loss
        loss.at = time.time()

    @contextlib.contextmanager
    def failing_over(self):
        """Encloses a fault after which the Sentinels may replace the primary. Yields that node."""
        self.has_failed_over = True
        yield self.store.nodes.wait_healthy()
        self.store.nodes.wait_healthy()

    @contextlib.contextmanager
    def losing_unless_replayed(self, old):
        """Encloses a failover from this node to a replica that may lack confirmed writes."""
        logs = [member.usual.log for member in self.members + self.joiners]
        failover = Failover(self.store.routes[old.address], logs)
        self._failovers.append(failover)
        self.store.wait_replicated(old)
        yield
        failover.at = time.time()

    def store_lost_data(self):
        """The fault by which Redis has lost data in this burst, or an empty string."""
        return next((loss.fault for loss in self.lost if loss.fault in ("store-emptied", "redis-planned-failover")), "")

    def lost_only_copy(self):
        """The same for Redis or the blob store."""
        return self.store_lost_data() or next((loss.fault for loss in self.lost if loss.blob), "")

    def counts(self):
        """The store's counters, such as accepted:hash."""
        return {name: int(value) for name, value in self.store.client().hgetall("count").items()}

    def restore(self):
        """Restarts or resumes every program, and waits until all are ready."""
        for member in self.members:
            if not member.running.is_alive():
                member.start()
            member.running.sigcont()
        for url in self.urls:
            eventually(lambda url=url: has_store(url), deadline=60, what=f"{url} serves")
        for worker in self.workers:
            worker.running.wait_ready(60)

    def close(self):
        self.fleet.stop()
        self.proxies.close()
        self.broker.close()
        self._closing.close()
        if self.buckets:
            self.buckets.server.close()


def environments(pool="default", **changes):
    """The variable POOL tells a job where it runs."""
    return {"python3": {"interpreter": sys.executable, "modules": ["numpy", "cloudpickle"],
                        "environment": {"POOL": pool}, **changes}}


def has_store(url):
    """A gateway that holds requests is ready too, but warns."""
    answer = requests.get(f"{url}/readyz", timeout=5)
    return answer.ok and "store-down" not in answer.json().get("warnings", ())


def executors():
    """The settings that locate the executors, which are not in the folder of the programs with fault points."""
    return {f"MILLRACE_EXEC{suffix.replace('-', '_').upper()}": os.path.join(BUILD, f"millrace-exec{suffix}")
            for suffix in ("", "-image", "-command")}
