# SPDX-License-Identifier: Apache-2.0
"""The fleet of a run: two gateways, three workers, their servers, and a link for each connection between them.

    client - link - gateway - link - broker, store     worker - link - broker, store

A fault takes a program, a link or a server for itself (.busy) and gives it back
as it was. `lost` is what faults have destroyed, by which a job may be excused.
"""

import contextlib
import hashlib
import json
import math
import os
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import requests

import links
from brokers import Brokers
from client import OWNERS
from harness import BUILD, Fleet, eventually, patience
from plan import STRIKES
from stores import Stores

BLOB_BYTES = 96 << 20  # of the disk for blobs
COMMANDS = {"upper": {"argv": ["/usr/bin/tr", "a-z", "A-Z"]}, "fail": {"argv": ["/bin/false"]}}
SETTINGS = {
    "MILLRACE_LEASE_SECONDS": 5, "MILLRACE_HEARTBEAT_SECONDS": 3, "MILLRACE_CONFIRM_DEADLINE_MS": 1000,
    "MILLRACE_LOSSES_MAX": 100, "MILLRACE_ATTEMPTS_MAX": 12, "MILLRACE_BACKOFF_BASE_SECONDS": 1,
    "MILLRACE_BACKOFF_CAP_SECONDS": 2, "MILLRACE_RETENTION_SECONDS": 900, "MILLRACE_BLOB_TTL_SECONDS": 60,
    "MILLRACE_TIMEOUT_SECONDS": 60}
GRACES = (0, 5, 30)  # seconds, of the workers
SAME_SECONDS = 7  # programs know what they did in the last 5


class Member:
    """A program with connections of its own."""

    def __init__(self, running, ways, point):
        self.running, self.links, self.point = running, ways, point
        self.usual = running.program
        self.busy = threading.Lock()
        self.deaths = []  # time.time()

    def kill(self):
        self.deaths.append(time.time())
        self.running.kill9()

    def start(self, program=None):
        """Starts it, as usual or as another program, and returns when it serves."""
        self.running.program = program or self.usual
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.point)
        self.running.start()
        with contextlib.suppress(AssertionError):  # a server may be away for longer, or it is killed again
            self.running.wait_ready(5)


@dataclass
class Loss:
    """What a fault has destroyed: the only things for which a job may be excused."""

    fault: str
    began: float  # time.time()
    at: float = math.inf  # by then it had happened
    jobs: set = field(default_factory=set)
    dead: set = field(default_factory=set)  # gateway, worker: some died in the same seconds, and what they knew, too
    kind: str = ""
    blob: str = ""
    replay_seconds: float = 0.0  # how long programs may take to replay what was lost


