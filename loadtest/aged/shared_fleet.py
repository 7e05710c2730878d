# SPDX-License-Identifier: Apache-2.0
"""A real `up --share` with the shortest retention and small caches, and the hosts that join it.

Each role has its own home and TMPDIR: `head` runs `up`, `resident` a `join` that stays, `guests` the `join`s that come
and go, and `client` the commands.
"""

import contextlib
import hashlib
import json
import os
import secrets
import subprocess
import sys
from pathlib import Path

import redis

import measure
from calls import isolation
from rig import BUILD, REPOSITORY, Failed, Process, Program, built, clean_environment

PORT = 18080
URL = f"https://127.0.0.1:{PORT}"
ROLES = "head", "resident", "guests", "client"
RETENTION_SECONDS, CACHE_BYTES, PROGRAM_BYTES = 120, 4 << 20, 1 << 20
UNFETCHED_SECONDS = RETENTION_SECONDS + 30  # `up` leaves this off if it is given only a retention
PATIENCE_SECONDS = 600
SENDERS = {"ann": "", "bob": ":rate=10000/s:waiting=100000:bytes=1G", "eve": ":slots=2"}  # with their limits
ENVIRONMENTS = {"python3": {"interpreter": sys.executable, "modules": ["cloudpickle"], "keys": ["local"]}}
WORKER_SETTINGS = {"BLOB_CACHE_MAX": CACHE_BYTES, "DATA_CACHE_MAX": CACHE_BYTES, "PACKAGES_CACHE_MAX": CACHE_BYTES,
                   "EXECUTOR_REST_SECONDS": 86400}  # an executor that has ended cannot be measured
FLEET_SETTINGS = {"RETENTION_SECONDS": RETENTION_SECONDS, "BLOB_TTL_SECONDS": 60, "FETCHED_MAX": CACHE_BYTES,
                  "OUTPUT_KEPT_MAX": CACHE_BYTES, "PROGRAM_MAX": PROGRAM_BYTES, "CALLBACK_HOSTS": "127.0.0.1",
                  "LEASE_SECONDS": 6, "BACKOFF_BASE_SECONDS": 1, "LISTEN": "127.0.0.1",
                  "UNFETCHED_SECONDS": UNFETCHED_SECONDS}


class SharedFleet:
    """stack: stops its processes."""

    def __init__(self, root: Path, queue_type: str, stack: contextlib.ExitStack) -> None:
        self.root, self.data, self._stack = root, root / "head/data", stack
        self.keys = {name: secrets.token_hex(16) for name in SENDERS}
        for role in ROLES:
            for name in "home", "tmp":
                (root / role / name).mkdir(parents=True)
        (root / "keys").write_text("".join(f"{name}:{hashlib.sha256(key.encode()).hexdigest()}:submit{SENDERS[name]}\n"
                                           for name, key in self.keys.items()))
        (root / "environments").write_text(json.dumps(ENVIRONMENTS))
        self.head = self._start("head", ["up", "--share=127.0.0.1", "--in-place", f"--port={PORT}", "--slots=2",
                                         f"--data={self.data}"], "ready: ",
                                **FLEET_SETTINGS, QUEUE_TYPE=queue_type, API_KEY_FILE=root / "keys",
                                ENVIRONMENTS_FILE=root / "environments")
        self.owner_key = (self.data / "owner-key").read_text().strip()
        self.authority = str(self.data / "tls/authority.pem")
        self.redis = redis.Redis(unix_socket_path=str(self.data / "redis/redis.sock"), decode_responses=True,
                                 password=(self.data / "password").read_text().strip())
        self.resident = self.join("resident", "resident")

    def join(self, role: str, host: str) -> Process:
        isolation.name_host(host)
        return self._start(role, ["join", f"--token=@{self.data}/token", "--slots=2"], "joined https:")

    def shell(self, line: str, folder: Path) -> str:
        """Runs a line as the fleet's owner. Returns its output."""
        env = self._environment("client", URL=URL, API_KEY=self.owner_key, TLS_CA_FILE=self.authority)
        env |= {"PATH": f"{BUILD}:{os.path.dirname(sys.executable)}:{env['PATH']}",
                "PYTHONPATH": f"{REPOSITORY}/clients/python"}
        done = subprocess.run(["timeout", str(PATIENCE_SECONDS), "sh", "-ec", line], cwd=folder, env=env, check=False,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if done.returncode:
            raise Failed(f"`{line}` ended with {done.returncode}: {done.stderr[-1000:]}")
        return done.stdout

    def accepted(self) -> int:
        return sum(int(count) for name, count in self.redis.hscan_iter("count", "accepted:*"))

    def daemons(self) -> set[int]:
        """The pids of the servers, the gateway and the workers that stay."""
        recorded = json.loads((self.data / "state.json").read_text())["processes"]
        return {pid for pid, _ in recorded.values()} | set(measure.children(self.resident.pid))

    def _environment(self, role: str, **settings: object) -> dict[str, str]:
        return {**clean_environment(), "HOME": f"{self.root}/{role}/home", "TMPDIR": f"{self.root}/{role}/tmp",
                "MILLRACE_IN_PLACE_DIR": f"{self.root}/head/home/in-place",
                **{f"MILLRACE_{name}": str(value) for name, value in settings.items()}}

    def _start(self, role: str, words: list[str], greeting: str, **settings: object) -> Process:
        log = self.root / f"{role}.log"
        log.unlink(missing_ok=True)
        process = Process(Program(role, [built("millrace"), *words, "--one-owner"],
                                  self._environment(role, **WORKER_SETTINGS, **settings), str(log)))
        self._stack.callback(process.stop, 60)
        for _ in range(10 * PATIENCE_SECONDS):
            if greeting in log.read_text():
                return process
            if process.wait(0.1):
                break
        raise Failed(f"`millrace {words[0]}` did not get ready: {log.read_text()[-1000:]}")
