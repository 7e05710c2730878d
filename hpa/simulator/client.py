# SPDX-License-Identifier: Apache-2.0
"""A client that keeps only a window of its jobs in the fleet, and sends the next one when one has ended."""

from collections import deque
from collections.abc import Callable

from simulator.broker import Job
from simulator.clock import Clock

COUNT_SECONDS = 5  # how often the Executor counts the fleet's slots (clients/python/millrace/_executor/slots.py)


class WindowClient:
    def __init__(self, clock: Clock, window_for: Callable[[int], int], count_slots: Callable[[], int],
                 submit: Callable[[Job], None]) -> None:
        """window_for: the size of the window in a fleet of so many slots."""
        self._window_for, self._count_slots, self._submit = window_for, count_slots, submit
        self._unsent: deque[Job] = deque()
        self._in_fleet = 0
        self._window = window_for(0)
        clock.every(COUNT_SECONDS, 0.0, self._resize)

    def add(self, job: Job) -> None:
        self._unsent.append(job)
        self._send()

    def ended(self) -> None:
        self._in_fleet -= 1
        self._send()

    def _resize(self) -> None:
        self._window = self._window_for(self._count_slots())
        self._send()

    def _send(self) -> None:
        while self._unsent and self._in_fleet < self._window:
            self._in_fleet += 1
            self._submit(self._unsent.popleft())
