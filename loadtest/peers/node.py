# SPDX-License-Identifier: Apache-2.0
"""Runs BullMQ with the interface of rig.Rig, on a Redis that is configured like Millrace's.

BullMQ needs no RabbitMQ, so the rig's broker stays idle. npm installs the versions in peers/bullmq/package-lock.json.
"""

import os
import shutil
import subprocess

from fleet.folder import free_port
from fleet.process import Process, Program
from fleet.servers import clean_environment
from rig import Failed, Rig, is_ready

APP = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bullmq")


class BullRig(Rig):
    """A gateway process, and a worker process for each slot."""

    def __init__(self) -> None:
        super().__init__("classic")
        self._app = os.path.join(self.path, "bullmq")
        shutil.copytree(APP, self._app)
        if not shutil.which("npm"):
            self.close()
            raise Failed("npm is not installed")
        done = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=self._app, check=False,
                              capture_output=True, text=True)
        if done.returncode:
            self.close()
            raise Failed(f"npm: {done.stderr.strip()[:200]}")

    def start_gateway(self, **_: object) -> None:
        self.port = free_port()
        self.gateway = self._start(self._program("gateway", FLEET_PORT=str(self.port)))
        self._wait_daemon(self.gateway, lambda: is_ready(self.port))

    def start_worker(self, slots: int, cpus: object = None, executors: object = None, **settings: object) -> Process:
        ready = self._folder.file("ready", f"bullmq-{self._count}")
        worker: Process = self._start(self._program("worker", FLEET_READY_FILE=ready, FLEET_SLOTS=str(slots)))
        self.workers.append(worker)
        self._wait_daemon(worker, lambda: os.path.exists(ready))
        return worker

    def _program(self, name: str, **more: str) -> Program:
        self._count += 1
        env = {**clean_environment(), "FLEET_REDIS_URL": self.redis_url, **more}
        log = self._folder.file("log", f"bullmq-{name}-{self._count}.log")
        return Program(f"BullMQ's {name}", ["node", os.path.join(self._app, f"{name}.js")], env, log)
