# SPDX-License-Identifier: Apache-2.0
"""The brokers of a chaos run: one RabbitMQ, or a cluster of three."""

import os
from collections import namedtuple

import pika

from cluster import accepts_connections, start_cluster
from fleet import broker_files
from fleet.folder import Folder
from fleet.servers import RabbitMQ
from harness import Broker, Running, eventually, patience, rabbitmqctl

Alarm = namedtuple("Alarm", "command exceeded usual")  # of rabbitmqctl, and its limits during the alarm and after it
MEMORY_ALARM = Alarm("set_vm_memory_high_watermark", "0.00001", "0.6")
DISK_ALARM = Alarm("set_disk_free_limit", "1000000GB", "64MB")
QUEUE_COLUMNS = ("name", "messages_ready", "messages_unacknowledged", "consumers", "state")

# Gateways declare lanes at any time. RabbitMQ 3.10 never elects a leader for a queue whose declaration a kill has
# interrupted, and kill9() cannot see one that has no folder yet. See docs/reference/known-faults.md.
ELECT_LEADERS = """[catch ra:trigger_election({Name, node()}) || Queue <- rabbit_amqqueue:list(),
                    {Name, _} <- [amqqueue:get_pid(Queue)], ra_leaderboard:lookup_leader(Name) == undefined]."""


class Brokers:
    """`links` holds the programs' links to the brokers. Each points to a running node. The first node has its files
    in `data`."""

    def __init__(self, folder, data, count):
        self.links = []
        self._folder = Folder(os.path.join(data, "broker"))
        self._folder.open()
        self._first = template = RabbitMQ(self._folder)
        self._first_folder = self._folder
        self.epmd = Running(template.epmd)
        if count == 1:
            self.nodes = [Broker(template)]
            self.nodes[0].wait_ready()
            self._ports = [template.port]
        else:
            self.nodes = start_cluster(template.node, [data] + [folder] * (count - 1))
            self._ports = [node.port for node in self.nodes]
            self._first.node, self._first_folder = self.nodes[0].program, Folder(self.nodes[0].folder)
        self._first.node.log = os.path.join(folder, "rabbitmq.log")  # so that the next starts' logs outlast the disk

    def repair_first(self):
        """As `up` does before each start."""
        broker_files.repair(self._first_folder, self._first)

    @property
    def port(self):
        """The port of a running node, if there is one."""
        alive = [port for node, port in zip(self.nodes, self._ports) if node.is_alive()]
        return alive[0] if alive else self._ports[0]

    def reroute(self):
        """Spreads the links over the running nodes."""
        alive = [port for node, port in zip(self.nodes, self._ports) if node.is_alive()]
        for number, link in enumerate(self.links):
            if alive:
                link.set("target", alive[number % len(alive)])

    def restart(self, node):
        """Returns when the node accepts connections again."""
        node.start()
        self.wait(node)

    def wait(self, node):
        port = self._ports[self.nodes.index(node)]
        eventually(lambda: accepts_connections(port), deadline=90, what="a broker that serves again")
        self.reroute()
        eventually(lambda: rabbitmqctl(node, "eval", ELECT_LEADERS).returncode == 0, deadline=90, what="elections")

    def delete(self, queue):
        """Deletes the queue with its messages."""
        seconds = 30 * patience()
        address = pika.ConnectionParameters("127.0.0.1", self.port, socket_timeout=seconds, stack_timeout=2 * seconds)
        with pika.BlockingConnection(address) as connection:
            connection.channel().queue_delete(queue)

    def set_limit(self, node, command, limit):
        """Beyond the limit of one node, all block their publishers."""
        eventually(lambda: rabbitmqctl(node, command, limit).returncode == 0, deadline=90, what=f"{command} {limit}")

    def describe_queues(self):
        """Returns a header and a line for each queue, except running queues without messages and consumers."""
        ended = rabbitmqctl(self.nodes[0], "list_queues", "--timeout", "60", *QUEUE_COLUMNS)
        rows = [line.split() for line in (ended.stdout + ended.stderr).splitlines()]
        return [" ".join(row) for row in rows if row[1:] != ["0", "0", "0", "running"]]

    def close(self):
        for running in (*self.nodes, self.epmd):
            running.process.kill()
        self._folder.unlock()
