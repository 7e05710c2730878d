# SPDX-License-Identifier: Apache-2.0
"""multiprocessing.Pool on a fleet. A task of the pool, which is one call or one chunk of a map, is a call of an
Executor."""
from __future__ import annotations

import atexit
import functools
import math
import os
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import Future
from contextlib import suppress
from itertools import chain, islice
from typing import Any, Generic, TypeVar

from ._executor import threads
from ._pickles.records import Call, Series
from .executor import Executor
from .futures import SIGNAL_SECONDS
from .rebuild import call_each

T = TypeVar("T")
Callback = Callable[[Any], object] | None
TASKS_PER_SLOT, TASKS_MIN = 4, 1000  # how many chunks a map has by default, and how many an imap reads ahead


class Pool:
    """Runs calls on a fleet, with the methods of multiprocessing.Pool.

    processes   the most calls that run at once. Default: all slots of the fleet
    context     ignored
    options     as for Executor, such as url= or files=
    """

    def __init__(self, processes: int | None = None, initializer: Callable[..., object] | None = None,
                 initargs: Iterable[Any] = (), maxtasksperchild: int | None = None, context: object = None,
                 **options: Any) -> None:
        if processes is not None and processes < 1:
            raise ValueError("Number of processes must be at least 1")
        if maxtasksperchild is not None and (not isinstance(maxtasksperchild, int) or maxtasksperchild < 1):
            raise ValueError("maxtasksperchild must be a positive int or None")
        self._executor = Executor(max_workers=processes, initializer=initializer, initargs=initargs,
                                  max_tasks_per_child=maxtasksperchild, **options).__enter__()
        self._is_closed = self._is_terminated = False
        self._changed = threading.Condition()  # guards _unfinished
        self._unfinished: dict[Any, object] = {}  # futures with their results; iterators that still read their input
        self._callbacks = threading.RLock()  # a local pool runs one callback at a time
        self._process = os.getpid()
        atexit.register(self.terminate)  # a local pool does not wait for its tasks at exit either

    @property
    def _processes(self) -> int:
        """Programs read this attribute of a local pool for lack of a public one."""
        return self._executor._max_workers

    def __reduce__(self) -> Any:
        raise NotImplementedError("pool objects cannot be passed between processes or pickled")

    # -- calls

    def apply(self, func: Callable[..., T], args: Iterable[Any] = (), kwds: Mapping[str, Any] | None = None) -> T:
        result: AsyncResult[T] = self.apply_async(func, args, kwds)
        return self._get(result)

    def apply_async(self, func: Callable[..., T], args: Iterable[Any] = (), kwds: Mapping[str, Any] | None = None,
                    callback: Callback = None, error_callback: Callback = None) -> AsyncResult[T]:
        self._check_running()
        result: AsyncResult[T] = AsyncResult(self, 1, lambda values: values[0], callback, error_callback)
        self._add(Call(func, tuple(args), dict(kwds or {})), None, result, 0)
        return result

    def map(self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int | None = None) -> list[T]:
        return self._get(self.map_async(func, iterable, chunksize))

    def map_async(self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int | None = None,
                  callback: Callback = None, error_callback: Callback = None) -> AsyncResult[list[T]]:
        return self.starmap_async(func, zip(iterable), chunksize, callback, error_callback)

    def starmap(self, func: Callable[..., T], iterable: Iterable[Iterable[Any]],
                chunksize: int | None = None) -> list[T]:
        return self._get(self.starmap_async(func, iterable, chunksize))

    def starmap_async(self, func: Callable[..., T], iterable: Iterable[Iterable[Any]], chunksize: int | None = None,
                      callback: Callback = None, error_callback: Callback = None) -> AsyncResult[list[T]]:
        self._check_running()
        items = list(iterable)
        if chunksize is None or not items:
            chunksize = max(1, math.ceil(len(items) / self._many_tasks()))
        chunks = list(_chunks(items, chunksize))
        result: AsyncResult[list[T]] = AsyncResult(self, len(chunks), lambda values: list(chain(*values)),
                                                   callback, error_callback)
        series = Series(is_steady=True)
        try:
            for place, chunk in enumerate(chunks):
                self._add(Call(call_each, (func, chunk), {}), series, result, place)
        except BaseException as error:
            self._cancel_if_ctrl_c(error, result)
            raise
        finally:
            self._executor._session.delivery.end_calls(series)
        return result

    def _get(self, result: AsyncResult[T]) -> T:
        try:
            result.wait()
        except BaseException as error:
            self._cancel_if_ctrl_c(error, result)
            raise
        return result.get()

    def _cancel_if_ctrl_c(self, error: BaseException, result: AsyncResult[Any]) -> None:
        tasks = [task for task, owner in self._unfinished.copy().items() if owner is result]
        self._executor._session.dispatcher.cancel_if_ctrl_c(error, tasks)

    def imap(self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int = 1) -> IMapIterator[T]:
        return self._imap(func, iterable, chunksize, IMapIterator(is_ordered=True))

    def imap_unordered(self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int = 1) -> IMapIterator[T]:
        return self._imap(func, iterable, chunksize, IMapIterator(is_ordered=False))

    def _imap(self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int,
              results: IMapIterator[T]) -> IMapIterator[T]:
        """A thread reads the input, which may be endless or wait for the results."""
        self._check_running()
        chunks = _chunks(((item,) for item in iterable), chunksize)
        calls = (Call(call_each, (func, chunk), {}) for chunk in chunks)
        series, delivery = Series(is_steady=False), self._executor._session.delivery
        first = list(islice(iterable, chunksize)) if type(iterable) in (list, tuple) else []
        with suppress(Exception):  # each task reports what cannot be pickled
            delivery.prepare(Call(call_each, (func, first), {}), series)  # reads the globals now
        delivery.snapshots.pin(series)
        with self._changed:
            self._unfinished[results] = None
        threading.Thread(target=self._feed, args=(calls, series, results), name="millrace-imap", daemon=True).start()
        return results

    def _feed(self, calls: Iterator[Call], series: Series, results: IMapIterator[Any]) -> None:
        ahead, place = self._many_tasks(), 0
        try:
            for call in calls:
                self._add(call, series, results, place)
                place += 1
                results._wait_for_finished(place - ahead)
        except BaseException as error:  # from the input, or after terminate()
            failed: Future[Any] = Future()
            failed.set_exception(error)
            results._set(place, failed)
            place += 1
        self._forget(results)
        self._executor._session.delivery.end_calls(series)
        results._set_length(place)

    def _many_tasks(self) -> int:
        """Enough to keep all slots busy, also if the fleet grows. The Executor puts short tasks into one job."""
        return max(TASKS_MIN, TASKS_PER_SLOT * self._processes)

    def _add(self, call: Call, series: Series | None, result: AsyncResult[Any] | IMapIterator[Any], place: int) -> None:
        self._executor._session.dispatcher.wait_for_memory()
        future = self._executor.add(call, series)
        with self._changed:
            self._unfinished[future] = result
        future.add_done_callback(functools.partial(result._set, place))
        future.add_done_callback(self._forget)

    def _forget(self, finished: object) -> None:
        with self._changed:
            self._unfinished.pop(finished, None)
            if not self._unfinished:
                self._changed.notify_all()

    def _call_back(self, callback: Callback, value: object) -> None:
        if callback:
            with self._callbacks:
                if not self._is_terminated:
                    callback(value)

    # -- shutdown

    def _check_running(self) -> None:
        if self._is_closed:
            raise ValueError("Pool not running")

    def close(self) -> None:
        """Accepts no more tasks."""
        self._is_closed = True

    def terminate(self) -> None:
        """Cancels all tasks, also the running ones. Their results raise an error, and their callbacks do not run."""
        if self._is_terminated or os.getpid() != self._process:
            return
        self._is_closed = self._is_terminated = True
        atexit.unregister(self.terminate)
        has_tasks = not all(isinstance(one, Future) and one.done() for one in list(self._unfinished))
        if threads.is_ours():  # in a callback, which the Executor's shutdown would wait for
            self._executor.abort()
        else:
            dispatcher = self._executor._session.dispatcher
            dispatcher.close_or_abort(has_tasks or dispatcher.was_interrupted)

    def join(self) -> None:
        """Waits for the tasks and their callbacks. Call close() or terminate() first."""
        if not self._is_closed:
            raise ValueError("Pool is still running")
        with self._changed:
            _wait(self._changed, lambda: self._is_terminated or not self._unfinished, None)
        if not self._is_terminated:
            self._executor.shutdown()
        atexit.unregister(self.terminate)

    def __enter__(self) -> Pool:
        self._check_running()
        return self

    def __exit__(self, *_: object) -> None:
        self.terminate()


