# SPDX-License-Identifier: Apache-2.0
"""A concurrent.futures.Executor whose calls run on a fleet.

Calls wait here until a thread, a *carrier*, takes some of them, sends them as one job, waits for its result and hands
that out. There are somewhat more carriers than the fleet has slots, so that a slot always finds the next job.
"""
from __future__ import annotations

import atexit
import concurrent.futures
import functools
import os
import threading
import time
from collections import deque
from collections.abc import Callable, Hashable, Iterable, Iterator
from itertools import islice
from typing import Any, NamedTuple, Optional, TypeVar

from .arrays import Seen
from .client import Client
from .delivery import Delivery
from .errors import GatewayAway, JobCancelled, Refused
from .pace import Cost, Pace
from .packing import Call, Outcome
from .progress import Progress
from .slots import Slots

T = TypeVar("T")
AHEAD = 2  # jobs for each slot: one that runs, and the next
CARRIERS_MIN, CARRIERS_MAX = 4, 500  # the first so that a fleet that grows with its backlog has some
IDLE_SECONDS = 2  # then a carrier ends: joblib never says that it has done with an executor


class Future(concurrent.futures.Future[T]):
    seconds: float | None = None  # that the call itself took


class Waiting(NamedTuple):
    future: Future[Any]
    call: Call
    seen: Optional[Seen]  # shared by calls between which no array changes (arrays.py)
    is_alone: bool = False  # the job that it was in has failed: this tells whose fault it was


