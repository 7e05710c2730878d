# SPDX-License-Identifier: Apache-2.0
"""A concurrent.futures.Executor whose calls run on a fleet.

A call is pickled when it is submitted, and then queued. A background thread takes some calls, sends them as one job,
waits for the result and completes their futures. There are more threads than the fleet has slots, so that a free slot
always finds a job.
"""
from __future__ import annotations

import atexit
import concurrent.futures
import functools
import math
import os
import threading
import time
from collections import deque
from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import suppress
from itertools import islice, repeat
from typing import Any, NamedTuple, TypeVar

from .client import Client
from .delivery import Delivery
from .durations import Duration, seconds_of
from .errors import GatewayAway, JobCancelled, Refused
from .pace import Cost, Pace
from .packing import Call, Outcome, Series, Snapshot
from .progress import Progress
from .slots import Slots
from .sources import Version

T = TypeVar("T")
AHEAD = 2  # jobs per slot: one running, one queued
CARRIERS_MIN, CARRIERS_MAX = 4, 500  # threads; the minimum gives an autoscaled fleet a backlog
IDLE_SECONDS = 2  # an idle thread exits after this time, because joblib never shuts an executor down
WAITING_BYTES = 512 * 1024 ** 2  # of pickled, unsent calls; above it, submit() blocks
WAITING_SECONDS = 60  # limit for that: the threads may be in callbacks that need a lock of the submitting thread
SIGNAL_SECONDS = 1  # step of unlimited waits: a Ctrl-C just before a wait, or in another thread, does not end it
ABORT_SECONDS = 3  # how long the cleanup after Ctrl-C may take


class Future(concurrent.futures.Future[T]):
    seconds: float | None = None  # run time of the call on the worker

    def result(self, timeout: float | None = None) -> T:
        """Unlike the base class, also raises an exception that is falsy, such as one with a length of 0."""
        if (error := self.exception(timeout)) is not None:
            try:
                raise error
            finally:
                del error, self  # the traceback would hold them in a cycle
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        end = math.inf if timeout is None else time.monotonic() + timeout
        while (left := end - time.monotonic()) > SIGNAL_SECONDS:
            with suppress(TimeoutError):
                return super().exception(SIGNAL_SECONDS)
        return super().exception(left)


class Waiting(NamedTuple):
    future: Future[Any]
    kind: Hashable
    prepared: tuple[Snapshot, Version] | BaseException  # or why the call cannot be sent
    new_bytes: int = 0
    is_alone: bool = False  # its job failed, so it is retried alone to find the call at fault


