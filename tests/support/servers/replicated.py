# SPDX-License-Identifier: Apache-2.0
"""A Redis primary with min-replicas-to-write, and replicas that follow it through a proxy. Needs no root."""

import contextlib

import redis

from harness import Program, Server, free_port
from proxy import Proxy
from sentinel import until


class Node(Server):
    """It has no files, so it returns empty. Its allowed lag is long, so that a slow machine refuses no write."""

    def __init__(self, servers, folder, env=None):
        folder.mkdir()
        self.port = free_port()
        self.url = f"redis://127.0.0.1:{self.port}/0"
        self.client = redis.Redis("127.0.0.1", self.port, decode_responses=True)
        argv = [servers.redis.program.argv[0], "--port", str(self.port), "--bind", "127.0.0.1", "--dir", str(folder),
                "--save", "", "--repl-diskless-sync-delay", "0", "--repl-diskless-load", "swapdb",
                "--min-replicas-max-lag", "600", "--user", "fleet", "on", "nopass", "~*", "&*", "+@all", "-config"]
        super().__init__(Program(folder.name, argv, env or {}, f"{folder}/log"), self._answers)
        self.wait_ready()

    def _answers(self):
        with contextlib.suppress(redis.ConnectionError):
            return self.client.ping()


class Replicated:
    """Programs connect to `url`, which follows the primary. `stream` is the proxy that carries the replication.

    Their user `fleet` may not read the settings, or gateways would refuse the long lag and the lack of files."""

    def __init__(self, servers, folder, count):
        self.nodes = [Node(servers, folder / f"redis-{number}") for number in range(count)]
        self.primary = self.nodes[0]
        self.stream, self.entrance = Proxy(self.primary.port), Proxy(self.primary.port)
        self.url = self.entrance.url(self.primary.url).replace("//", "//fleet:any@")
        self._promote(self.primary)

    @property
    def replicas(self):
        return [node for node in self.nodes if node is not self.primary]

    def _promote(self, node):
        self.primary = node
        node.client.config_set("min-replicas-to-write", 1)
        node.client.replicaof("NO", "ONE")
        self.stream.target = self.entrance.target = node.port
        for replica in self.replicas:
            if not replica.is_alive():
                replica.restart()
            replica.client.replicaof("127.0.0.1", self.stream.port)
        until(lambda: node.client.incr("heard") and node.client.wait(len(self.replicas), 1000) == len(self.replicas),
              "replicas that follow")

    def fail_over(self):
        """Replaces a dead primary with the replica that has the most data, as Sentinel does."""
        until(lambda: all(node.client.info()["master_link_status"] == "down" for node in self.replicas), "no stream")
        self._promote(max(self.replicas, key=lambda node: node.client.info()["slave_repl_offset"]))

    def hold_up(self):
        """The replicas get nothing until `stream.frozen` is reset."""
        self.stream.frozen = True
        until(lambda: self.primary.client.incr("heard") and not self.primary.client.wait(1, 100), "no confirmation")

    def close(self):
        for node in self.nodes:
            node.kill9()
        self.stream.close()
        self.entrance.close()
