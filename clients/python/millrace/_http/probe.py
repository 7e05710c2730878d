# SPDX-License-Identifier: Apache-2.0
"""Asks /readyz why a request is silent, and /healthz why it may have been refused.

A healthy long poll is as silent as a request that the gateway holds while Redis is away, or as a gateway that hangs.
Only a second request can tell them apart.
"""
from __future__ import annotations

import json
import math
import re
import time
from contextlib import suppress

from .._version import __version__
from ..errors import MillraceError, Refused, add_note
from .connections import Connections, Lost, Request, read
from .silence import TICK_SECONDS

SILENT_SECONDS = 2  # before each probe
ANSWER_SECONDS = 2.5  # for its answer; the sum stays below 5 s
VERSION_SECONDS = 60  # for so long the gateway's version is not asked again
UNKNOWN = "bad-parameter", "not-found"  # also for a parameter or route that a gateway is too old to know
NO_ANSWER, NO_REDIS = "does not answer", "cannot reach its Redis"
USER_AGENT = {"User-Agent": f"millrace-python/{__version__}"}


class Probe:
    """All threads share the probes of a gateway. These have no key, so they do not count against its rate."""

    def __init__(self, gateway: Connections) -> None:
        self._gateway = gateway
        self._next = -math.inf
        self._finding: str | None = None
        self._version, self._version_until = __version__, -math.inf

    def find_outage(self) -> str | None:
        """Returns NO_ANSWER, NO_REDIS or None."""
        if time.monotonic() >= self._next:
            self._next, self._finding = time.monotonic() + ANSWER_SECONDS, None
            self._finding = self._ask()
            self._next = time.monotonic() + SILENT_SECONDS - TICK_SECONDS / 2
        return self._finding

    def explain(self, error: MillraceError) -> None:
        """Adds a note if the gateway is older than this package, and that may be the cause."""
        if isinstance(error, Refused) and (error.code not in UNKNOWN or error.subject):
            return
        if time.monotonic() >= self._version_until:
            self._version_until = time.monotonic() + VERSION_SECONDS
            with suppress(Lost, ValueError, LookupError, TypeError):
                self._version = str(json.loads(self._get("/healthz"))["version"])
        if _numbers(self._version) < _numbers(__version__):
            add_note(error, f"The fleet has Millrace {self._version}, and this client {__version__}. If the request "
                            "needs a newer feature, upgrade the fleet.")

    def _ask(self) -> str | None:
        """Other errors are ignored: a stopping gateway still answers its requests, and a proxy may hide /readyz."""
        try:
            return NO_REDIS if b'"store-down"' in self._get("/readyz") else None  # a warning, or an error's code
        except Lost as lost:
            return NO_ANSWER if isinstance(lost.__cause__, TimeoutError) else None

    def _get(self, path: str) -> bytes:
        with self._gateway.answer_to(Request("GET", path, USER_AGENT), _limit_silence, _limit_silence) as response:
            return read(response)


def _numbers(version: str) -> list[int]:
    return [int(digits) for digits in re.findall(r"[0-9]+", version)]


def _limit_silence(seconds: float) -> None:
    if seconds >= ANSWER_SECONDS:
        raise TimeoutError
