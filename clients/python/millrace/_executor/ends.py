# SPDX-License-Identifier: Apache-2.0
"""Follows the ends of a group's jobs on one connection: docs/reference/groups.md, "All results"."""
from __future__ import annotations

import base64
import http.client
import json
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from .._http.connections import FAULTS
from .._warn import warn
from ..client import Client
from ..errors import Refused
from ..group import Group

INLINE_BYTES = 64 * 1024  # a larger result is not in the stream, where it would delay the others
PAUSE_SECONDS = 0.2  # before the stream is opened again


class End(NamedTuple):
    job: str
    state: str  # completed, failed, cancelled, or expired if the fleet has lost the job
    error: dict[str, str]
    data: bytes | None = None  # the result, if it came with the end
    is_large: bool = False
    has_output: bool = False
    size: int = 0  # of a large result, in bytes


def _warn_of_memory(record: dict[str, Any]) -> None:
    if "overcommitted" in record:
        with suppress(RuntimeWarning):  # with -W error, it would end the thread that delivers all results
            warn("calls together needed more memory than their worker has. Give Executor(memory=SIZE) what one call "
                 "needs, so that fewer run at once.")


def end_of_record(record: dict[str, Any]) -> End:
    _warn_of_memory(record)
    return End(record["id"], record["state"], record.get("error", {}))


def end_of_line(line: dict[str, Any]) -> End:
    """line: of a group's results."""
    _warn_of_memory(line)
    data = base64.b64decode(line["base64"]) if "base64" in line else None
    return End(line["id"], line["state"], line.get("error", {}), data, "bytes" in line, "output" in line,
               line.get("bytes", 0))


class Cursor:
    """A group, and the position of the last end that was read."""

    def __init__(self, group: Group) -> None:
        self.group, self.position = group, 0


class Ends:
    """Calls on_end for each end, in the thread of follow(). An end may be reported twice."""

    received = 0  # with headers() and take(), this makes it a Receiver for gateways.py

    def __init__(self, client: Client, cursor: Cursor, on_end: Callable[[End], None]) -> None:
        self.cursor = cursor
        self._client, self._on_end = client, on_end
        self._socket: socket.socket | None = None
        self.stopped = threading.Event()

    def follow(self) -> None:
        """Returns after stop(). Raises if no gateway answers, or if the key is refused."""
        while not self.stopped.is_set():
            try:
                query = f"follow=1&inline={INLINE_BYTES}&from={self.cursor.position}"
                self._client.receive(f"/groups/{self.cursor.group.id}/results?{query}", self)
            except Refused as refused:
                if refused.status != 404:  # Redis has lost the group; a worker recreates it with its next job
                    raise
            self.stopped.wait(PAUSE_SECONDS)
        self._client.close()  # the stream's connection has returned to the pool

    def stop(self) -> None:
        self.stopped.set()
        if connection := self._socket:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def headers(self) -> dict[str, str]:
        return {}

    def take(self, response: http.client.HTTPResponse) -> None:
        """Reads the stream until it ends or breaks. follow() then continues from the last position."""
        with socket.fromfd(response.fileno(), socket.AF_INET, socket.SOCK_STREAM) as self._socket, suppress(*FAULTS):
            while not self.stopped.is_set() and (text := response.readline()).endswith(b"\n"):
                if text.strip():
                    self._take_line(json.loads(text))

    def _take_line(self, line: dict[str, Any]) -> None:
        self._on_end(end_of_line(line))
        self.cursor.position = line.get("position", self.cursor.position)
