# SPDX-License-Identifier: Apache-2.0
"""A RabbitMQ cluster on one machine."""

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
    """A node that clusters with the others in `names`. All use the epmd and the cookie of the Program `template`."""

    def __init__(self, template, folder, name, names):
        self.name, self.port = name, free_port()
        self.folder = os.path.join(folder, name.split("@")[0])
        home = os.path.join(self.folder, "rabbitmq")  # as in the folder of a local fleet
        os.makedirs(home)
        with open(os.path.join(home, "advanced.config"), "w", encoding="ascii") as file:
            file.write(CONFIG.format(nodes=",".join(f"'{each}'" for each in names)))
        env = {key: value.replace(template.env["HOME"], home) for key, value in template.env.items()}
        env.update(HOME=template.env["HOME"], RABBITMQ_NODENAME=name, RABBITMQ_NODE_PORT=str(self.port),
                   RABBITMQ_DIST_PORT=str(free_port()),
                   RABBITMQ_ENABLED_PLUGINS_FILE=template.env["RABBITMQ_ENABLED_PLUGINS_FILE"],
                   RABBITMQ_PLUGINS_DIR=template.env["RABBITMQ_PLUGINS_DIR"])
        super().__init__(Program(name.split("@")[0], template.argv, env, os.path.join(home, "log")))

    @property
    def url(self):
        return f"amqp://guest:guest@127.0.0.1:{self.port}/%2F"

    def accepts_connections(self):
        return accepts_connections(self.port)


def connect(port):
    return pika.BlockingConnection(pika.URLParameters(f"amqp://guest:guest@127.0.0.1:{port}/%2F?socket_timeout=2"))


def accepts_connections(port):
    """Whether a broker accepts connections on this port."""
    try:
        connect(port).close()
    except (pika.exceptions.AMQPError, OSError):
        return False
    return True


def start_cluster(template, folders):
    """Starts a node below each folder, and returns them when all are ready."""
    stem = template.env["RABBITMQ_NODENAME"].split("@")[0]
    names = [f"{stem}-{i}@localhost" for i in range(len(folders))]
    nodes = []
    try:
        for name, folder in zip(names, folders):
            nodes.append(Node(template, folder, name, names))
            eventually(nodes[-1].accepts_connections, deadline=90, what=f"{name} ready")
    except BaseException:
        stop_cluster(nodes)
        raise
    return nodes


def stop_cluster(nodes):
    """Uses SIGKILL, which also ends frozen nodes."""
    for node in nodes:
        node.process.kill()