class AsyncResult(Generic[T]):
    """The result of some tasks. It is ready when all have ended, even if one has failed, and its callback has run."""

    def __init__(self, pool: Pool, tasks: int, combine: Callable[[list[Any]], T], callback: Callback,
                 error_callback: Callback) -> None:
        self._pool, self._combine = pool, combine
        self._callback, self._error_callback = callback, error_callback
        self._changed = threading.Condition()
        self._values: list[Any] = [None] * tasks
        self._error: BaseException | None = None  # the first to arrive
        self._missing = tasks
        self._is_ready = not tasks
        if not tasks:  # a local pool runs no callback for an empty map
            self._value = combine([])

    def ready(self) -> bool:
        return self._is_ready

    def successful(self) -> bool:
        if not self._is_ready:
            raise ValueError(f"{self!r} not ready")
        return self._error is None

    def wait(self, timeout: float | None = None) -> None:
        with self._changed:
            _wait(self._changed, self.ready, timeout)

    def get(self, timeout: float | None = None) -> T:
        """Raises the task's exception, or multiprocessing.TimeoutError."""
        self.wait(timeout)
        if not self._is_ready:
            raise timeout_error()
        if self._error is not None:
            raise self._error
        return self._value

    def _set(self, place: int, task: Future[Any]) -> None:
        with self._changed:
            try:
                self._values[place] = task.result()
            except BaseException as error:
                self._error = error if self._error is None else self._error
            self._missing -= 1
            if self._missing:
                return
        try:
            if self._error is None:
                self._value = self._combine(self._values)
                self._pool._call_back(self._callback, self._value)
            else:
                self._pool._call_back(self._error_callback, self._error)
        finally:
            with self._changed:
                self._values, self._is_ready = [], True
                self._changed.notify_all()


