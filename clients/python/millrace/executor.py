# SPDX-License-Identifier: Apache-2.0
"""A concurrent.futures.Executor whose calls run on a fleet.

This file has the interface. A call is pickled when it is submitted, and dispatcher.py does the rest.
"""
from __future__ import annotations

import concurrent.futures
import functools
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from itertools import islice, product, repeat
from pathlib import Path
from typing import Any, Literal, NoReturn, ParamSpec, Self, TypeVar, Unpack, cast, overload

from . import rebuild, spawn_options
from ._executor import dask
from ._executor.backlog import Task
from ._executor.delivery import Options
from ._executor.dispatcher import Dispatcher, is_ctrl_c
from ._http.patience import WAITING_SECONDS, bounded
from ._pickles.records import Call, Series
from ._program import imported, requirements
from ._program.variables import Variables
from .client import Client
from .durations import Duration, seconds_of
from .errors import MillraceError
from .futures import Future
from .inline import INLINE, InlineCalls
from .named import NamedMap
from .session import Session
from .spawn_options import Errors, SpawnOptions, errors_of
from .spawned import FleetCalls, SpawnedCall, in_thread

P = ParamSpec("P")
T = TypeVar("T")


class Executor(concurrent.futures.Executor):
    """Runs calls on a fleet. It takes the arguments of ProcessPoolExecutor too, also by position.
    It connects at its first call, or at the start of a `with` block.

    url, key             as for Client. With the url "inline", calls run at once in this process, for tests
    initializer          called with initargs in each process on a worker, before its first call
    around               called with the CurrentCall; returns a context manager in which that call runs
    retry_on             exceptions after which a spawned call runs again
    max_workers          how many calls may run at a time. Default: as many as the fleet has slots
    max_tasks_per_child  how many calls a process runs before it is replaced
    mp_context           ignored
    fresh                starts a new process for each job; otherwise a slot keeps its process for the next job
    env                  the environment on the workers (docs/guide/programs.md). Default: the best for this Python
    files                files and folders that the functions read or import; imported modules are sent automatically
    collect              a folder for the files that the calls write below their working directory; False discards
                         them. By default, a call that leaves a file raises DiffersFromLocal
    packages             the installed packages for the calls, instead of the environment's: "local" for this virtual
                         environment, or the path of one; for the fleet to build, a list of requirements or the path of
                         a requirements.txt, pyproject.toml, lock or script (PEP 723). Connecting waits for them
    variables            environment variables for the calls
    accept_differences   returns values although the calls lacked something that they have locally, such as a variable
                         or a file. By default, such a call raises DiffersFromLocal
    progress             shows tqdm progress bars
    patience             seconds to keep retrying a request while no gateway accepts it
    parameters           for each job, such as timeout="6h" or memory="12G". Default: one hour and 4 GiB. With
                         memory_max="64G", a call that runs out of memory runs again with twice as much, up to that
                         size. pool="NAME" chooses the workers
    """

    def __init__(self, url: str | int | None = None, key: str | None = None,
                 initializer: Callable[..., Any] | None = None, initargs: Iterable[Any] = (), *,
                 max_workers: int | None = None, max_tasks_per_child: int | None = None, mp_context: object = None,
                 fresh: bool = False, env: str | None = None, files: Iterable[str | os.PathLike[str]] = (),
                 packages: requirements.Wanted | None = None, variables: Mapping[str, str] | None = None,
                 collect: str | os.PathLike[str] | Literal[False] | None = None, accept_differences: bool = False,
                 around: rebuild.Around | None = None, retry_on: Errors = (), progress: bool = False,
                 patience: Duration = WAITING_SECONDS, **parameters: Any) -> None:
        if url is not None and not isinstance(url, str):
            url, max_workers = None, url
        if hasattr(key, "get_start_method"):  # mp_context, by position
            key = None
        _check_count("max_workers", max_workers)
        _check_count("max_tasks_per_child", max_tasks_per_child)
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        if around is not None and not callable(around):
            raise TypeError("around must be a function that takes the call and returns a context manager")
        _check_no_objects(parameters)
        setup = None if initializer is None else functools.partial(initializer, *initargs)
        self._inline = InlineCalls(setup, around, parameters)
        if around is not None:
            setup = functools.partial(rebuild.set_up, around, initializer, *setup.args if setup else ())
        self._options = Options(env, list(files), setup, fresh, max_tasks_per_child, parameters, None,
                                Variables({} if variables is None else variables), progress,
                                None if collect is False else _folder(collect), collect is False,
                                not accept_differences)
        self._limit, self._retry_on = max_workers, errors_of(retry_on)
        self._packages = functools.cache(lambda: None if packages is None else requirements.read(packages))
        self._url, self._patience = url, seconds_of(patience)
        self._access = url or os.environ.get("MILLRACE_URL"), key or os.environ.get("MILLRACE_API_KEY")
        self._last: Session | None = None
        self._locks: dict[int, threading.RLock] = {}  # by process; made late, because gevent may patch the class first
        self._is_closed = False
        if "millrace_worker" not in sys.modules:  # a worker imports the module that has this line, without its files
            self._packages()
            imported.watch()

    def __reduce__(self) -> NoReturn:
        raise TypeError("cannot pickle an Executor: create it in a module that the function imports")

    def _connect(self) -> Session:
        """The child of a fork gets its own threads, group and processes on the workers."""
        if not self._is_connected():
            with self._locks.setdefault(os.getpid(), threading.RLock()):
                if not self._is_connected():
                    if self._is_inline():
                        raise MillraceError("MILLRACE_URL=inline serves only spawn(), submit() and maps without a name")
                    url, key = self._access
                    client = Client(None if url == INLINE else url, key, patience=self._patience)
                    self._last = Session(client, self._options._replace(packages=self._packages()), self._limit)
        return cast(Session, self._last)

    def _is_connected(self) -> bool:
        return bool(self._last and (self._last.dispatcher.is_in_this_process() or self._last.dispatcher.is_closed))

    def _is_inline(self) -> bool:
        """A test may set the variable after the import that has made the executor."""
        return (self._url or os.environ.get("MILLRACE_URL")) == INLINE

    def _check_open(self) -> None:
        if self._is_closed:
            raise RuntimeError("cannot schedule new futures after shutdown: make a new executor")

    def _open(self) -> Session:
        self._check_open()
        (session := self._connect()).dispatcher.check_open()
        return session

    @property
    def _session(self) -> Session:
        """For Pool and joblib. After a fork, it may be the parent's."""
        return self._last or self._connect()

    def __enter__(self) -> Self:
        if not self._is_inline():
            self._connect()
        return self

    # -- calls

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        if dask.is_batch(fn) and dask.needs_client(*args):
            return dask.run_here(fn, *args)
        if not self._is_inline():
            self._open().dispatcher.wait_for_memory()
        return self.add(Call(fn, args, kwargs))

    @overload
    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: Duration | None = None,
            chunksize: int | None = None, buffersize: int | None = None, name: str | None = None,
            retain: Duration | None = None) -> Iterator[T]: ...

    @overload
    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], chunksize: int | None = None, name: str,
            retain: Duration | None = None, detach: Literal[True]) -> NamedMap[T]: ...

    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: Duration | None = None,
            chunksize: int | None = None, buffersize: int | None = None, name: str | None = None,
            retain: Duration | None = None, detach: bool = False) -> Iterator[T] | NamedMap[T]:
        """Yields the results in the order of the arguments.

        chunksize    the calls per job of a named map. Otherwise that follows from their measured duration
        buffersize   how many arguments are read ahead; None reads all at once
        name         sends all calls before it returns. They run on without this program, and attach() finds them
        retain       how long a named map is kept after its last call has ended
        detach       returns the NamedMap, and shutdown() does not wait for its calls
        """
        if chunksize is not None and chunksize < 1:
            raise ValueError("chunksize must be >= 1")
        _check_count("buffersize", buffersize)
        end = None if timeout is None else time.monotonic() + seconds_of(timeout)
        is_steady = buffersize is None and all(map(_runs_no_code, iterables))
        if name is None and not detach and retain is None:
            if self._is_inline():
                return (future.result() for future in [self.submit(fn, *args) for args in zip(*iterables)])
            return self._map(fn, zip(*iterables), Series(is_steady), buffersize, end)
        if not name or "/" in name:
            raise ValueError("a map that outlives its program needs name=, a text without a slash")
        if buffersize is not None or detach and timeout is not None:
            raise ValueError("a named map sends all its calls at once, so it takes no buffersize; with detach=True, "
                             "pass timeout to results()")
        sender = (session := self._open()).new_sender()
        group = sender.send_map(fn, zip(*iterables), Series(is_steady), name, chunksize, retain)
        named: NamedMap[T] = NamedMap(group, sender, session.slots, self._options.has_progress)
        if detach:
            return named
        session.awaited.append(named)
        return named.results(None if end is None else end - time.monotonic())

    def attach(self, name: str) -> NamedMap[Any]:
        """Returns the key's newest map with this name, or the map whose group has this id."""
        session = self._connect()
        return NamedMap(session.client.find_group(name), session.new_sender(), session.slots,
                        self._options.has_progress)

    def _map(self, fn: Callable[..., T], arguments: Iterable[tuple[Any, ...]], series: Series, buffersize: int | None,
             end: float | None) -> Iterator[T]:
        session = self._connect()
        futures: deque[Future[T]] = deque()
        more = self._add_each(fn, arguments, series)
        try:
            futures.extend(islice(more, buffersize))
        except BaseException as error:
            session.dispatcher.cancel_if_ctrl_c(error, futures)
            raise
        if buffersize is not None:
            session.delivery.snapshots.pin(series)
        return _results(session.dispatcher, futures, more, end)

    def _add_each(self, fn: Callable[..., T], arguments: Iterable[tuple[Any, ...]],
                  series: Series) -> Iterator[Future[T]]:
        try:
            for args in arguments:
                self._session.dispatcher.wait_for_memory()
                yield self.add(Call(fn, args, {}), series)
        finally:
            self._session.delivery.end_calls(series)

    def add(self, call: Call, series: Series | None = None) -> Future[Any]:
        """Queues a call without blocking. A pickling error goes to its future, as in a process pool."""
        future: Future[Any] = Future()
        if self._is_inline():
            self._check_open()
            return self._inline.settle(call, future)
        session = self._open()
        try:
            snapshot, version = session.delivery.prepare(call, series)
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            future.set_exception(error)
            return future
        future.definitions = snapshot.definitions.objects
        task = Task(future, call.function, snapshot, version)
        if session.delivery.collector:
            task.run = session.delivery.collector.add(future, series)
        session.dispatcher.add(task)
        return future

    def put(self, value: T) -> Future[T]:
        """Returns a finished future. Calls that have it as an argument get a copy of the value, uploaded once."""
        return self._session.delivery.snapshots.put(value)

    def cancel(self, futures: Iterable[Future[Any]]) -> None:
        """Cancels these calls, even if they are running. Their result() raises CancelledError."""
        self._connect().dispatcher.cancel(futures)

    def slots(self) -> int:
        """Returns how many calls can currently run in parallel."""
        (slots := self._session.slots).refresh()
        return slots.count

    @property
    def _max_workers(self) -> int:
        """Dask and other libraries read this attribute of a pool."""
        return self._limit or max(self.slots(), 1)

    def forget_arrays(self) -> None:
        """Deletes the uploaded arrays."""
        self._connect().delivery.forget_arrays()

    # -- calls with an id of their own (docs/guide/web.md)

    def options(self, **options: Unpack[spawn_options.Options]) -> SpawnOptions:
        """Returns an object whose spawn() and schedule() use these options, in place of the executor's.

        idempotency_key   a repeat with the same function, arguments and label returns the first call, in any process
        retry_on          exceptions after which the call runs again, with backoff, up to `attempts` times in all
        traceparent       the W3C header of the web request, for current_call()
        zone, overlap, missed   of a schedule
        others            parameters of the job, such as callback=, label=, timeout=, delay= or after=
        """
        _check_no_objects(options)
        return SpawnOptions(self._calls_to_spawn, {"retry_on": self._retry_on, **options})

    @overload
    def spawn(self, fn: Callable[P, Coroutine[Any, Any, T]], /, *args: P.args, **kwargs: P.kwargs) -> SpawnedCall[T]:
        ...

    @overload
    def spawn(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> SpawnedCall[T]: ...

    def spawn(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> SpawnedCall[Any]:
        """Returns when the fleet has accepted the call. It runs on without this process, and call() finds it by id."""
        return self.options().spawn(fn, *args, **kwargs)

    @overload
    async def spawn_async(self, fn: Callable[P, Coroutine[Any, Any, T]], /, *args: P.args,
                          **kwargs: P.kwargs) -> SpawnedCall[T]: ...

    @overload
    async def spawn_async(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> SpawnedCall[T]: ...

    async def spawn_async(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> SpawnedCall[Any]:
        return await self.options().spawn_async(fn, *args, **kwargs)

    def schedule(self, name: str, cron: str, fn: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Spawns the call at each time of `cron`. Replaces this sender's schedule of that name, and returns its id."""
        return self.options().schedule(name, cron, fn, *args, **kwargs)

    def call(self, id: str) -> SpawnedCall[Any]:
        """Returns a call that a key of this name has spawned. Raises UnknownCall for any other text."""
        with bounded():
            return self._inline.find(id) if self._is_inline() else self._connect().calls.find(id)

    async def call_async(self, id: str) -> SpawnedCall[Any]:
        return await in_thread(self.call, id)

    def _calls_to_spawn(self) -> FleetCalls | InlineCalls:
        self._check_open()
        return self._inline if self._is_inline() else self._open().calls

    # -- shutdown

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stops accepting calls. wait: blocks until all have finished. cancel_futures: cancels unsent calls."""
        self._is_closed = True
        if session := self._last:
            session.dispatcher.close(wait=wait, cancel_futures=cancel_futures)
            if wait and not cancel_futures:
                session.wait_for_named_maps()

    def abort(self) -> None:
        """Stops accepting calls, and cancels both queued and running ones, except those of named maps."""
        self._is_closed = True
        if session := self._last:
            session.awaited.clear()
            session.dispatcher.abort()

    def __exit__(self, kind: object, error: BaseException | None, *_: object) -> None:
        """After Ctrl-C, also cancels the running calls."""
        self._is_closed = True
        if session := self._last:
            session.dispatcher.close_or_abort(is_ctrl_c(error))
            if error is None:
                session.wait_for_named_maps()


def _runs_no_code(iterable: Iterable[Any]) -> bool:
    array = getattr(sys.modules.get("numpy"), "ndarray", None)
    return type(iterable) in (list, tuple, range, repeat, product, set, dict, array)


def _folder(collect: str | os.PathLike[str] | None) -> Path | None:
    if collect is not None and not isinstance(collect, (str, os.PathLike)):
        raise TypeError(f'collect must be the path of a folder, such as ".", or False, not {collect!r}')
    if collect == "" or str(collect).startswith("s3:/"):
        raise ValueError(f'collect must be a local folder, such as ".", not {collect!r}')
    return None if collect is None else Path(collect).expanduser().resolve()


def _check_no_objects(parameters: Mapping[str, Any]) -> None:
    for name, value in parameters.items():
        if name.removeprefix("job.").removesuffix("_object") in ("input", "output") and str(value).startswith("s3://"):
            raise ValueError(f"Executor() takes no {name}: its jobs carry the calls and their results. For objects in "
                             "buckets, use Client.submit()")


def _check_count(name: str, value: object) -> None:
    if value is not None and not hasattr(value, "__index__"):
        raise TypeError(f"{name} must be an integer, not {value!r}")
    if value is not None and getattr(value, "__index__")() < 1:
        raise ValueError(f"{name} must be greater than 0")


def _results(dispatcher: Dispatcher, futures: deque[Future[T]], more: Iterator[Future[T]],
             end: float | None) -> Iterator[T]:
    """Yields the results in order, and submits one more call after each. Closing it cancels the unsent calls."""
    try:
        while futures:
            result = [futures[0].result(None if end is None else end - time.monotonic())]
            futures.popleft()
            futures.extend(islice(more, 1))
            yield result.pop()  # keeps no reference to it
    except BaseException as error:
        dispatcher.cancel_if_ctrl_c(error, futures)
        raise
    finally:
        for future in futures:
            future.cancel()
