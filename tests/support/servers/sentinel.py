# SPDX-License-Identifier: Apache-2.0
"""Three Redis nodes with their Sentinels, under the script that the chart and the playbook use. Needs root.

Each node has its own network namespace. The fleet runs in a fourth, where one name resolves to all three.
"""

import contextlib
import os
import shutil
import signal
from pathlib import Path

import redis

from harness import REPOSITORY, Program, Running, eventually
from fleet.process import children_of
from fleet.servers import clean_environment
from network import Network, inside

SCRIPT = os.path.join(REPOSITORY, "deploy", "helm", "millrace", "files", "redis", "redis-node")
CONTAINER = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]  # Redis and Sentinel die with the script
NAME, PORT, SENTINEL_PORT = "redis.test", 6380, 26380
PASSWORD = "for-tests"
SERVICE = "millrace"  # the Sentinels' name for the primary
WAIT_SECONDS = 60


def until(condition, what):
    """As eventually, but also waits while a node refuses or does not answer."""
    def attempt():
        try:
            return condition()
        except redis.RedisError as error:
            raise AssertionError(error) from error
    return eventually(attempt, WAIT_SECONDS, every=0.1, what=what)


class Node(Running):
    """The script with its Redis and its Sentinel."""

    def __init__(self, machine, addresses):
        self.machine, self.address = machine, machine.address
        self._data, self._ready = Path(machine.folder, "data"), Path(machine.folder, "ready")
        self._data.mkdir()
        env = {**clean_environment(), "REDIS_NODES": " ".join(addresses), "REDIS_NODE": self.address,
               "REDISCLI_AUTH": PASSWORD, "REDIS_RUN_DIR": machine.folder, "REDIS_PORT": str(PORT),
               "SENTINEL_PORT": str(SENTINEL_PORT)}
        argv = [*machine.within, *CONTAINER, SCRIPT, "run", "--bind", self.address, "--dir", str(self._data),
                "--appendonly", "yes", "--save", "", "--requirepass", PASSWORD]
        super().__init__(Program(machine.name, argv, env, os.path.join(machine.folder, "redis.log")))

    def client(self, port=PORT):
        return redis.Redis(self.address, port, password=PASSWORD, socket_timeout=10, decode_responses=True)

    def replication(self):
        return self.client().info("replication")

    def monitored(self):
        """The address of the primary, according to this node's Sentinel."""
        return self.client(SENTINEL_PORT).sentinel_get_master_addr_by_name(SERVICE)[0]

    def is_ready(self):
        """What a StatefulSet waits for before it restarts the next node."""
        return self._ready.exists()

    def start(self):
        self._ready.unlink(missing_ok=True)
        super().start()

    def shut_down(self):
        """SIGTERM for the script alone, as Kubernetes and systemd send it."""
        script, = children_of(self.pid)
        os.kill(script, signal.SIGTERM)
        assert self.wait(WAIT_SECONDS) == 0, self.log()[-3000:]

    def erase(self):
        shutil.rmtree(self._data)
        self._data.mkdir()

    @contextlib.contextmanager
    def frozen(self):
        os.killpg(self.pid, signal.SIGSTOP)
        yield
        os.killpg(self.pid, signal.SIGCONT)


class Nodes(list):
    """A program that is started with the words `within` reaches them at `url`."""

    def __init__(self, network):
        self.network, self.within = network, network.head.within
        self.url = url_of(PORT)
        addresses = [machine.address for machine in network.machines[1:]]
        self._hosts = Path(network.head.folder, "hosts")
        self.resolve_to(addresses)
        network.head.run("mount", "--bind", str(self._hosts), "/etc/hosts")
        super().__init__(Node(machine, addresses) for machine in network.machines[1:])

    def resolve_to(self, addresses):
        self._hosts.write_text("127.0.0.1 localhost\n" + "".join(f"{address} {NAME}\n" for address in addresses))

    def others(self, node):
        return [other for other in self if other is not node]

    def wait_healthy(self):
        """Returns the primary, once all nodes and Sentinels agree on it and both replicas can take over."""
        def agreed():
            address = self[0].monitored()
            primary, = (node for node in self if node.address == address)
            assert all(node.is_ready() and node.monitored() == address for node in self)
            state = primary.replication()
            is_guard_off = primary.client().config_get("min-replicas-max-lag") == {"min-replicas-max-lag": "0"}
            replicas = "connected_slaves" if is_guard_off else "min_slaves_good_slaves"
            assert state["role"] == "master" and state[replicas] == 2, state
            return primary
        return until(agreed, "a primary with two replicas")

    def wait_replaced(self, old):
        until(lambda: any(node.replication()["role"] == "master" and node.monitored() == node.address
                          for node in self.others(old)), "a new primary")

    def fail_over(self):
        """SENTINEL FAILOVER. The old primary keeps its clients, and accepts writes while it still has a replica."""
        old = self.wait_healthy()
        until(lambda: old.client(SENTINEL_PORT).sentinel_failover(SERVICE), "a replica that Sentinel would promote")
        self.wait_replaced(old)

    def restart_in_turn(self):
        """From the last to the first, as a StatefulSet does."""
        self.wait_healthy()
        for node in reversed(self):
            node.shut_down()
            node.start()
            until(node.is_ready, f"{node.program.name} ready")

    def cut_off(self, node):
        """A context in which the node and the other two cannot reach each other. The fleet reaches all three."""
        return self.network.separated(node.machine, [other.machine for other in self.others(node)])

    def silenced(self, node):
        """A context in which nobody reaches the node."""
        return self.network.separated(node.machine, set(self.network.machines) - {node.machine})


def url_of(port):
    return f"redis://:{PASSWORD}@{NAME}:{port}/0"


@contextlib.contextmanager
def three_nodes(folder):
    """Yields healthy Nodes. Meanwhile this thread, and whatever it starts, is on the fleet's network."""
    network = Network(["fleet", "redis-0", "redis-1", "redis-2"], folder)
    with contextlib.closing(network), inside(network.head):
        nodes = Nodes(network)
        try:
            nodes.wait_healthy()
            yield nodes
        finally:
            for node in nodes:
                node.kill9()
