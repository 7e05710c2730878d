# SPDX-License-Identifier: Apache-2.0
"""The data folder of a fleet.

    DIR/lock         held (flock) while a supervisor runs; the kernel lets go when it dies
    DIR/host         where that supervisor runs, for hosts that share the folder
    DIR/state.json   ports and names that a restart keeps, the last start's flags and settings, and the processes of now
    DIR/password     of the servers: other users of this machine reach them, too
    DIR/gateway-keys follows MILLRACE_API_KEY_FILE, and adds the scaler's key
    DIR/rabbitmq/    queues, cookie, generated configuration
    DIR/redis/       the append-only file
    DIR/tls/         an authority and its certificate for the gateway, with --tls
    DIR/blobs/       inputs and results beyond what messages carry
    DIR/log/         a file per program
    DIR/ready/       a file per worker that the broker serves
"""

import fcntl
import json
import os
import random
import re
import secrets
import socket

from fleet import disk, host_file, layout, modes, process

# Below the range from which Linux takes ports for outgoing connections: one of
# those could otherwise sit on our port while a server restarts.
PORTS = range(20000, 32000)
# In the state until RabbitMQ's first start is complete (broker_files.py). It names the supervisor, and so is void once
# an older release has run on the folder.
FIRST_START = "first_start_by"


class Refused(Exception):
    """A sentence for the user: why nothing was started."""


class Folder:
    def __init__(self, path):
        self.path = os.path.abspath(path)
        self._lock = None
        self.state = {}
        self.has_old_password = False  # RabbitMQ keeps one in its data, and it is not that of password()

    def open(self):
        """Creates what is missing and takes the lock; leftovers of a dead supervisor are killed.
        Returns warnings about the modes that it has found."""
        modes.make_private_folder(self.path)
        self.refuse_planted()
        for name in ("rabbitmq", "redis", "log", "ready"):
            modes.make_private_folder(self.file(name))
        if not self.try_lock():
            holder = self.read().get("supervisor", [0])[0]
            raise Refused(f"a fleet already runs on {self.path} (process {holder}); "
                          f"stop it by {layout.COMMAND} down --data {self.path}, or choose another --data")
        warnings = modes.mend(self.path)
        host_file.write(self.file("host"))
        self.state = self.read()
        kill_leftovers(self.state)
        self.state["processes"] = {}
        self.state.pop("url", None)
        supervisor = [os.getpid(), process.start_time_of(os.getpid())]
        if FIRST_START in self.state and self.state.pop(FIRST_START) == self.state.get("supervisor"):
            self.state[FIRST_START] = supervisor
        self.state["supervisor"] = supervisor
        self._choose_addresses()
        self.write()
        return warnings

    def refuse_planted(self) -> None:
        if path := modes.planted(self.path):
            raise Refused(f"{path} belongs to another user, and others can write to its folder; remove it, or choose "
                          "another --data")

    def try_lock(self):
        """False if the fleet runs on this host. Raises Refused if it may run on another."""
        lock = os.open(self.file("lock"), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            has_lock = self._flock(lock)
            self._refuse_other_host(has_lock)
        except Refused:
            os.close(lock)
            raise
        if has_lock:
            self._lock = lock
        else:
            os.close(lock)
        return has_lock

    def _flock(self, lock):
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        except OSError as error:
            raise Refused(f"{self.path} cannot be locked ({error.strerror}); choose a --data on a local disk") from None
        return True

    def _refuse_other_host(self, has_lock):
        if host := host_file.other_host(self.file("host"), has_lock):
            remedy = f". If that host has crashed, or was this one, delete {self.file('host')}" if has_lock else ""
            raise Refused(f"the fleet of {self.path} was started on {host}, and may still run there; "
                          f"run {layout.COMMAND} down on that host, or choose another --data{remedy}")

    def unlock(self):
        if self._lock is not None:
            host_file.remove(self.file("host"))
            os.close(self._lock)
            self._lock = None

    def file(self, *names):
        return os.path.join(self.path, *names)

    def open_log(self) -> int:
        """A descriptor that appends to the log of `up` itself."""
        return os.open(self.file("log", "supervisor.log"), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)

    def read(self):
        try:
            with open(self.file("state.json"), encoding="utf-8") as file:
                return json.load(file)
        except (FileNotFoundError, NotADirectoryError, ValueError):
            return {}

    def write(self):
        """A reader sees the old or the new state, never half of one."""
        disk.replace(self.file("state.json"), json.dumps(self.state, indent=1).encode(), is_private=True)

    def ready_url(self, pid: int) -> str | None:
        """The gateway's URL, if this process supervises the folder, and its fleet has become ready."""
        state = self.read()
        return state.get("url") if state.get("supervisor") == [pid, process.start_time_of(pid)] else None

    def password(self):
        """Made once. Folders of earlier versions have none, and a broker with the usual one."""
        if disk.is_blank(self.file("password")):
            self.has_old_password = os.path.exists(self.file("rabbitmq", "data"))
            return secrets.token_hex(16)
        with open(self.file("password"), encoding="ascii") as file:
            return file.read().strip()

    def keep_password(self, password):
        """When the broker has it."""
        if self.has_old_password:
            disk.sync_tree(self.file("rabbitmq"))
        disk.replace(self.file("password"), f"{password}\n".encode(), is_private=True)

    def record(self, processes):
        """Notes who runs now, for the next `up` or `down` should this supervisor be killed."""
        self.state["processes"] = {p.name: [p.pid, p.start_time] for p in processes}
        self.write()

    def _choose_addresses(self):
        """Ports stay as they were unless somebody else took one; the node name stays for ever,
        since RabbitMQ keeps its data under it. A copy of this folder has the same ports and password, so the ports are
        reserved: otherwise two fleets that start together would use each other's servers."""
        self.state.setdefault("node", self._node_of_data() or f"millrace-{secrets.token_hex(4)}@localhost")
        ports = self.state.setdefault("ports", {})
        for name in ("epmd", "amqp", "dist", "redis"):
            if name not in ports or not process.port_is_free(ports[name]) or not reserve(ports[name]):
                ports[name] = free_port(taken=ports.values())

    def _node_of_data(self):
        """The name as the queues have it: a state.json that a crash of the host has cost must not cost them, too."""
        try:
            names = os.listdir(self.file("rabbitmq", "data"))
        except FileNotFoundError:
            return None
        return next((name for name in names if re.fullmatch(r"millrace-[0-9a-f]{8}@localhost", name)), None)


def kill_leftovers(state):
    """Kills what a dead supervisor has left. The caller holds the folder's lock, so if the supervisor of this state
    is alive, the folder is a copy, and the processes are the original's."""
    pid, start = state.get("supervisor", (0, None))
    if start is None or process.start_time_of(pid) != start:
        process.kill_recorded(state.get("processes", {}).values())


_reservations = []  # sockets, for as long as this process lives


def free_port(taken=()):
    """Nobody else who asks here is given it while this process lives: it may take seconds until somebody listens there."""
    for _ in range(1000):
        port = random.choice(PORTS)
        if port not in taken and process.port_is_free(port) and reserve(port):
            return port
    raise Refused(f"no free port between {PORTS.start} and {PORTS.stop}")


def reserve(port, purpose="port"):
    """By an abstract name, which the kernel forgets with the process, and keeps for each network apart as it does ports."""
    reservation = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    try:
        reservation.bind(f"\0millrace-{purpose}-{port}")
    except OSError:
        reservation.close()
        return False
    _reservations.append(reservation)
    return True
