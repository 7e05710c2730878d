# SPDX-License-Identifier: Apache-2.0
"""Splits a timeout into long polls."""
from __future__ import annotations

import time
from collections.abc import Iterator

from .durations import Duration, seconds_of

POLL_SECONDS = 50  # gateways answer after 55, proxies give up after 60


def polls(timeout: Duration | None) -> Iterator[float]:
    """Yields the wait of each request, until `timeout` seconds have passed; forever if it is None."""
    until = None if timeout is None else time.monotonic() + seconds_of(timeout)
    while True:
        left = POLL_SECONDS if until is None else until - time.monotonic()
        yield round(min(max(left, 0), POLL_SECONDS), 3)
        if until is not None and time.monotonic() >= until:
            return
