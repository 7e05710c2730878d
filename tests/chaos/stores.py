# SPDX-License-Identifier: Apache-2.0
"""A Redis and its replica, which may take over without the last writes."""

import os
import time

import redis

from fleet.folder import Folder
from fleet.servers import Redis
from harness import Server, eventually

RUNNING = 1e13  # in the index of a kind, jobs that have started have at least this score

# Atomically: who had ended, whose message was in Redis alone, and then nothing is left.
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
    """links: of the programs; they follow the primary."""

    def __init__(self, folder, links):
        self.links = []
        self._folders = [Folder(os.path.join(folder, name)) for name in ("store-0", "store-1")]
        for each in self._folders:
            each.open()
        nodes = [Redis(each) for each in self._folders]
        self._ports = [node.port for node in nodes]
        self.servers = [Server(node.node, node.is_ready) for node in nodes]
        for server in self.servers:
            server.wait_ready()
        self._first = 0
        self._stream = links.open(self._ports[0])  # what the replica hears
        self._follow()

    @property
    def primary(self):
        return self.servers[self._first]

    @property
    def port(self):
        return self._ports[self._first]

    def client(self):
        return redis.Redis(port=self.port, decode_responses=True)

    def empty(self):
        """All data is lost. Returns the ids of jobs that nothing can make known again."""
        return self.client().eval(EMPTY, 0)

    def progress(self):
        """Id -> progress of the hashes that run. No other job of a run computes for long."""
        client = self.client()
        return {job: client.hget(f"job:{job}", "progress") for job in client.zrangebyscore("ix:hash", RUNNING, "+inf")}

    def kill(self):
        """Kills the primary without a loss. While a slow disk is busy with an fsync, Redis would hold writes back."""
        client = self.client()
        client.config_set("appendfsync", "no")  # until its restart
        client.ping()
        self.primary.kill9()

    def lag(self):
        """The replica hears nothing from now on. Returns a time.time() up to which it has all writes."""
        since, offset = time.time(), self.client().info("replication")["master_repl_offset"]
        follower = redis.Redis(port=self._ports[1 - self._first])
        eventually(lambda: follower.info("replication")["master_repl_offset"] >= offset, deadline=30,
                   what="a replica that has caught up")
        self._stream.set("frozen", True)
        return since

    def fail_over(self):
        """The replica takes over from the dead primary with what it has heard. The old one becomes its replica."""
        self._first = 1 - self._first
        self.client().replicaof("NO", "ONE")
        for link in self.links:
            link.set("target", self.port)
            link.cut()
        self.servers[1 - self._first].start()
        self.servers[1 - self._first].wait_ready()
        self._stream.set("target", self.port)
        self._stream.set("frozen", False)
        self._stream.cut()
        self._follow()

    def _follow(self):
        follower = redis.Redis(port=self._ports[1 - self._first])
        follower.replicaof("127.0.0.1", self._stream.port)
        eventually(lambda: follower.info("replication").get("master_link_status") == "up", deadline=30,
                   what="a replica that follows")

    def close(self):
        for server in self.servers:
            server.process.kill()
        for folder in self._folders:
            folder.unlock()
