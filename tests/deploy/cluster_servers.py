# SPDX-License-Identifier: Apache-2.0
"""RabbitMQ and Redis at the names and ports that they have in a cluster."""

import os
import shutil
import subprocess
import tempfile

from fleet.folder import Folder
from fleet.process import Program
from fleet.servers import RabbitMQ
from harness import Broker, Running, Server, free_port


class ServersOfACluster:
    """As harness.Servers, with what the overlay for a laptop and deploy/secrets say."""

    def __init__(self, cluster, secrets):
        self.path = tempfile.mkdtemp(prefix="millrace-test-")
        self._folder = Folder(self.path)
        self._folder.open()
        self._running = []
        self._secrets = secrets
        try:
            self._start_broker(cluster)
            self._start_store(cluster)
        except BaseException:
            self.close()
            raise

    def _start_broker(self, cluster):
        broker = RabbitMQ(self._folder)
        config, = [one["data"] for one in cluster.all("ConfigMap") if "rabbitmq.conf" in one["data"]]
        self.management = f"http://127.0.0.1:{free_port()}"
        own = f"management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = {self.management.rsplit(':', 1)[1]}\n"
        definitions = self._write("definitions.json", self._secrets["millrace-broker"]["definitions"])
        text = config["rabbitmq.conf"].replace("/etc/millrace/definitions.json", definitions)
        broker.node.env["RABBITMQ_CONFIG_FILE"] = self._write("rabbitmq.conf", text + own)
        self._write("advanced.config", config["advanced.config"])
        self._write("enabled_plugins", "[rabbitmq_management].\n")
        broker.node.env.pop("RABBITMQ_PLUGINS_DIR", None)  # where all plugins are, and not only those of a small fleet
        self._run(Running(broker.epmd))
        self.rabbitmq = self._run(Broker(broker))
        self.amqp_url = self._secrets["millrace-broker"]["amqp-url"].replace(
            "millrace-rabbitmq:5672", f"127.0.0.1:{broker.port}")
        self.amqp_port = broker.port
        self.rabbitmq.wait_ready(180)

    def _write(self, name, text):
        path = self._folder.file("rabbitmq", name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def _start_store(self, cluster):
        pod = cluster.pod("millrace-redis")
        self.password = self._secrets["millrace-store"]["password"]
        env = {name: value or self.password for name, value in pod.env(cluster).items()}
        arguments = [self._folder.file("redis") if one == "/data" else one for one in pod.argv(env)]
        port = free_port()
        program = Program("redis", [*arguments, "--port", str(port), "--bind", "127.0.0.1"],
                          {"PATH": os.environ["PATH"]}, self._folder.file("log", "redis.log"))
        url = self._secrets["millrace-store"]["redis-url"]
        self.redis_url = url.replace("millrace-redis:6379", f"127.0.0.1:{port}")
        self.redis_port = port
        self.redis = self._run(Server(program, lambda: self.ask_store(pod.container["readinessProbe"], env) == 0))
        self.redis.wait_ready()

    def ask_store(self, probe, env):
        """The probe's own command; its exit status."""
        command = probe["exec"]["command"]
        asked = subprocess.run([command[0], "-p", str(self.redis_port), *command[1:]], env={**os.environ, **env},
                               capture_output=True, check=False, timeout=20)
        return asked.returncode

    def _run(self, running):
        self._running.append(running)
        return running

    def close(self):
        for running in self._running:
            running.process.kill()
        self._folder.unlock()
        shutil.rmtree(self.path, ignore_errors=True)
