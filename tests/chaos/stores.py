# SPDX-License-Identifier: Apache-2.0
"""The Redis servers of a run: a primary and a replica, or with --sentinel three nodes."""

import contextlib
import os
import time

import redis

import sentinel
from fleet.folder import Folder
from fleet.servers import Redis
from harness import Server, eventually, kinds

QUEUES = (*kinds(), "run-large")
BATCH_SECONDS = 10
GUARD = ("--min-replicas-to-write", "1", "--min-replicas-max-lag", "2")
RUNNING = 1e13  # in a kind's index, jobs that have started have at least this score

# Atomically empties Redis. Returns the ids of ended jobs and of jobs whose only message was in the outbox.
EMPTY = """
local gone = {}
for _, id in ipairs(redis.call('ZRANGE', 'jobs', 0, -1)) do
    local state = redis.call('HGET', 'job:' .. id, 'state')
    if state == 'completed' or state == 'failed' or state == 'cancelled' then
        gone[#gone + 1] = id
    end
end
for _, id in ipairs(redis.call('ZRANGE', 'outbox', 0, -1)) do
    gone[#gone + 1] = id
end
redis.call('FLUSHALL')
return gone
"""


class Stores:
    """`links` holds the programs' links to Redis. Subclasses have `servers`, open_link(), client() for the
    primary, and losing_primary(): a context in which nothing is replicated, and at whose end the primary dies and is
    replaced."""

    within = ()  # the words before the name of a gateway or worker

    def __init__(self, proxies):
        self.links, self._proxies = [], proxies

    def empty(self):
        """Deletes all data. Returns the ids of the jobs that cannot be recovered."""
        return self.client().eval(EMPTY, 0)

    def live(self):
        """Returns id -> a number that changes with the state, for all jobs that have not ended."""
        indexes = self.client().pipeline()
        for queue in QUEUES:
            indexes.zrange(f"ix:{queue}", 0, -1, withscores=True)
        return {job: score for index in indexes.execute() for job, score in index}

    def without_copy(self):
        """The live jobs whose message Redis does not keep, except those whose copies may still be in a batch."""
        client, oldest = self.client(), (time.time() - BATCH_SECONDS) * 1000
        return [job for job in self.live() if (client.zscore("jobs", job) or 0) < oldest
                and not (client.hexists("work:spares", job) or client.hexists(f"job:{job}", "message"))]

    def progress(self):
        """Returns id -> progress for the running hashes, the only jobs of a run that compute for long."""
        client = self.client()
        return {job: client.hget(f"job:{job}", "progress") for job in client.zrangebyscore("ix:hash", RUNNING, "+inf")}


class SentinelStores(Stores):
    """Three nodes. Their name resolves to three loopback addresses, on each of which a link leads to one node."""

    def __init__(self, nodes, proxies):
        super().__init__(proxies)
        self.nodes, self.within = nodes, nodes.within
        self.servers = [*nodes, *(machine.holder for machine in nodes.network.machines)]
        self.routes = {node.address: f"127.0.1.{number}" for number, node in enumerate(nodes, 1)}
        nodes.resolve_to(self.routes.values())

    def client(self):
        return self.nodes.wait_healthy().client()

    def open_link(self):
        link = self._proxies.open(sentinel.PORT, list(self.routes.items()))
        self.links.append(link)
        return link, sentinel.url_of(link.port)

    @contextlib.contextmanager
    def losing_primary(self):
        old = self.nodes.wait_healthy()
        with self.nodes.cut_off(old):  # until it is replaced, since its kernel lives on and would send the rest
            yield
            old.kill9()
            self.nodes.wait_replaced(old)
        old.start()
        self.nodes.wait_healthy()

    def wait_replicated(self, primary):
        """Returns when both replicas have all writes that were made before the call."""
        offset = primary.replication()["master_repl_offset"]
        sentinel.until(lambda: all(node.replication()["master_repl_offset"] >= offset for node in self.nodes),
                       "replicas that have caught up")


class PairedStores(Stores):
    """A primary and its replica, which a fault may promote without the last writes. Their files are in `data`."""

    def __init__(self, folder, data, proxies):
        super().__init__(proxies)
        self._folders = [Folder(os.path.join(data, name)) for name in ("store-0", "store-1")]
        for each in self._folders:
            each.open()
        nodes = [Redis(each) for each in self._folders]
        for number, node in enumerate(nodes):
            node.node.argv += [*GUARD, "--repl-diskless-sync-delay", "0"]
            node.node.log = os.path.join(folder, f"redis-{number}.log")
        self._ports = [node.port for node in nodes]
        self.servers = [Server(node.node, node.is_ready) for node in nodes]
        for server in self.servers:
            server.wait_ready()
        self._primary = 0
        self._stream = proxies.open(self._ports[0])  # the replication link
        self._start_replication()

    @property
    def primary(self):
        return self.servers[self._primary]

    @property
    def port(self):
        return self._ports[self._primary]

    def client(self):
        return redis.Redis(port=self.port, decode_responses=True)

    def open_link(self):
        """Returns a link for one program, and its URL. The link follows the primary."""
        link = self._proxies.open(self.port)
        self.links.append(link)
        return link, f"redis://127.0.0.1:{link.port}/0"

    def start_both(self):
        for server in self.servers:
            server.start()
        for server in self.servers:
            server.wait_ready()
        self._start_replication()

    @contextlib.contextmanager
    def losing_primary(self):
        """The dead primary restarts as the replica."""
        eventually(lambda: self.client().info("replication")["min_slaves_good_slaves"], deadline=60, what="a replica")
        self._stream.set("frozen", True)
        yield
        self.primary.kill9()
        self._primary = 1 - self._primary
        sentinel.until(lambda: self.client().replicaof("NO", "ONE"), "a replica that has loaded its data")
        for link in self.links:
            link.set("target", self.port)
            link.cut()
        self.servers[1 - self._primary].start()
        self.servers[1 - self._primary].wait_ready()
        self._stream.set("target", self.port)
        self._stream.set("frozen", False)
        self._stream.cut()
        self._start_replication()

    def _start_replication(self):
        replica = redis.Redis(port=self._ports[1 - self._primary])
        replica.replicaof("127.0.0.1", self._stream.port)
        eventually(lambda: replica.info("replication").get("master_link_status") == "up", deadline=30,
                   what="a replica that follows")

    def close(self):
        for server in self.servers:
            server.process.kill()
        for folder in self._folders:
            folder.unlock()
