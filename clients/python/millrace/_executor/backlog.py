# SPDX-License-Identifier: Apache-2.0
"""The calls that are ready to be sent, in the order of their submits, and their division into jobs."""
from __future__ import annotations

import functools
import heapq
import itertools
import time
from collections.abc import Callable, Hashable
from typing import Any

from .._pickles.records import Run, Snapshot
from .._program.sources import Version
from ..futures import Future
from .pace import Pace

_numbers = itertools.count()


class Task:
    """A call from its submit to its end."""

    __slots__ = "number", "future", "function", "snapshot", "version", "is_started", "is_alone", "losses", "run"

    def __init__(self, future: Future[Any], function: Callable[..., Any], snapshot: Snapshot, version: Version) -> None:
        self.number = next(_numbers)
        self.future, self.snapshot, self.version = future, snapshot, version
        self.function = _function_key(function)
        self.is_started = False  # its future is running
        self.is_alone = False  # its job failed, so it is retried alone to find the call at fault
        self.losses = 0  # how often the fleet has lost its job, or something that the job needed
        self.run: Run | None = None  # with collect=

    def start(self) -> bool:
        """Marks the future as running. Returns False if it was cancelled."""
        if self.is_started:
            return not self.future.done()
        self.is_started = True
        return self.future.set_running_or_notify_cancel()

    def may_join(self, first: Task) -> bool:
        return (self.version is first.version and self.function == first.function and not self.is_alone
                and self.snapshot.state.regional == first.snapshot.state.regional)


class Batch:
    """The calls of one job. budget: the seconds after which the job starts no more of them."""

    def __init__(self, tasks: list[Task], budget: float) -> None:
        self.tasks, self.budget = tasks, budget
        self.job = ""  # its id, once a gateway has accepted it
        self.checked = time.monotonic()  # when the fleet was last known to have the job
        self.pool: str | None = None  # where the job was then, in a fleet with pools
        self.input_blob: str | None = None
        self.load = 0.0  # the fraction of a job's size limits that its input uses


class Backlog:
    """Not thread-safe."""

    def __init__(self) -> None:
        self._heap: list[tuple[int, Task]] = []
        self.pace = Pace()
        self.bytes = 0  # of the pickles of calls that were never sent

    def __len__(self) -> int:
        return len(self._heap)

    def add(self, task: Task) -> None:
        """A call that comes back from a job returns to its place."""
        heapq.heappush(self._heap, (task.number, task))
        self.bytes += 0 if task.is_started else task.snapshot.new_bytes

    def take(self, slots: int, is_slot_free: bool, taken: int) -> Batch | None:
        """Returns the next job. Without a free slot, it waits until there are enough calls to be worth a job."""
        if not self._heap:
            return None
        first = self._heap[0][1]
        if not (is_slot_free or first.is_alone or len(self) >= self.pace.least_calls(first.function)):
            return None
        count = 1 if first.is_alone else self.pace.calls(first.function, len(self), slots, taken)
        tasks = [self._pop()]
        while self._heap and len(tasks) < count and self._heap[0][1].may_join(first):
            tasks.append(self._pop())
        return Batch(tasks, self.pace.budget(first.function, slots))

    def take_all(self) -> list[Task]:
        return [self._pop() for _ in range(len(self))]

    def _pop(self) -> Task:
        task = heapq.heappop(self._heap)[1]
        self.bytes -= 0 if task.is_started else task.snapshot.new_bytes
        return task


def _function_key(function: Any) -> Hashable:
    """Calls with the same key are assumed to take similar time."""
    while isinstance(function, functools.partial):
        function = function.func
    return getattr(function, "__code__", None) or (id(type(function)), getattr(function, "__name__", None))
