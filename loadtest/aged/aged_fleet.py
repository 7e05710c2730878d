# SPDX-License-Identifier: Apache-2.0
"""A shared fleet with the shortest retention and small caches.

The role `resident` is a `join` that stays, and `guests` are the `join`s that come and go.
"""

import contextlib
import hashlib
import json
import secrets
import sys
from pathlib import Path

import redis

import measure
from rig import Process
from shared_fleet import SharedFleet

ROLES = "head", "resident", "guests", "client"
RETENTION_SECONDS, CACHE_BYTES, PROGRAM_BYTES = 120, 4 << 20, 1 << 20
UNFETCHED_SECONDS = RETENTION_SECONDS + 30  # `up` leaves this off if it is given only a retention
SENDERS = {"ann": "", "bob": ":rate=10000/s:waiting=100000:bytes=1G", "eve": ":slots=2"}  # with their limits
ENVIRONMENTS = {"python3": {"interpreter": sys.executable, "modules": ["cloudpickle"], "keys": ["local"]}}
WORKER_SETTINGS = {"BLOB_CACHE_MAX": CACHE_BYTES, "DATA_CACHE_MAX": CACHE_BYTES, "PACKAGES_CACHE_MAX": CACHE_BYTES,
                   "EXECUTOR_REST_SECONDS": 86400}  # an executor that has ended cannot be measured
FLEET_SETTINGS = {"RETENTION_SECONDS": RETENTION_SECONDS, "BLOB_TTL_SECONDS": 60, "FETCHED_MAX": CACHE_BYTES,
                  "OUTPUT_KEPT_MAX": CACHE_BYTES, "PROGRAM_MAX": PROGRAM_BYTES, "CALLBACK_HOSTS": "127.0.0.1",
                  "LEASE_SECONDS": 6, "BACKOFF_BASE_SECONDS": 1, "UNFETCHED_SECONDS": UNFETCHED_SECONDS}


class AgedFleet(SharedFleet):
    def __init__(self, root: Path, queue_type: str, stack: contextlib.ExitStack) -> None:
        self.keys = {name: secrets.token_hex(16) for name in SENDERS}
        (root / "keys").write_text("".join(f"{name}:{hashlib.sha256(key.encode()).hexdigest()}:submit{SENDERS[name]}\n"
                                           for name, key in self.keys.items()))
        (root / "environments").write_text(json.dumps(ENVIRONMENTS))
        super().__init__(root, stack, ["--in-place", "--slots=2"],
                         {**WORKER_SETTINGS, **FLEET_SETTINGS, "QUEUE_TYPE": queue_type, "API_KEY_FILE": root / "keys",
                          "ENVIRONMENTS_FILE": root / "environments"})
        self.redis = redis.Redis(unix_socket_path=str(self.data / "redis/redis.sock"), decode_responses=True,
                                 password=(self.data / "password").read_text().strip())
        self.resident = self.add_host("resident", "resident")

    def add_host(self, role: str, host: str) -> Process:
        return self.join(role, host, ["--slots=2"], WORKER_SETTINGS)

    def accepted(self) -> int:
        return sum(int(count) for name, count in self.redis.hscan_iter("count", "accepted:*"))

    def daemons(self) -> set[int]:
        """The pids of the servers, the gateway and the workers that stay."""
        recorded = json.loads((self.data / "state.json").read_text())["processes"]
        return {pid for pid, _ in recorded.values()} | set(measure.children(self.resident.pid))