class IMapIterator(Iterator[T]):
    """Yields the results of an imap. It raises the exception of a failed task, and can be continued after that."""

    def __init__(self, is_ordered: bool) -> None:
        self._is_ordered = is_ordered
        self._changed = threading.Condition()
        self._tasks: dict[int, Future[list[T]]] = {}  # finished and unread, by their place in the output
        self._values: deque[T] = deque()  # the rest of the task that was read last
        self._finished = self._read = 0
        self._length: int | None = None  # the number of tasks, once the input has ended

    def next(self, timeout: float | None = None) -> T:
        """Raises multiprocessing.TimeoutError if no result arrives in time."""
        with self._changed:
            if not _wait(self._changed, self._can_go_on, timeout):
                raise timeout_error()
            if not self._values:
                if self._read == self._length:
                    raise StopIteration
                self._read += 1
                self._values.extend(self._tasks.pop(self._read - 1).result())
            return self._values.popleft()

    __next__ = next

    def _can_go_on(self) -> bool:
        return bool(self._values) or self._read in self._tasks or self._read == self._length

    def _set(self, place: int, task: Future[list[T]]) -> None:
        with self._changed:
            self._tasks[place if self._is_ordered else self._finished] = task
            self._finished += 1
            self._changed.notify_all()

    def _set_length(self, tasks: int) -> None:
        with self._changed:
            self._length = tasks
            self._changed.notify_all()

    def _wait_for_finished(self, tasks: int) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._finished >= tasks)


def timeout_error() -> Exception:
    """multiprocessing has its own class, which is not the built-in one. joblib uses it too."""
    import multiprocessing  # not at the top: every program that imports millrace would pay for it
    return multiprocessing.TimeoutError()


def _chunks(items: Iterable[T], size: int) -> Iterator[list[T]]:
    if size < 1:
        raise ValueError(f"Chunksize must be 1+, not {size}")
    rest = iter(items)
    return iter(lambda: list(islice(rest, size)), [])


def _wait(changed: threading.Condition, is_over: Callable[[], bool], timeout: float | None) -> bool:
    """Like changed.wait_for(), in steps, so that Ctrl-C always ends it."""
    end = math.inf if timeout is None else time.monotonic() + timeout
    while (left := end - time.monotonic()) > SIGNAL_SECONDS:
        if changed.wait_for(is_over, SIGNAL_SECONDS):
            return True
    return changed.wait_for(is_over, left)
