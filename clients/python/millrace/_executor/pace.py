# SPDX-License-Identifier: Apache-2.0
"""Chooses the number of calls per job: enough to amortise the overhead, few enough that all slots finish together."""
from __future__ import annotations

import math
from collections.abc import Hashable
from typing import NamedTuple

WORTH = 25  # a job's calls should take this many times its overhead
WORTH_LEAST = 2  # the same for the last jobs, which are smaller
WAY_SECONDS = 0.006  # overhead of a job outside its process
JOB_SECONDS_MAX = 5
JOBS_PER_SECOND = 500  # of one client; on a larger fleet its jobs get longer
BUDGET_SECONDS = 0.3  # the least time after which a job returns the calls that it has not started
SHARES = 3  # the queued calls are split into at least this many jobs per slot
CALLS_MAX = 5000
MEMORY = 0.5  # weight of the old value in a moving average


class Cost(NamedTuple):
    """The measurements of one job."""

    seconds: float  # run time of a call
    load: float  # mean fraction of a job's size limits that a call used
    way: float  # overhead in seconds, such as imports


class Pace:
    """Tracks the cost of calls per function. Calls are sent singly until the first has finished."""

    def __init__(self) -> None:
        self._known: dict[Hashable, Cost] = {}
        self._round_trip = math.inf  # the shortest request to a gateway

    def learn(self, function: Hashable, cost: Cost) -> None:
        """Longer calls count at once: jobs that are too short only cost some overhead, long ones leave slots idle."""
        before = self._known.get(function, cost)
        seconds, way = (MEMORY * old + (1 - MEMORY) * new
                        for old, new in ((before.seconds, cost.seconds), (before.way, cost.way)))
        self._known[function] = Cost(max(seconds, cost.seconds, 1e-6), cost.load, way)

    def learn_round_trip(self, seconds: float) -> None:
        self._round_trip = min(self._round_trip, seconds)

    def calls(self, function: Hashable, waiting: int, slots: int, taken: int = 0) -> int:
        """Returns the number of calls for the next job.

        waiting   the number of queued calls
        taken     the jobs that were just made; the slots that got none of them share the calls
        """
        if function not in self._known:
            return 1
        cost, slots = self._known[function], max(slots, 1)
        full = self._job_seconds(function, slots) / cost.seconds
        count = max(min(full, waiting / (SHARES * slots)), self.least_calls(function))
        share = math.ceil(waiting / (slots - taken % slots))
        return max(1, int(min(count, share, self._most_calls(function))))

    def least_calls(self, function: Hashable) -> int:
        """Returns the number of calls that is worth the overhead of a job."""
        if function not in self._known:
            return 1
        worth = math.ceil(WORTH_LEAST * self._way(function) / self._known[function].seconds)
        return int(min(worth, self._most_calls(function)))

    def budget(self, function: Hashable, slots: int) -> float:
        return max(BUDGET_SECONDS, 2 * self._job_seconds(function, slots) if function in self._known else 0)

    def _most_calls(self, function: Hashable) -> float:
        return min(CALLS_MAX, 1 / max(self._known[function].load, 1e-6))

    def _job_seconds(self, function: Hashable, slots: int) -> float:
        return max(min(WORTH * self._way(function), JOB_SECONDS_MAX), slots / JOBS_PER_SECOND)

    def _way(self, function: Hashable) -> float:
        return self._known[function].way + max(WAY_SECONDS, self._round_trip if self._round_trip < math.inf else 0)
