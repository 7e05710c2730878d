# SPDX-License-Identifier: Apache-2.0
"""Three Redis nodes under the script redis-node, each on its own loopback address."""
import contextlib
import os
import shutil
import signal
import subprocess

import redis

from harness import eventually, free_port
from helm import CHART
from store_scripts import load_library, run_script

SCRIPT = CHART / "files" / "redis" / "redis-node"
ADDRESSES = ("127.0.0.2", "127.0.0.3", "127.0.0.4")
PASSWORD = 'a "pass\\word" $x'


def until(condition):
    """Like eventually, but also waits while Redis refuses."""
    def attempt():
        try:
            return condition()
        except redis.RedisError as error:
            raise AssertionError(error) from error

    return eventually(attempt, 60, every=0.1, what=condition)


class Node:
    def __init__(self, folder, address, port, sentinel_port):
        self.folder, self.address, self.port, self.sentinel_port = folder, address, port, sentinel_port
        self.process = None
        self.env = {"PATH": os.environ["PATH"], "REDIS_NODES": " ".join(ADDRESSES), "REDIS_NODE": address,
                    "REDISCLI_AUTH": PASSWORD, "REDIS_RUN_DIR": str(folder / "run"), "REDIS_PORT": str(port),
                    "SENTINEL_PORT": str(sentinel_port)}
        self.client = self.connect(client_name="test")
        self.sentinel = redis.Redis(address, sentinel_port, password=PASSWORD, socket_timeout=5, decode_responses=True)

    def connect(self, **options):
        return redis.Redis(self.address, self.port, password=PASSWORD, socket_timeout=5, **options)

    def start(self, is_single=False):
        shutil.rmtree(self.folder / "run", ignore_errors=True)
        for name in ("run", "data"):
            (self.folder / name).mkdir(parents=True, exist_ok=True)
        program = ["redis-server", "--port", str(self.port)] if is_single else [SCRIPT, "run"]
        with open(self.folder / "log", "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [*program, "--bind", self.address, "--dir", self.folder / "data", "--appendonly", "yes", "--save", "",
                 "--requirepass", PASSWORD], env=self.env, stdout=log, stderr=log, start_new_session=True)

    def signal_all(self, number):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def kill(self):
        if self.process:
            self.signal_all(signal.SIGKILL)
            self.process.wait()
            self.process = None

    def stop(self):
        self.process.terminate()
        assert self.process.wait(120) == 0
        self.process = None

    def erase(self):
        shutil.rmtree(self.folder / "data")

    def command(self, verb):
        return subprocess.run([SCRIPT, verb], env=self.env, capture_output=True, text=True, check=False, timeout=120)

    def is_ready(self):
        return not self.command("ready").returncode

    def await_log(self, text):
        until(lambda: text in (self.folder / "log").read_text())

    def guard(self):
        settings = self.client.config_get("min-replicas-*")
        return int(settings["min-replicas-to-write"]), int(settings["min-replicas-max-lag"])


class Nodes(list):
    def __init__(self, folder):
        ports = free_port(), free_port()
        super().__init__(Node(folder / address, address, *ports) for address in ADDRESSES)
        self.written = set()

    def start(self):
        """Starts the nodes that do not run."""
        for node in self:
            if not node.process:
                node.start()

    def kill(self):
        for node in self:
            node.kill()

    def write(self, among=None):
        """Writes a new value as the programs do, to the first node that accepts it. Returns that node."""
        def attempt():
            for node in among or self:
                with contextlib.suppress(redis.RedisError):
                    load_library(node.client)
                    run_script(node.client, "boot", node.client.info("server")["run_id"], "")
                    node.client.sadd("values", value)
                    return node
            return None

        value = b"%d" % len(self.written)
        primary = until(attempt)
        self.written.add(value)
        return primary

    def assert_complete(self):
        """Waits until each running node has all values and the guard, and can take over. Returns the primary."""
        def check():
            for node in running:
                assert node.client.smembers("values") == self.written, node.address
                assert not node.client.info("persistence")["aof_buffer_length"], "a kill would lose the last write"
                assert node.guard() == (1, 2)
                assert node.client.config_get("replica-priority") == {"replica-priority": "100"}
            return primary.client.info("replication")["connected_slaves"] == len(running) - 1

        running = [node for node in self if node.process]
        primary = self.write()
        until(check)
        return primary
