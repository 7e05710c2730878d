# SPDX-License-Identifier: Apache-2.0
"""Runs the next uploads or downloads at the same time, so that their round trips overlap, and keeps their order."""
from __future__ import annotations

import functools
import threading
from collections import deque
from collections.abc import Callable
from typing import Generic, TypeVar

from .._http.patience import abandoned_when
from ..futures import SIGNAL_SECONDS
from .threads import Threads

T = TypeVar("T")
CONNECTIONS = 16
TRANSFERS_MAX = 32  # that were added and not taken yet
BYTES_MAX = 32 * 1024 ** 2  # of those; a single one may exceed it


class Transfer(Generic[T]):
    """One call of a function, whose outcome other threads can wait for."""

    _value: T

    def __init__(self, function: Callable[[], T], size: int = 0) -> None:
        self._function: Callable[[], T] | None = function
        self._error: BaseException | None = None
        self._has_ended = threading.Event()
        self.size = size

    def run(self, is_unwanted: bool = False) -> None:
        function, self._function = self._function, None  # it may hold much memory
        try:
            if function and not is_unwanted:
                self._value = function()
        except BaseException as error:
            self._error = error
        self._has_ended.set()

    def has_ended(self) -> bool:
        return self._has_ended.is_set()

    def wait(self) -> BaseException | None:
        """Returns what the function has raised."""
        while not self._has_ended.wait(SIGNAL_SECONDS):
            pass
        return self._error

    def result(self) -> T:
        if error := self.wait():
            raise error
        return self._value


class Ahead(Generic[T]):
    """A queue of transfers, for one thread. Leaving a `with` block ends their retries, and skips those that have not
    started."""

    def __init__(self) -> None:
        self._threads = Threads(CONNECTIONS)
        self._is_closed = False
        self.transfers: deque[Transfer[T]] = deque()  # take them from the left

    def __enter__(self) -> Ahead[T]:
        return self

    def __exit__(self, *_: object) -> None:
        self._is_closed = True
        self._threads.stop()

    def has_room(self, size: int) -> bool:
        used = sum(transfer.size for transfer in self.transfers)
        return not self.transfers or (len(self.transfers) < TRANSFERS_MAX and used + size <= BYTES_MAX)

    def add(self, function: Callable[[], T], size: int) -> None:
        """size: the bytes that it moves."""
        self.transfers.append(transfer := Transfer(function, size))
        self._threads.run(functools.partial(self._run, transfer))

    def _run(self, transfer: Transfer[T]) -> None:
        with abandoned_when(lambda: self._is_closed):
            transfer.run(self._is_closed)
