# SPDX-License-Identifier: Apache-2.0
"""How many workers there should be: what KEDA and the HPA compute in a cluster.

    wanted = ceil(sum over kinds of the slots that the gateway asks for / slots per worker), within bounds

It grows at once and shrinks to the largest number wanted within the last
seconds (stabilisation), so that a short lull does not cost the next burst its
workers. Pure arithmetic: the caller brings the numbers and the time.
"""

from collections import deque

STABILISATION_SECONDS = 10.0
HORIZON_SECONDS = 2  # for the gateway; short, because a worker starts at once and costs nothing


def workers_wanted(demands, slots, least, most):
    """demands: {kind: {"slots": n}}, as GET /scaling gives them."""
    needed = sum(demand["slots"] for demand in demands.values() if not demand.get("standby"))
    if any(demand.get("standby") for demand in demands.values()):
        needed = max(needed, 1)  # local workers serve all kinds, so one stands by for all
    return max(least, min(most, -(-needed // slots)))


class Stabiliser:
    def __init__(self, seconds=STABILISATION_SECONDS):
        self._seconds = seconds
        self._samples = deque()  # (time, wanted), oldest first

    def target(self, now, wanted):
        """The number to run now. now: monotonic seconds, never earlier than in the call before."""
        self._samples.append((now, wanted))
        while self._samples[0][0] < now - self._seconds:
            self._samples.popleft()
        return max(count for _, count in self._samples)


def surplus_first(workers, stats_workers):
    """workers (any objects with a pid), in the order in which they may go: idle ones, then the youngest."""
    busy = {worker["pid"]: worker["busy"] for worker in stats_workers}
    youngest_first = reversed(workers)
    return sorted(youngest_first, key=lambda worker: busy.get(worker.pid, 0))