class Executor(concurrent.futures.Executor):
    """Runs calls on a fleet.

    url, key     as for Client
    env          the environment on the workers (docs/guide/programs.md). Default: the best match for this Python
    files        files and folders that the functions read or import; imported modules are sent automatically
    initializer  called with initargs on the worker, before the calls of each job
    progress     shows a tqdm progress bar
    patience     seconds to keep retrying a request while no gateway accepts it
    parameters   for each job, such as timeout=60
    """

    def __init__(self, url: str | None = None, key: str | None = None, *, env: str | None = None,
                 files: Iterable[str | os.PathLike[str]] = (), progress: bool = False, patience: Duration = 300,
                 initializer: Callable[..., Any] | None = None, initargs: Iterable[Any] = (),
                 **parameters: Any) -> None:
        self._progress = Progress(progress)
        client = Client(url, key, patience=patience)
        setup = None if initializer is None else functools.partial(initializer, *initargs)
        self._delivery = Delivery(client, env, files, setup, parameters)
        self._slots = Slots(client)
        self._pace = Pace()
        self._calls: deque[Waiting] = deque()
        lock = threading.RLock()  # guards _pace, _calls and the fields below
        self._changed, self._taken = threading.Condition(lock), threading.Condition(lock)
        self._waiting_bytes = 0
        self._threads: list[threading.Thread] = []
        self._idle = 0
        self._is_closed = False
        self._process = os.getpid()
        atexit.register(self.shutdown)

    # -- calls

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        self._wait_for_memory()
        return self.add(Call(fn, args, kwargs))

    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: Duration | None = None,
            chunksize: int = 1, buffersize: int | None = None) -> Iterator[T]:
        """Yields the results in the order of the arguments.

        chunksize    ignored: the number of calls per job follows from their measured duration
        buffersize   how many arguments are read ahead; None reads all at once
        """
        end = None if timeout is None else time.monotonic() + seconds_of(timeout)
        is_steady = buffersize is None and all(type(one) in (list, tuple, range, repeat) for one in iterables)
        futures = self._add_each(fn, zip(*iterables), Series(is_steady))
        return _results(deque(islice(futures, buffersize)), futures, end)

    def _add_each(self, fn: Callable[..., T], arguments: Iterable[tuple[Any, ...]],
                  series: Series) -> Iterator[Future[T]]:
        for args in arguments:
            self._wait_for_memory()
            yield self.add(Call(fn, args, {}), series)

    def add(self, call: Call, series: Series | None = None) -> Future[Any]:
        """Queues a call without blocking. A pickling error goes to its future, as in a process pool."""
        self._check_process()
        future: Future[Any] = Future()
        try:
            prepared = self._delivery.prepare(call, series)
            waiting = Waiting(future, _function_key(call), prepared, prepared[0].new_bytes)
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            waiting = Waiting(future, None, error)
        with self._changed:
            if self._is_closed:
                raise RuntimeError("this executor was shut down: make a new one")
            self._calls.append(waiting)
            self._waiting_bytes += waiting.new_bytes
            self._progress.add()
            self._wake_thread()
        return future

    def _check_process(self) -> None:
        if os.getpid() != self._process:
            raise RuntimeError("this executor was made before a fork, and its threads and connections belong to the "
                               "parent: make a new one in the child")

    def _wait_for_memory(self) -> None:
        if self._waiting_bytes > WAITING_BYTES and threading.current_thread() not in self._threads:
            self._check_process()
            with self._taken:
                self._taken.wait_for(lambda: self._waiting_bytes <= WAITING_BYTES, WAITING_SECONDS)

    def slots(self) -> int:
        """Returns how many calls the fleet can currently run in parallel."""
        self._slots.refresh()
        return self._slots.count

    def forget_arrays(self) -> None:
        """Deletes the uploaded arrays."""
        self._delivery.forget_arrays()

    # -- threads

    def _wake_thread(self) -> None:
        """Wakes an idle thread, or starts a new one. The caller holds the lock."""
        if self._idle:
            self._changed.notify()
        elif len(self._threads) < min(max(AHEAD * self._slots.count + 1, CARRIERS_MIN), CARRIERS_MAX):
            self._threads.append(threading.Thread(target=self._work, name="millrace", daemon=True))
            self._threads[-1].start()

    def _work(self) -> None:
        while calls := self._next_calls():
            try:
                self._run(calls)
            except BaseException as error:  # an unfinished future would block its caller forever
                if isinstance(error, GatewayAway):  # fail the queued calls too; each would wait as long
                    calls += self._take_all_calls()
                self._finish(calls, [Outcome(None, error, None)] * len(calls))

    def _next_calls(self) -> list[Waiting]:
        """Waits for the calls of the next job. An empty list means that this thread should exit."""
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
                        self._wake_thread()  # the fleet may have more slots by now
                    return calls

    def _retire(self) -> None:
        """Removes the current thread. The last one closes the connections."""
        self._threads.remove(threading.current_thread())
        if not self._threads:
            self._delivery.disconnect()

    def _take_calls(self) -> list[Waiting]:
        """Dequeues calls of one function for a job, and drops cancelled ones."""
        first = self._calls[0]
        count = 1 if first.is_alone else self._pace.calls(first.kind, len(self._calls), self._slots.count)
        taken: list[Waiting] = []
        while self._calls and len(taken) < count and _fit_together(first, self._calls[0]):
            one = self._calls.popleft()
            self._waiting_bytes -= one.new_bytes
            if one.is_alone or one.future.set_running_or_notify_cancel():
                taken.append(one)
            else:
                self._progress.done(1)
        self._taken.notify_all()
        return taken

    def _take_all_calls(self) -> list[Waiting]:
        taken: list[Waiting] = []
        with self._changed:
            while self._calls:
                taken += self._take_calls()
        return taken

    # -- a job

    def _run(self, calls: list[Waiting]) -> None:
        if isinstance(calls[0].prepared, BaseException):
            self._finish(calls, [Outcome(None, calls[0].prepared, None)])
            return
        snapshots = [one.prepared[0] for one in calls if isinstance(one.prepared, tuple)]
        try:
            outcomes, cost = self._delivery.run(snapshots, calls[0].prepared[1])
        except (GatewayAway, Refused, JobCancelled):
            raise  # every call would fail the same way
        except Exception:
            if len(calls) == 1:
                raise
            self._run_alone(calls)
            return
        self._finish(calls, outcomes, cost)

    def _run_alone(self, calls: list[Waiting]) -> None:
        """Requeues each call as its own job: one of them was too large or killed the process."""
        with self._changed:
            self._calls.extendleft(one._replace(is_alone=True, new_bytes=0) for one in reversed(calls))
            self._wake_thread()

    def _finish(self, calls: list[Waiting], outcomes: list[Outcome], cost: Cost | None = None) -> None:
        with self._changed:
            if cost:
                self._pace.learn(calls[0].kind, cost)
            self._progress.done(len(calls))
        self._delivery.forget_variables()
        for waiting, outcome in zip(calls, outcomes):
            waiting.future.seconds = outcome.seconds
            with suppress(SystemExit):  # raised by a callback; it would only end this thread
                if outcome.error is not None:
                    waiting.future.set_exception(outcome.error)
                else:
                    waiting.future.set_result(outcome.value)

    # -- shutdown

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stops accepting calls. wait: blocks until all have finished. cancel_futures: cancels unsent calls."""
        atexit.unregister(self.shutdown)
        if os.getpid() != self._process:  # after a fork, the calls and the group are the parent's
            return
        with self._changed:
            self._is_closed = True
            if cancel_futures:
                for waiting in self._calls:
                    waiting.future.cancel()
            self._changed.notify_all()
            threads = self._threads
        if wait:
            for thread in threads:
                while thread.is_alive():
                    thread.join(SIGNAL_SECONDS)
            self._progress.close()
            self._delivery.close()

    def __exit__(self, kind: object, error: BaseException | None, *_: object) -> None:
        """After Ctrl-C, also cancels the running calls."""
        if is_ctrl_c(error):
            self._close_after_ctrl_c()
            return
        try:
            self.shutdown(wait=True)
        except KeyboardInterrupt:
            self._close_after_ctrl_c()
            raise

    def _close_after_ctrl_c(self) -> None:
        """Ctrl-C can leave a lock of `threading` held, which blocks our threads, and so shutdown(), for ever."""
        self.abort()
        cleanup = threading.Thread(target=self.shutdown, name="millrace", daemon=True)
        cleanup.start()
        cleanup.join(ABORT_SECONDS)

    def abort(self) -> None:
        """Stops accepting calls, and cancels both queued and running ones."""
        atexit.unregister(self.shutdown)
        if os.getpid() != self._process:
            return
        self._is_closed = True  # without the lock, which a blocked thread may hold
        for waiting in list(self._calls):
            waiting.future.cancel()
        self._delivery.cancel()


def is_ctrl_c(error: BaseException | None) -> bool:
    """Ctrl-C inside Condition.wait() can surface as the RuntimeError of releasing a lock that is not held."""
    return isinstance(error.__context__ if type(error) is RuntimeError else error, KeyboardInterrupt)


def _function_key(call: Call) -> Hashable:
    """Returns a key for the call's function. Calls with the same key are assumed to take similar time."""
    function: Any = call.function
    while isinstance(function, functools.partial):
        function = function.func
    return getattr(function, "__code__", None) or id(type(function))


def _fit_together(first: Waiting, other: Waiting) -> bool:
    if isinstance(first.prepared, BaseException) or isinstance(other.prepared, BaseException):
        return other is first
    return other is first or (other.prepared[1] is first.prepared[1] and other.is_alone is first.is_alone is False
                              and other.kind == first.kind)


def _results(futures: deque[Future[T]], more: Iterator[Future[T]], end: float | None) -> Iterator[T]:
    """Yields the results in order, and submits one more call after each. Cancels the rest when it is closed."""
    try:
        while futures:
            result = futures[0].result(None if end is None else end - time.monotonic())
            futures.popleft()
            futures.extend(islice(more, 1))
            yield result
    finally:
        for future in futures:
            future.cancel()
