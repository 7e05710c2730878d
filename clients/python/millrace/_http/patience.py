# SPDX-License-Identifier: Apache-2.0
"""How long a failing request is retried, and when an outage is reported.

    patience= is given                                  that time
    inside `with Wait()`, and a gateway has answered    300 s
    otherwise                                           10 s

Inside `with bounded()`, that time counts from the start of the block, or from the fleet's last answer.

So a wrong address fails soon. The timeout of a Wait ends the retries earlier. cli/patience.h has the same times.
"""
from __future__ import annotations

import logging
import math
import random
import time
from collections.abc import Callable, Iterator
from concurrent.futures import CancelledError
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NoReturn

from ..durations import Duration, seconds_of
from ..errors import GatewayAway, OutageTimeout

REQUEST_SECONDS, WAITING_SECONDS = 10, 300
POLL_SECONDS = 50  # gateways answer after 55, proxies give up after 60
PAUSE_SECONDS, PAUSE_MAX_SECONDS = 0.1, 3.0
GRACE_SECONDS = 1  # added to a timeout: the last long poll ends only then, and timeout=0 needs a request too
CLEANUP_SECONDS = 3
UNREPORTED_SECONDS = 0.5  # a shorter failure is not reported
RECOVERED_SECONDS = 10  # after this time without a failure, the next one is a new outage

_wait: ContextVar[Wait | None] = ContextVar("wait", default=None)
_began: ContextVar[float | None] = ContextVar("began", default=None)
_is_unwanted: ContextVar[Callable[[], bool]] = ContextVar("is_unwanted", default=lambda: False)


class Wait:
    """A wait for accepted work, whose timeout starts now. It applies to the requests in its `with` blocks.

    awaited completes "waits for". A generator must not yield inside such a block. Once a request has given up, the
    block's further requests fail at once: a loop that ignores errors would otherwise wait again for each.
    """

    def __init__(self, awaited: str, timeout: Duration | None = None) -> None:
        self.awaited = awaited
        self.until = math.inf if timeout is None else time.monotonic() + seconds_of(timeout)
        self.fault: GatewayAway | None = None

    def __enter__(self) -> Wait:
        self._token = _wait.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        self.fault = None
        _wait.reset(self._token)

    def polls(self) -> Iterator[float]:
        """Yields the seconds of each long poll, until the timeout has passed."""
        while True:
            yield round(min(max(self.until - time.monotonic(), 0), POLL_SECONDS), 3)
            if time.monotonic() >= self.until:
                return


@contextmanager
def cleanup(is_urgent: bool, remedy: str = "") -> Iterator[None]:
    """If urgent, as after Ctrl-C, an outage ends the block within seconds, and logs the remedy instead of raising."""
    if not is_urgent:
        yield
        return
    with Wait("the cleanup", CLEANUP_SECONDS) as wait:
        try:
            yield
        except GatewayAway as fault:
            wait.fault = fault
        if wait.fault and remedy:
            logging.getLogger("millrace").warning("millrace: the fleet does not answer; %s", remedy)


@contextmanager
def abandoned_when(is_unwanted: Callable[[], bool]) -> Iterator[None]:
    """For a background thread, which Ctrl-C does not reach: its requests then raise instead of making an attempt."""
    token = _is_unwanted.set(is_unwanted)
    try:
        yield
    finally:
        _is_unwanted.reset(token)


@contextmanager
def bounded() -> Iterator[None]:
    """For a web request: the patience includes waits for a lock, a thread, a silent gateway or a quota."""
    token = _began.set(_began.get() or time.monotonic())
    try:
        yield
    finally:
        _began.reset(token)


def raise_if_abandoned() -> None:
    if _is_unwanted.get()():
        raise CancelledError


class Patience:
    """The state that all requests of a client share."""

    def __init__(self, fixed_seconds: float | None) -> None:
        self._fixed_seconds = fixed_seconds
        self.has_reached_fleet = False
        self.failing_since = math.inf  # the first failure after the last success
        self.answered_at = self._same_outage_until = -math.inf

    def seconds(self) -> float:
        if self._fixed_seconds is not None:
            return self._fixed_seconds
        return WAITING_SECONDS if _wait.get() and self.has_reached_fleet else REQUEST_SECONDS

    def note_answer(self, status: int) -> None:
        """Call for a gateway's answer, but not for the error page of a proxy."""
        self.has_reached_fleet = True
        if status < 500:
            self.failing_since, self.answered_at = math.inf, time.monotonic()

    def report_once(self, reason: str, pause: float = 0) -> None:
        now = time.monotonic()
        until, self._same_outage_until = self._same_outage_until, now + pause + RECOVERED_SECONDS
        if now >= until:
            logging.getLogger("millrace").warning("millrace waits for %s: %s", _awaited(), reason)


class Retries:
    """The backoff of one request."""

    def __init__(self, patience: Patience, gateways: int) -> None:
        self._patience, self._gateways = patience, gateways
        self._since = time.monotonic()
        self._failures = 0
        wait = _wait.get()
        if wait and wait.fault:
            raise wait.fault
        self.deadline = max(wait.until, self._since) + GRACE_SECONDS if wait else math.inf
        self._began = None if wait else _began.get()
        if self._began:
            now, self._since = self._since, max(self._began, patience.answered_at)
            self.deadline = max(self._since + patience.seconds(), now) + GRACE_SECONDS

    def may_wait_for_quota(self, seconds: float) -> bool:
        return not self._began or time.monotonic() + seconds - self._began <= self._patience.seconds()

    def pause_or_raise(self, fault: GatewayAway, retry_after: float | None) -> None:
        """Sleeps until the next attempt. An untried gateway is always tried, at once."""
        patience, now = self._patience, time.monotonic()
        if not self._failures and patience.has_reached_fleet and not self._began:  # a long poll does not count
            self._since = now
        patience.failing_since = min(patience.failing_since, now)
        self._failures += 1
        if self._failures < self._gateways:
            return
        pause, seconds = self._next_pause(retry_after), patience.seconds()
        if now + pause - self._since > seconds:
            _give_up(fault)
        if now + pause - self._since >= UNREPORTED_SECONDS:
            limit = min(seconds, round(self.deadline - self._since, 0))
            patience.report_once(f"{str(fault).rstrip('.')}; trying again for up to {limit:g} s", pause)
        time.sleep(max(min(pause, self.deadline - now), 0))
        if now + pause >= self.deadline:
            if now - patience.failing_since > seconds:  # ends a loop that waits again after each TimeoutError
                _give_up(fault)
            _give_up(OutageTimeout(f"the wait for {_awaited()} has timed out: {fault}"))

    def _next_pause(self, retry_after: float | None) -> float:
        rounds, rest = divmod(self._failures, self._gateways)
        if rest:
            return 0
        growing = min(PAUSE_SECONDS * 2 ** min(rounds - 1, 10), PAUSE_MAX_SECONDS)
        return retry_after or random.SystemRandom().uniform(growing / 2, growing)  # leaves a seeded generator alone


def _give_up(fault: GatewayAway) -> NoReturn:
    if wait := _wait.get():
        wait.fault = fault
    raise fault


def _awaited() -> str:
    wait = _wait.get()
    return wait.awaited if wait else "the fleet"