class Stage:
    def __init__(self, folder, brokers=1):
        self.folder = folder
        # Threads that last: the kernel ends a program when the thread that started it ends (fleet/process.py).
        self.hands = ThreadPoolExecutor(STRIKES)
        self.wires = links.Links()
        self.store = Stores(folder, self.wires)
        self.broker = Brokers(folder, brokers)
        self.busy = {"store": threading.Lock(), "broker": threading.Lock(), "disk": threading.Lock()}
        self.lost = []
        self._read = {}  # log -> how far
        self.scratch = os.path.join(folder, "scratch")  # of commands
        os.makedirs(self.scratch)
        self.amqp_url = self.redis_url = ""  # each program has its own
        self.has_disk = self._mount()
        with open(os.path.join(folder, "commands.json"), "w", encoding="utf-8") as file:
            json.dump(COMMANDS, file)
        self.fleet = Fleet(self, folder, MILLRACE_COMMANDS_FILE=file.name, TMPDIR=self.scratch, **SETTINGS,
                           **executors())
        self.fleet.build = os.path.join(BUILD, "chaos")
        keys = os.path.join(folder, "keys")
        with open(keys, "w", encoding="utf-8") as file:
            file.writelines(f"{owner}:{hashlib.sha256(owner.encode()).hexdigest()}{rights}\n"
                            for owner, rights in zip(OWNERS, ("", ":admin:weight=2", ":admin:slots=3")))
        self.gateways = [self._member("gateway", number, MILLRACE_API_KEY_FILE=keys) for number in range(2)]
        self.workers = [self._member("worker", number, MILLRACE_GRACE_SECONDS=grace, MILLRACE_SLOTS=2,
                                     MILLRACE_PASS_JOBS=8)
                        for number, grace in enumerate(GRACES)]
        for member in self.members:
            member.running.wait_ready(60)
        self.doors = [self.wires.open(int(member.running.url.rsplit(":", 1)[1])) for member in self.gateways]
        for member, door in zip(self.gateways, self.doors):
            member.links["client"] = door

    @property
    def members(self):
        return self.gateways + self.workers

    def _member(self, role, number, **env):
        ways = {"broker": self.wires.open(self.broker.port), "store": self.wires.open(self.store.port)}
        self.broker.links.append(ways["broker"])
        self.store.links.append(ways["store"])
        point = os.path.join(self.folder, f"{role}-{number}.point")
        start = self.fleet.start_gateway if role == "gateway" else self.fleet.start_worker
        running = start(wait=False, MILLRACE_AMQP_URL=f"amqp://guest:guest@127.0.0.1:{ways['broker'].port}/%2F",
                        MILLRACE_REDIS_URL=f"redis://127.0.0.1:{ways['store'].port}/0", FAULT_POINT_FILE=point, **env)
        return Member(running, ways, point)

    def _mount(self):
        """A small disk for the blobs, where that is allowed."""
        self.blobs = os.path.join(self.folder, "blobs")
        os.makedirs(self.blobs)
        return subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={BLOB_BYTES}", "tmpfs", self.blobs],
                              capture_output=True, check=False).returncode == 0

    def allows(self, fault):
        return fault.brokers <= len(self.broker.nodes) and (self.has_disk or not fault.needs_disk)

    @property
    def running(self):
        """Every program that it has started."""
        return [member.running for member in self.members] + self.store.servers + self.broker.nodes + [self.broker.epmd]

    @property
    def urls(self):
        return [f"http://127.0.0.1:{door.port}" for door in self.doors]

    def worker_lines(self):
        """What the workers have logged since the last call."""
        text = ""
        for member in self.workers:
            with open(member.usual.log, encoding="utf-8", errors="replace") as file:
                file.seek(self._read.get(member.usual.log, 0))
                text += file.read()
                self._read[member.usual.log] = file.tell()
        return text

    def mourn(self):
        """Says of each loss of this burst who died in the same seconds."""
        for role, members in (("gateway", self.gateways), ("worker", self.workers)):
            times = [at for member in members for at in member.deaths]
            for loss in self.lost:
                if any(loss.began - SAME_SECONDS < at < loss.at + loss.replay_seconds for at in times):
                    loss.dead.add(role)

    @contextlib.contextmanager
    def losing(self, fault, **what):
        """Encloses the step that destroys something. The loss is listed first, since a client may notice it at once."""
        loss = Loss(fault, time.time(), **what)
        self.lost.append(loss)
        yield loss
        loss.at, loss.replay_seconds = time.time(), SAME_SECONDS * patience()

    def has_forgotten(self):
        """Whether Redis has lost anything in this burst."""
        return self.has_lost("store-emptied") or self.has_lost("store-failed-over")

    def has_lost(self, fault):
        """Whether such a fault has destroyed anything in this burst."""
        return any(loss.fault.startswith(fault) for loss in self.lost)

    def counts(self):
        """The store's counters, such as accepted:hash."""
        return {name: int(value) for name, value in self.store.client().hgetall("count").items()}

    def heal(self):
        """Every program runs and serves."""
        for member in self.members:
            if not member.running.is_alive():
                member.start()
            member.running.sigcont()
        for url in self.urls:
            eventually(lambda url=url: requests.get(f"{url}/readyz", timeout=5).ok, deadline=60, what=f"{url} serves")
        for worker in self.workers:
            worker.running.wait_ready(60)

    def close(self):
        self.fleet.stop()
        self.wires.close()
        self.broker.close()
        self.store.close()
        if self.has_disk:
            subprocess.run(["umount", "--lazy", self.blobs], check=False)


def executors():
    """Where those of this build are: the programs with fault points lie elsewhere."""
    return {f"MILLRACE_EXEC{suffix.replace('-', '_').upper()}": os.path.join(BUILD, f"millrace-exec{suffix}")
            for suffix in ("", "-image", "-command")}
