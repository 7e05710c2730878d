# SPDX-License-Identifier: Apache-2.0
"""Several RabbitMQ nodes on one machine that share their queues."""

import os

import pika

from harness import Program, Running, eventually, free_port

CONFIG = """\
[{{rabbit, [{{consumer_timeout, 604800000}}, {{disk_free_limit, 67108864}},
           {{dead_letter_worker_publisher_confirm_timeout, 5000}},
           {{cluster_nodes, {{[{nodes}], disc}}}}, {{cluster_partition_handling, pause_minority}}]}},
 {{ra, [{{wal_max_size_bytes, 67108864}}]}}].
"""


class Node(Running):
    """A broker that joins the others of `names`; all share the epmd, and the cookie, of `model`, a broker's program."""

    def __init__(self, model, folder, name, names):
        self.name, self.port = name, free_port()
        home = os.path.join(folder, name.split("@")[0])
        os.makedirs(home)
        with open(os.path.join(home, "advanced.config"), "w", encoding="ascii") as file:
            file.write(CONFIG.format(nodes=",".join(f"'{each}'" for each in names)))
        env = {key: value.replace(model.env["HOME"], home) for key, value in model.env.items()}
        env.update(HOME=model.env["HOME"], RABBITMQ_NODENAME=name, RABBITMQ_NODE_PORT=str(self.port),
                   RABBITMQ_DIST_PORT=str(free_port()),
                   RABBITMQ_ENABLED_PLUGINS_FILE=model.env["RABBITMQ_ENABLED_PLUGINS_FILE"],
                   RABBITMQ_PLUGINS_DIR=model.env["RABBITMQ_PLUGINS_DIR"])
        super().__init__(Program(name.split("@")[0], model.argv, env, os.path.join(home, "log")))

    @property
    def url(self):
        return f"amqp://guest:guest@127.0.0.1:{self.port}/%2F"

    def greets(self):
        return greets(self.port)


def connect(port):
    return pika.BlockingConnection(pika.URLParameters(f"amqp://guest:guest@127.0.0.1:{port}/%2F?socket_timeout=2"))


def greets(port):
    """Whether a broker takes connections there."""
    try:
        connect(port).close()
    except (pika.exceptions.AMQPError, OSError):
        return False
    return True


def start_cluster(model, folder, count):
    """So many nodes, which serve."""
    stem = model.env["RABBITMQ_NODENAME"].split("@")[0]
    names = [f"{stem}-{i}@localhost" for i in range(count)]
    nodes = []
    try:
        for name in names:
            nodes.append(Node(model, folder, name, names))
            eventually(nodes[-1].greets, deadline=90, what=f"{name} ready")
    except BaseException:
        stop_cluster(nodes)
        raise
    return nodes


def stop_cluster(nodes):
    """Also those that stand still."""
    for node in nodes:
        node.process.kill()