class Executor(concurrent.futures.Executor):
    """
    url, key     of the fleet, as for Client
    env          the environment on the workers (docs/programs.md); else the first with this version of Python
    files        files and folders that the functions read or import; what this program has imported is sent anyway
    progress     shows a progress bar, with tqdm
    patience     seconds for which a request is repeated while no gateway can take it
    parameters   of each job, such as timeout=60
    """

    def __init__(self, url: str | None = None, key: str | None = None, *, env: str | None = None,
                 files: Iterable[str | os.PathLike[str]] = (), progress: bool = False, patience: float = 300,
                 **parameters: Any) -> None:
        self._progress = Progress(progress)
        client = Client(url, key, patience=patience)
        self._delivery = Delivery(client, env, files, parameters)
        self._slots = Slots(client)
        self._pace = Pace()
        self._calls: deque[Waiting] = deque()
        self._changed = threading.Condition()  # for all below, and for the two above
        self._carriers: list[threading.Thread] = []
        self._idle = 0
        self._is_closed = False
        atexit.register(self.shutdown)

    # -- calls

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        return self.add(Call(fn, args, kwargs), None)

    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: float | None = None,
            chunksize: int = 1, buffersize: int | None = None) -> Iterator[T]:
        """The results in the order of the arguments.

        chunksize    means nothing: how many calls make a job is measured
        buffersize   how many arguments are read ahead; None: all of them, at once
        """
        seen: Seen = {}
        futures = (self.add(Call(fn, args, {}), seen) for args in zip(*iterables))
        return _results(deque(islice(futures, buffersize)), futures,
                        None if timeout is None else time.monotonic() + timeout)

    def add(self, call: Call, seen: Seen | None) -> Future[Any]:
        """seen: shared by calls between which no array changes (arrays.py)."""
        future: Future[Any] = Future()
        with self._changed:
            if self._is_closed:
                raise RuntimeError("this executor was shut down: make a new one")
            self._calls.append(Waiting(future, call, seen))
            self._progress.add()
            self._wake_carrier()
        return future

    def slots(self) -> int:
        """How many calls the fleet can run now at the same time."""
        self._slots.refresh()
        return self._slots.count

    def forget_arrays(self) -> None:
        """Those that were uploaded are not needed again."""
        self._delivery.forget_arrays()

    # -- carriers

    def _wake_carrier(self) -> None:
        """One that waits, or a new one."""
        if self._idle:
            self._changed.notify()
        elif len(self._carriers) < min(max(AHEAD * self._slots.count + 1, CARRIERS_MIN), CARRIERS_MAX):
            self._carriers.append(threading.Thread(target=self._carry, name="millrace", daemon=True))
            self._carriers[-1].start()

    def _carry(self) -> None:
        while calls := self._next_calls():
            try:
                self._run(calls)
            except Exception as error:
                if isinstance(error, GatewayAway):  # the others would wait as long, one after the other
                    calls += self._take_all_calls()
                self._finish(calls, [Outcome(None, error, None)] * len(calls))

    def _next_calls(self) -> list[Waiting]:
        """Those of the next job; empty when this carrier is to end."""
        self._slots.refresh()
        with self._changed:
            while True:
                while not self._calls and not self._is_closed:
                    self._idle += 1
                    is_woken = self._changed.wait(IDLE_SECONDS)
                    self._idle -= 1
                    if not (is_woken or self._calls or self._is_closed):
                        self._retire()
                        return []
                if not self._calls:
                    return []
                calls = self._take_calls()
                if calls:
                    if self._calls:
                        self._wake_carrier()  # the fleet may have more slots by now
                    return calls

    def _retire(self) -> None:
        """The carrier that calls it; with the last one the connections go."""
        self._carriers.remove(threading.current_thread())
        if not self._carriers:
            self._delivery.disconnect()

    def _take_calls(self) -> list[Waiting]:
        """Some of one function, without those that were cancelled."""
        first = self._calls[0]
        count = 1 if first.is_alone else self._pace.calls(_kind(first.call), len(self._calls), self._slots.count)
        taken: list[Waiting] = []
        while self._calls and len(taken) < count and _fit_together(first, self._calls[0]):
            one = self._calls.popleft()
            if one.is_alone or one.future.set_running_or_notify_cancel():
                taken.append(one)
            else:
                self._progress.done(1)
        return taken

    def _take_all_calls(self) -> list[Waiting]:
        taken: list[Waiting] = []
        with self._changed:
            while self._calls:
                taken += self._take_calls()
        return taken

    # -- a job

    def _run(self, calls: list[Waiting]) -> None:
        try:
            outcomes, cost = self._delivery.run([one.call for one in calls], calls[0].seen)
        except (GatewayAway, Refused, JobCancelled):
            raise  # it would be the same for each of them
        except Exception:
            if len(calls) == 1:
                raise
            self._run_alone(calls)
            return
        if len(calls) > 1 and any(one.seconds is None for one in outcomes):
            self._run_alone(calls)
        else:
            self._finish(calls, outcomes, cost)

    def _run_alone(self, calls: list[Waiting]) -> None:
        """One of them cannot be sent or read, or has ended the process: the others must not suffer."""
        with self._changed:
            self._calls.extendleft(one._replace(is_alone=True) for one in reversed(calls))
            self._wake_carrier()

    def _finish(self, calls: list[Waiting], outcomes: list[Outcome], cost: Cost | None = None) -> None:
        with self._changed:
            if cost:
                self._pace.learn(_kind(calls[0].call), cost)
            self._progress.done(len(calls))
        for waiting, outcome in zip(calls, outcomes):
            waiting.future.seconds = outcome.seconds
            if outcome.error:
                waiting.future.set_exception(outcome.error)
            else:
                waiting.future.set_result(outcome.value)

    # -- the end

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """No more calls are taken. wait: returns when all have ended. cancel_futures: those that were not sent are
        cancelled."""
        atexit.unregister(self.shutdown)
        with self._changed:
            self._is_closed = True
            if cancel_futures:
                for waiting in self._calls:
                    waiting.future.cancel()
            self._changed.notify_all()
            carriers = self._carriers
        if wait:
            for carrier in carriers:
                carrier.join()
            self._progress.close()
            self._delivery.close()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """After Ctrl-C nobody waits for the results: what runs is cancelled, too."""
        if kind is KeyboardInterrupt:
            self._abort()
        try:
            self.shutdown(wait=True)
        except KeyboardInterrupt:
            self._abort()
            raise

    def _abort(self) -> None:
        self.shutdown(wait=False, cancel_futures=True)
        self._delivery.cancel()


def _kind(call: Call) -> Hashable:
    """Calls of one kind take about the same time."""
    function: Any = call.function
    while isinstance(function, functools.partial):
        function = function.func
    return getattr(function, "__code__", None) or id(type(function))


def _fit_together(first: Waiting, other: Waiting) -> bool:
    return other is first or (other.seen is first.seen and other.is_alone is first.is_alone is False
                              and _kind(other.call) == _kind(first.call))


def _results(futures: deque[Future[T]], more: Iterator[Future[T]], end: float | None) -> Iterator[T]:
    """Of each, as it is asked for; then one more is begun. Those that nobody asks for are cancelled."""
    try:
        while futures:
            result = futures[0].result(None if end is None else end - time.monotonic())
            futures.popleft()
            futures.extend(islice(more, 1))
            yield result
    finally:
        for future in futures:
            future.cancel()
