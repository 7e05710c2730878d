# SPDX-License-Identifier: Apache-2.0
"""SpawnedCall: a call with an id of its own, which any process of its sender can follow. spawning.py submits it.

The HTTP client blocks, so each coroutine runs its requests in a thread. Those of asyncio are not used: there are few,
and the program needs them for other work.
"""
from __future__ import annotations

import concurrent.futures
import contextvars
import functools
import os
import re
import threading
import time
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, Generic, NoReturn, TypeVar

from . import unpacking
from ._executor.spawning import Spawner
from ._http.patience import abandoned_when
from ._pickles.portable import Found
from ._pickles.records import Call, Outcome
from .durations import Duration
from .errors import JobFailed, MillraceError, Refused, UnknownCall
from .job import Job
from .named_results import setup_in, split_result, state_in

T = TypeVar("T")
ID = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
FRESH_SECONDS = 0.1  # for so long the properties use one record, so they agree and cost one request
POLL_SECONDS = 5  # the thread of an await that was cancelled ends within this time
THREADS_MAX = 32  # for the spawns of coroutines, and as many for their other short requests


class SpawnedCall(Generic[T]):
    """What Executor.spawn() and call() return. Thread-safe. `await call` is result() for asyncio.

    id    for Executor.call(), and for `millrace status`
    job   its Job, for why(), output() and the record

    state, progress and error ask the gateway. Inside an event loop they never wait for it: they return what was last
    seen, and refresh that in the background.
    """

    def __init__(self, spawner: Spawner, job: Job, definitions: Sequence[Any] = ()) -> None:
        self.id, self.job = job.id, job
        self._spawner, self._definitions = spawner, definitions
        self._seen = time.monotonic()
        self._refreshing: concurrent.futures.Future[Any] | None = None
        self._outcome: Outcome | None = None

    def __repr__(self) -> str:
        return f"<SpawnedCall {self.id} {_state_of(self.job.record)}>"

    def __reduce__(self) -> NoReturn:
        raise TypeError("a spawned call cannot be pickled: store its id, and pass that to Executor.call()")

    @property
    def state(self) -> str:
        """pending, in-progress, retrying, completed, failed or cancelled. A call that raised has failed."""
        return _state_of(self._record())

    @property
    def progress(self) -> float:
        """What the function last passed to report_progress(); 1 when it has returned or raised."""
        return float(self._record().get("progress", 0))

    @property
    def error(self) -> str | None:
        """Why the call has failed, in one line; None in any other state."""
        record = self._record()
        if record["state"] == "failed":
            return JobFailed.from_error(self.id, record.get("error", {})).cause
        return str(record["raised"]["cause"]) if "raised" in record else None

    @property
    def label(self) -> str:
        """The label= of its options, else the function's name."""
        return str(self.job.record.get("label", ""))

    def refresh(self) -> SpawnedCall[T]:
        """Fetches the record now."""
        with _known(self.id):
            self.job.refresh()
        self._seen = time.monotonic()
        return self

    def _record(self) -> dict[str, Any]:
        if time.monotonic() - self._seen > FRESH_SECONDS:
            if not _is_in_loop():
                return self.refresh().job.record
            if (last := self._refreshing) is None or last.done():
                self._refreshing = _threads().submit(self.refresh)
                if last:
                    last.result()  # else a loop that polls a lost call would never end
        return self.job.record

    # -- the result

    def result(self, timeout: Duration | None = None) -> T:
        """Waits, and returns what the function has returned, or raises its exception. Any process can repeat this.

        Raises TimeoutError while the call goes on, JobFailed or JobCancelled if its job has no result, and
        DiffersFromLocal in place of a value that a local call might not have returned.
        """
        outcome = self._wait(timeout)
        if outcome.error is not None:
            raise outcome.error
        value: T = outcome.value
        return value

    def __await__(self) -> Generator[Any, None, T]:
        """Cancelling the task, as asyncio.wait_for() does, ends only the wait."""
        import asyncio  # slow to import, and workers import this package
        if not self._outcome:
            ended: concurrent.futures.Future[None] = concurrent.futures.Future()
            threading.Thread(target=self._wait_for_task, args=[ended], name="millrace-await", daemon=True).start()
            yield from asyncio.wrap_future(ended)
        return self.result()

    def _wait_for_task(self, ended: concurrent.futures.Future[None]) -> None:
        """Has a thread of its own, which neither delays other requests nor the end of the program."""
        with abandoned_when(ended.cancelled), suppress(concurrent.futures.InvalidStateError):
            try:
                while not self._outcome:
                    with suppress(TimeoutError):  # an outage raises GatewayAway when the patience runs out
                        self._wait(POLL_SECONDS)
                ended.set_result(None)
            except BaseException as error:
                ended.set_exception(error)

    def _wait(self, timeout: Duration | None) -> Outcome:
        if not self._outcome:
            with _known(self.id):
                data = memoryview(bytearray(self.job.result(timeout)))
            self._outcome = self._unpack(data)
        return self._outcome

    def _unpack(self, data: memoryview) -> Outcome:
        head, start, ((_, (_, copies), _),) = split_result(data)
        (entry,) = unpacking.entries(head, start, self.id)
        outcome = unpacking.outcome(data, entry, self._definitions or Found(copies))
        sender, has_returned = self._spawner.sender, entry[0]
        sender.explain(report := unpacking.report(head, [outcome]), setup_in(head, *head["setup"]), state_in(head))
        (outcome,) = report.outcomes
        if not has_returned:  # only the record has the exception's line
            self.refresh()
        else:
            self.job.record = self.job.record | {"state": "completed", "progress": 1}
        is_unreadable = has_returned and outcome.error is not None
        if not is_unreadable and "fetched" not in self.job.record.get("result", {}):
            with suppress(MillraceError):  # then it is only kept for longer
                sender.client.call("DELETE", f"/jobs/{self.id}/result", is_repeatable=True, fetched=True)
        return outcome

    # -- control

    def cancel(self) -> bool:
        """Cancels the call, even if it is running. Returns False if it had already completed or failed."""
        with _known(self.id):
            return self.job.cancel()

    async def cancel_async(self) -> bool:
        return await in_thread(self.cancel)


