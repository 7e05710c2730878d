# SPDX-License-Identifier: Apache-2.0
"""A socket for http.client that calls a function while its peer is silent, without a further thread."""
from __future__ import annotations

import io
import select
import socket
import time
from collections.abc import Callable
from typing import Any

TICK_SECONDS = 0.5
SILENCE_SECONDS = 150  # a long poll is silent for a minute

OnSilence = Callable[[float], None]  # gets the seconds of silence so far; an OSError from it ends the request


class Unanswered(TimeoutError):
    """From an OnSilence that takes time: ends the request, unless its answer has arrived meanwhile."""


def ignore(_seconds: float) -> None:
    pass


class WatchedSocket:
    def __init__(self, sock: socket.socket) -> None:
        sock.settimeout(TICK_SECONDS)
        self.sock = sock
        self.on_silence: OnSilence = ignore
        self.tail = b""  # is sent with the next data
        self.fileno, self.close = sock.fileno, sock.close

    def sendall(self, data: bytes | memoryview) -> None:
        rest, self.tail = memoryview(bytes(data) + self.tail if self.tail else data), b""
        while rest.nbytes:
            rest = rest.cast("B")[self.transfer(self.sock.send, rest):]

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(_Reader(self))

    def transfer(self, operation: Callable[[memoryview], int], data: memoryview) -> int:
        """Counts ticks instead of reading the clock, so that the time after Ctrl-Z is not taken for silence."""
        seconds = 0.0
        while True:
            try:
                return operation(data)
            except TimeoutError as error:
                seconds += TICK_SECONDS
                if not is_socket_timeout(error) or seconds >= SILENCE_SECONDS:
                    raise
            start = time.monotonic()
            self.on_silence(seconds)
            seconds += time.monotonic() - start


def is_socket_timeout(error: BaseException | None) -> bool:
    """False for the ETIMEDOUT of a dead connection, and for most errors that a program's signal handler raises."""
    return isinstance(error, TimeoutError) and error.errno is None and str(error).endswith("timed out")


def has_input(sock: socket.socket) -> bool:
    if not hasattr(select, "poll"):  # Windows; elsewhere select() fails for descriptors above 1023
        return bool(select.select([sock], [], [], 0)[0])
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))


class _Reader(io.RawIOBase):
    """The file of socket.makefile() cannot be read after a timeout."""

    def __init__(self, watched: WatchedSocket) -> None:
        self._watched = watched
        self._file = watched.sock.makefile("rb", 0)  # keeps the socket open for a response with "Connection: close"

    def readable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._file.fileno()

    def readinto(self, buffer: Any) -> int:
        while True:
            try:
                return self._watched.transfer(self._watched.sock.recv_into, buffer)
            except Unanswered:
                if not has_input(self._watched.sock):
                    raise

    def close(self) -> None:
        self._file.close()
        super().close()
