# SPDX-License-Identifier: Apache-2.0
"""Tracks how many calls the fleet can run in parallel, which changes as it scales."""
from __future__ import annotations

import math
import time
import warnings
from contextlib import suppress

from ..client import Client
from ..errors import GatewayAway
from ..group import Group

SECONDS = 5  # how long a count is cached
START_SECONDS = 30  # a fleet that scales from zero usually has a worker by then
BREAK_SECONDS = 20  # after a longer time between two checks, the calls have not been waiting throughout


class Slots:
    def __init__(self, client: Client, limit: int | None) -> None:
        """limit: max_workers of the Executor."""
        self._client, self.limit = client, limit
        self._next = 0.0
        self.count = 0
        self._checked = -math.inf
        self._warn_at = math.inf
        self.refresh()

    def check_while_waiting(self) -> None:
        """Call every few seconds while calls wait. Warns once if they have had no worker for START_SECONDS."""
        self.refresh()
        now = time.monotonic()
        if self.count or now - self._checked > BREAK_SECONDS:
            self._warn_at = now + START_SECONDS
        self._checked = now
        if now >= self._warn_at:
            self._warn_at = math.inf
            warnings.warn("no worker of the fleet takes functions now; the calls wait until one does", stacklevel=1)

    def check_group(self, group: Group) -> None:
        """The same for a named map, whose record is fresh."""
        if group.record["jobs"]["pending"] and not group.record["jobs"]["in-progress"]:
            self.check_while_waiting()

    def refresh(self) -> None:
        if time.monotonic() < self._next:
            return
        self._next = time.monotonic() + SECONDS
        with suppress(GatewayAway):  # keep the last count
            workers = self._client.call("GET", "/stats").json()["workers"]  # the role `submit` cannot read /workers
            count = sum(worker["slots"] for worker in workers if "run" in worker["kinds"])
            self.count = min(count, self.limit or count)
