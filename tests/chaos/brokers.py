# SPDX-License-Identifier: Apache-2.0
"""One RabbitMQ, or three that share their queues."""

import os
import subprocess

import pika

from cluster import greets, start_cluster
from fleet.folder import Folder
from fleet.servers import RabbitMQ
from harness import Broker, Running, eventually, patience

ENOUGH = 0.6  # of the machine's memory; what the broker may take before it blocks who publishes


class Brokers:
    """links: of the programs. Each leads to a node that runs."""

    def __init__(self, folder, count):
        self.links = []
        self._folder = Folder(os.path.join(folder, "broker"))
        self._folder.open()
        model = RabbitMQ(self._folder)
        self.epmd = Running(model.epmd)
        if count == 1:
            self.nodes = [Broker(model)]
            self.nodes[0].wait_ready()
            self._ports = [model.port]
        else:
            self.nodes = start_cluster(model.node, folder, count)
            self._ports = [node.port for node in self.nodes]

    @property
    def port(self):
        """Of a node that runs, if there is one."""
        alive = [port for node, port in zip(self.nodes, self._ports) if node.is_alive()]
        return alive[0] if alive else self._ports[0]

    def lead(self):
        """The links that led to a node which is away lead to another one."""
        alive = [port for node, port in zip(self.nodes, self._ports) if node.is_alive()]
        for number, link in enumerate(self.links):
            if alive:
                link.set("target", alive[number % len(alive)])

    def restart(self, node):
        """Returns when it serves again."""
        node.start()
        self.wait(node)

    def wait(self, node):
        eventually(lambda: greets(self._ports[self.nodes.index(node)]), deadline=90, what="a broker that serves again")
        self.lead()

    def delete(self, queue):
        """With whatever is in it."""
        seconds = 30 * patience()
        address = pika.ConnectionParameters("127.0.0.1", self.port, socket_timeout=seconds, stack_timeout=2 * seconds)
        with pika.BlockingConnection(address) as connection:
            connection.channel().queue_delete(queue)

    def set_memory(self, node, watermark=ENOUGH):
        """The part of the machine's memory from which on the node takes no messages."""
        program = node.program
        tool = os.path.join(os.path.dirname(program.argv[0]), "rabbitmqctl")
        words = [tool, "-n", program.env["RABBITMQ_NODENAME"], "set_vm_memory_high_watermark", str(watermark)]
        eventually(lambda: subprocess.run(words, env=program.env, capture_output=True, check=False).returncode == 0,
                   deadline=90, what=f"the broker's memory limit set to {watermark}")

    def close(self):
        for running in (*self.nodes, self.epmd):
            running.process.kill()
        self._folder.unlock()
