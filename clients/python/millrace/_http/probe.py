# SPDX-License-Identifier: Apache-2.0
"""Asks /readyz why a request is silent.

A healthy long poll is as silent as a request that the gateway holds while Redis is away, or as a gateway that hangs.
Only a second request can tell them apart.
"""
from __future__ import annotations

import math
import time

from .connections import Connections, Lost, Request, read
from .silence import TICK_SECONDS

SILENT_SECONDS = 2  # before each probe
ANSWER_SECONDS = 2.5  # for its answer; the sum stays below 5 s
NO_ANSWER, NO_REDIS = "does not answer", "cannot reach its Redis"
USER_AGENT = {"User-Agent": "millrace-python/2"}  # gateways take the bare name for a release before 0.4.0
REQUEST = Request("GET", "/readyz", USER_AGENT)


class Probe:
    """All threads share the probes of a gateway. These have no key, so they do not count against its rate."""

    def __init__(self, gateway: Connections) -> None:
        self._gateway = gateway
        self._next = -math.inf
        self._finding: str | None = None

    def find_outage(self) -> str | None:
        """Returns NO_ANSWER, NO_REDIS or None."""
        if time.monotonic() >= self._next:
            self._next, self._finding = time.monotonic() + ANSWER_SECONDS, None
            self._finding = self._ask()
            self._next = time.monotonic() + SILENT_SECONDS - TICK_SECONDS / 2
        return self._finding

    def _ask(self) -> str | None:
        """Other errors are ignored: a stopping gateway still answers its requests, and a proxy may hide /readyz."""
        try:
            with self._gateway.answer_to(REQUEST, _limit_silence, _limit_silence) as response:
                return NO_REDIS if b'"store-down"' in read(response) else None  # a warning, or an error's code
        except Lost as lost:
            return NO_ANSWER if isinstance(lost.__cause__, TimeoutError) else None


def _limit_silence(seconds: float) -> None:
    if seconds >= ANSWER_SECONDS:
        raise TimeoutError