class SpawnOptions:
    """What Executor.options() returns. It can be kept, and used for any number of calls."""

    def __init__(self, spawner: Callable[[], Spawner], key: str | None, parameters: Mapping[str, Any]) -> None:
        if key is not None and (not isinstance(key, str) or not key):
            raise ValueError(f"idempotency_key must be a text that is not empty, not {key!r}")
        self._spawner, self._key, self._parameters = spawner, key, parameters

    def spawn(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> SpawnedCall[T]:
        if not callable(fn):
            raise TypeError(f"spawn() takes a function and its arguments, not {type(fn).__name__}")
        spawner = self._spawner()
        job, definitions = spawner.spawn(Call(fn, args, kwargs), self._key, self._parameters)
        # After a repeat, the result refers to the definitions of the first sender, which may be other ones.
        call: SpawnedCall[T] = SpawnedCall(spawner, job, definitions if self._key is None else ())
        return call if job.state == "pending" else call.refresh()  # the answer does not say whether it raised

    async def spawn_async(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> SpawnedCall[T]:
        """If the task is cancelled meanwhile, the call may still be accepted."""
        return await in_thread(lambda: self.spawn(fn, *args, **kwargs), pool="spawn")


def find_call(spawner: Spawner, id: object) -> SpawnedCall[Any]:
    """The id may come from a URL, and loading a result runs code. So nothing is loaded before these checks."""
    if not ID.fullmatch(text := str(id)):
        raise UnknownCall(f"{text[:80]!r} is not the id of a call: pass the `id` of what spawn() returns")
    with _known(text):
        job = spawner.sender.client.job(text)
    if not spawner.is_own(job.record):
        raise _unknown(text)
    return SpawnedCall(spawner, job)


def _unknown(id: str) -> UnknownCall:
    return UnknownCall(f"there is no call {id} that this sender has spawned, or it has expired. Only spawn() gives a "
                       "call an id; the `job` of a future does not identify a call")


@contextmanager
def _known(id: str) -> Iterator[None]:
    try:
        yield
    except Refused as refused:
        if refused.code == "not-found":
            raise _unknown(id) from refused
        raise


def _state_of(record: Mapping[str, Any]) -> str:
    return "failed" if "raised" in record else str(record["state"])


# -- asyncio

async def in_thread(function: Callable[..., T], *args: Any, pool: str = "request") -> T:
    """Keeps the task's context, which has the settings of `decimal`. The thread of a cancelled task stops retrying,
    because the end of the program waits for it."""
    import asyncio
    has_left = threading.Event()
    with abandoned_when(has_left.is_set):
        context = contextvars.copy_context()
    try:
        return await asyncio.get_running_loop().run_in_executor(_threads(pool), context.run, function, *args)
    finally:
        has_left.set()


def _is_in_loop() -> bool:
    import asyncio
    try:
        return bool(asyncio.get_running_loop())
    except RuntimeError:
        return False


def _threads(pool: str = "request") -> concurrent.futures.Executor:
    """Spawns have their own pool: they may wait for a quota that only a cancel or a reading frees."""
    return _threads_of(os.getpid(), pool)


@functools.cache
def _threads_of(_process: int, pool: str) -> concurrent.futures.Executor:
    """The child of a fork has none of its parent's threads."""
    return concurrent.futures.ThreadPoolExecutor(THREADS_MAX, f"millrace-{pool}")
