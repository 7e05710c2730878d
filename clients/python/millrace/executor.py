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
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice, product, repeat
from pathlib import Path
from typing import Any, Literal, TypeVar, overload

from ._executor import dask
from ._executor.backlog import Task
from ._executor.delivery import Delivery, Options
from ._executor.dispatcher import Dispatcher, is_ctrl_c
from ._executor.named_sending import Sender
from ._executor.slots import Slots
from ._executor.spawning import Spawner, refuse_import_on_worker
from ._http.patience import WAITING_SECONDS
from ._pickles.records import Call, Series
from ._program import requirements
from ._program.variables import Variables
from .client import Client
from .durations import Duration, seconds_of
from .errors import OutageTimeout, Refused
from .futures import Future
from .group import Group
from .named import NamedMap
from .named_ends import WAIT_SECONDS
from .progress import Progress, check_tqdm
from .spawned import SpawnedCall, SpawnOptions, find_call, in_thread

T = TypeVar("T")

_fork_lock = threading.RLock()  # the threads of a child connect only once
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: globals().update(_fork_lock=threading.RLock()))


class Executor(concurrent.futures.Executor):
    """Runs calls on a fleet. It takes the arguments of ProcessPoolExecutor too, also by position.

    url, key             as for Client
    initializer          called with initargs in each process on a worker, before its first call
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
                         a requirements.txt, pyproject.toml, lock or script (PEP 723). The constructor waits for them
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
                 progress: bool = False, patience: Duration = WAITING_SECONDS, **parameters: Any) -> None:
        refuse_import_on_worker()
        if url is not None and not isinstance(url, str):
            url, max_workers = None, url
        if hasattr(key, "get_start_method"):  # mp_context, by position
            key = None
        _check_count("max_workers", max_workers)
        _check_count("max_tasks_per_child", max_tasks_per_child)
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        _check_no_objects(parameters)
        setup = None if initializer is None else functools.partial(initializer, *initargs)
        self._options = Options(env, list(files), setup, fresh, max_tasks_per_child, parameters,
                                None if packages is None else requirements.read(packages),
                                Variables({} if variables is None else variables), progress,
                                None if collect is False else _folder(collect), collect is False,
                                not accept_differences)
        self._client = Client(url, key, patience=patience)
        self._client._gateways.refuse_other_users()  # results are pickles, and loading one can run any code
        self._limit = max_workers
        self._connect()

    def _connect(self) -> None:
        check_tqdm(self._options.has_progress)
        self._delivery = Delivery(self._client, self._options)
        self._slots = Slots(self._client, self._limit, self._delivery.environment.pool)
        self._spawner = Spawner(self._sender(), self._limit)
        self._awaited: list[NamedMap[Any]] = []  # those that are not detached
        # Comes last, because _follow_fork() tests it without the lock.
        self._dispatcher = Dispatcher(self._delivery, self._slots, Progress(self._options.has_progress))

    def _follow_fork(self) -> None:
        """The child of a fork gets its own threads, group and processes on the workers."""
        if not self._dispatcher.is_in_this_process() and not self._dispatcher.is_closed:
            with _fork_lock:
                if not self._dispatcher.is_in_this_process():
                    self._connect()

    # -- calls

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        if dask.is_batch(fn) and dask.needs_client(*args):
            return dask.run_here(fn, *args)
        self._dispatcher.wait_for_memory()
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
            return self._map(fn, zip(*iterables), Series(is_steady), buffersize, end)
        if not name or "/" in name:
            raise ValueError("a map that outlives its program needs name=, a text without a slash")
        if buffersize is not None or detach and timeout is not None:
            raise ValueError("a named map sends all its calls at once, so it takes no buffersize; with detach=True, "
                             "pass timeout to results()")
        self._follow_fork()
        self._dispatcher.check_open()
        sender = self._sender()
        group = sender.send_map(fn, zip(*iterables), Series(is_steady), name, chunksize, retain)
        named: NamedMap[T] = NamedMap(group, sender, self._slots, self._options.has_progress)
        if detach:
            return named
        self._awaited.append(named)
        return named.results(None if end is None else end - time.monotonic())

    def attach(self, name: str) -> NamedMap[Any]:
        """Returns the key's newest map with this name, or the map whose group has this id."""
        self._follow_fork()
        return NamedMap(self._client.find_group(name), self._sender(), self._slots, self._options.has_progress)

    def _sender(self) -> Sender:
        return Sender(self._client, self._delivery, self._limit)

    def _map(self, fn: Callable[..., T], arguments: Iterable[tuple[Any, ...]], series: Series, buffersize: int | None,
             end: float | None) -> Iterator[T]:
        futures: deque[Future[T]] = deque()
        more = self._add_each(fn, arguments, series)
        try:
            futures.extend(islice(more, buffersize))
        except BaseException as error:
            self._dispatcher.cancel_if_ctrl_c(error, futures)
            raise
        if buffersize is not None:
            self._delivery.snapshots.pin(series)
        return _results(self._dispatcher, futures, more, end)

    def _add_each(self, fn: Callable[..., T], arguments: Iterable[tuple[Any, ...]],
                  series: Series) -> Iterator[Future[T]]:
        try:
            for args in arguments:
                self._dispatcher.wait_for_memory()
                yield self.add(Call(fn, args, {}), series)
        finally:
            self._delivery.end_calls(series)

    def add(self, call: Call, series: Series | None = None) -> Future[Any]:
        """Queues a call without blocking. A pickling error goes to its future, as in a process pool."""
        self._follow_fork()
        self._dispatcher.check_open()
        future: Future[Any] = Future()
        try:
            snapshot, version = self._delivery.prepare(call, series)
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            future.set_exception(error)
            return future
        future.definitions = snapshot.definitions.objects
        task = Task(future, call.function, snapshot, version)
        if self._delivery.collector:
            task.run = self._delivery.collector.add(future, series)
        self._dispatcher.add(task)
        return future

    def put(self, value: T) -> Future[T]:
        """Returns a finished future. Calls that have it as an argument get a copy of the value, uploaded once."""
        return self._delivery.snapshots.put(value)

    def cancel(self, futures: Iterable[Future[Any]]) -> None:
        """Cancels these calls, even if they are running. Their result() raises CancelledError."""
        self._follow_fork()
        self._dispatcher.cancel(futures)

    def slots(self) -> int:
        """Returns how many calls can currently run in parallel."""
        self._slots.refresh()
        return self._slots.count

    @property
    def _max_workers(self) -> int:
        """Dask and other libraries read this attribute of a pool."""
        return self._limit or max(self.slots(), 1)

    def forget_arrays(self) -> None:
        """Deletes the uploaded arrays."""
        self._follow_fork()
        self._delivery.forget_arrays()

    # -- calls with an id of their own (docs/guide/web.md)

    def spawn(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> SpawnedCall[T]:
        """Returns when the fleet has accepted the call. It runs on without this process, and call() finds it by id."""
        return self.options().spawn(fn, *args, **kwargs)

    async def spawn_async(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> SpawnedCall[T]:
        return await self.options().spawn_async(fn, *args, **kwargs)

    def options(self, *, idempotency_key: str | None = None, **parameters: Any) -> SpawnOptions:
        """Returns an object whose spawn() uses these options.

        idempotency_key   a repeat with the same function, arguments and label returns the first call, in any process
        parameters        of the job, such as callback=, label=, timeout= or delay=. They replace the executor's
        """
        _check_no_objects(parameters)
        return SpawnOptions(self._open_spawner, idempotency_key, parameters)

    def call(self, id: str) -> SpawnedCall[Any]:
        """Returns a call that a key of this name has spawned. Raises UnknownCall for any other text."""
        self._follow_fork()
        return find_call(self._spawner, id)

    async def call_async(self, id: str) -> SpawnedCall[Any]:
        return await in_thread(self.call, id)

    def _open_spawner(self) -> Spawner:
        self._follow_fork()
        self._dispatcher.check_open()
        return self._spawner

    # -- shutdown

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stops accepting calls. wait: blocks until all have finished. cancel_futures: cancels unsent calls."""
        self._dispatcher.close(wait=wait, cancel_futures=cancel_futures)
        if wait and not cancel_futures:
            self._wait_for_named_maps()

    def _wait_for_named_maps(self) -> None:
        while self._awaited and self._dispatcher.is_in_this_process():
            with self._client, suppress(Refused):  # the group has expired
                named = self._awaited.pop()
                self._wait_for_group(named.group)
                if self._delivery.collector and not named._was_read:
                    named.failures()  # any reading collects

    def _wait_for_group(self, group: Group) -> None:
        while True:
            try:
                group.wait(WAIT_SECONDS)
                return
            except OutageTimeout:
                continue  # until the patience runs out
            except TimeoutError:
                self._slots.check_group(group)

    def abort(self) -> None:
        """Stops accepting calls, and cancels both queued and running ones, except those of named maps."""
        self._awaited.clear()
        self._dispatcher.abort()

    def __exit__(self, kind: object, error: BaseException | None, *_: object) -> None:
        """After Ctrl-C, also cancels the running calls."""
        self._dispatcher.close_or_abort(is_ctrl_c(error))
        if error is None:
            self._wait_for_named_maps()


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
