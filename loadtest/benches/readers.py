# SPDX-License-Identifier: Apache-2.0
"""Measures the gateway's CPU use for 100 readers of /events, on an idle fleet and at 5,000 state changes a second.

The changes are written straight into Redis, in the scripts' format, so that no job uses the CPU."""

import contextlib
import selectors
import socket
import threading
import time
import uuid
from typing import Iterator, List

import measure
from bench import Options
from report import Report
from rig import QUEUE_TYPES, Rig

READERS, STATES, BATCHES = 100, 5000, 20  # state changes per second, and batches of them per second
CORE_SHARE = 0.1
REQUEST = b"GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n"


def _command(*words: str) -> bytes:
    """Encodes a Redis command."""
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word.encode()) for word in words)


def _states(count: int) -> bytes:
    return b"".join(_command("XADD", "events", "MAXLEN", "~", "10000", "*", "job", f"{uuid.uuid4()} hash completed - -")
                    for _ in range(count))


class Readers:
    """Clients that read /events and count the bytes."""

    def __init__(self, port: int) -> None:
        self.received, self._is_closing = 0, False
        self._selector = selectors.DefaultSelector()
        self._sockets: List[socket.socket] = []
        for _ in range(READERS):
            self._sockets.append(socket.create_connection(("127.0.0.1", port), timeout=10))
            self._sockets[-1].sendall(REQUEST)
            self._selector.register(self._sockets[-1], selectors.EVENT_READ, self._sockets[-1])
        self._thread = threading.Thread(target=self._read)
        self._thread.start()

    def _read(self) -> None:
        while not self._is_closing:
            for key, _ in self._selector.select(0.1):
                self.received += len(key.data.recv(1 << 20))

    def close(self) -> None:
        self._is_closing = True
        self._thread.join()
        for each in self._sockets:
            each.close()


@contextlib.contextmanager
def _readers(port: int) -> Iterator[Readers]:
    readers = Readers(port)
    try:
        yield readers
    finally:
        readers.close()


def _measure(rig: Rig, readers: Readers, seconds: float, states: int) -> "dict[str, float]":
    """Returns the gateway's and Redis's share of a core, and the rate at which the readers received data."""
    with socket.create_connection(("127.0.0.1", rig.redis_port), timeout=10) as store:
        meter = measure.CpuMeter(rig.cpu_roles())
        start, began, received = meter.start(), time.monotonic(), readers.received
        while (elapsed := time.monotonic() - began) < seconds:
            if states:
                store.sendall(_states(states // BATCHES))
                store.recv(1 << 20)
            time.sleep(max(0.0, 1 / BATCHES - (time.monotonic() - began - elapsed)))
        used = meter.since(start)
    return {"gateway_share": used["gateway"] / elapsed, "redis_share": used["redis"] / elapsed,
            "mb_per_second": (readers.received - received) / elapsed / 1e6}


def run(report: Report, options: Options) -> None:
    with Rig(QUEUE_TYPES[0]) as rig:
        rig.start_gateway()
        with _readers(rig.port) as readers:
            time.sleep(1)
            for _ in range(options.rounds):
                for name, states in (("still", 0), ("busy", STATES)):
                    report.measured(name, **_measure(rig, readers, 5 * options.run_seconds, states))
        for name in ("still", "busy"):
            report.bounded(f"gateway_share_{name}", report.median(name, "gateway_share"), at_most=CORE_SHARE)
