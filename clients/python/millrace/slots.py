# SPDX-License-Identifier: Apache-2.0
"""Tracks how many calls the fleet can run in parallel, which changes as it scales."""
from __future__ import annotations

import time
import warnings
from contextlib import suppress
from typing import TYPE_CHECKING

from .errors import GatewayAway

if TYPE_CHECKING:
    from .client import Client

SECONDS = 5  # how long a count is cached


class Slots:
    def __init__(self, client: Client, limit: int | None) -> None:
        """limit: max_workers of the Executor."""
        self._client, self.limit = client, limit
        self._next = 0.0
        self.count = 0
        self.refresh()
        if not self.count:
            warnings.warn("no worker of the fleet takes functions now; the calls wait until one does", stacklevel=4)

    def refresh(self) -> None:
        if time.monotonic() < self._next:
            return
        self._next = time.monotonic() + SECONDS
        with suppress(GatewayAway):  # keep the last count
            workers = self._client.call("GET", "/stats").json()["workers"]  # the role `submit` cannot read /workers
            count = sum(worker["slots"] for worker in workers if "run" in worker["kinds"])
            self.count = min(count, self.limit or count)
