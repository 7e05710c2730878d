# SPDX-License-Identifier: Apache-2.0
"""Chooses the number of calls per job: enough to amortise the overhead, few enough that all slots finish together."""
from __future__ import annotations

from collections.abc import Hashable
from typing import NamedTuple

WORTH = 25  # a job's calls should take this many times its overhead
WORTH_LEAST = 5  # the same for the last jobs, which are smaller
WAY_SECONDS = 0.02  # overhead of a job outside its process
JOB_SECONDS_MAX = 5
SHARES = 3  # the queued calls are split into at least this many jobs per slot
CALLS_MAX = 5000
MEMORY = 0.7  # weight of the old value in the moving average


class Cost(NamedTuple):
    """The measurements of one job."""

    seconds: float  # mean run time of a call
    load: float  # mean fraction of a job's size limit that a call used
    way: float  # overhead in seconds, such as imports


class Pace:
    """Tracks the cost of calls per function. Calls are sent singly until the first has finished."""

    def __init__(self) -> None:
        self._known: dict[Hashable, Cost] = {}

    def learn(self, function: Hashable, cost: Cost) -> None:
        before = self._known.get(function, cost)
        seconds, way = (MEMORY * old + (1 - MEMORY) * new
                        for old, new in ((before.seconds, cost.seconds), (before.way, cost.way)))
        self._known[function] = Cost(seconds, cost.load, way)

    def calls(self, function: Hashable, waiting: int, slots: int) -> int:
        """Returns the number of calls for the next job. waiting: the number of queued calls."""
        if function not in self._known:
            return 1
        cost = self._known[function]
        seconds, way = max(cost.seconds, 1e-6), cost.way + WAY_SECONDS
        full = min(WORTH * way, JOB_SECONDS_MAX) / seconds
        fair = waiting / (SHARES * max(slots, 1))
        count = max(min(full, fair), WORTH_LEAST * way / seconds)
        return max(1, int(min(count, CALLS_MAX, 1 / max(cost.load, 1e-6))))
