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
import zlib
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from contextlib import contextmanager, suppress
from typing import Any, Generic, Literal, TypeVar

from . import rebuild, unpacking
from ._executor.spawning import CallOptions, Spawner, upstream_ids
from ._http.patience import abandoned_when, bounded
from ._pickles.portable import Found
from ._pickles.records import Call, Outcome
from .durations import Duration
from .errors import DiffersFromLocal, JobFailed, MillraceError, Refused, UnknownCall
from .job import Job
from .named_results import setup_in, split_result, state_in

T = TypeVar("T")
State = Literal["pending", "in-progress", "retrying", "completed", "failed", "cancelled"]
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
        self._lock, self._has_thread = threading.Lock(), False
        self._awaits: set[concurrent.futures.Future[None]] = set()

    def __repr__(self) -> str:
        return f"<SpawnedCall {self.id} {_state_of(self.job.record)}>"

    def __reduce__(self) -> tuple[Any, ...]:
        """Among the arguments of spawn(), it stands for its value."""
        if (ids := upstream_ids.get()) is None:
            raise TypeError("a spawned call can only be an argument of spawn(). Else store its id, and pass that to "
                            "Executor.call()")
        ids[self.id] = None
        return rebuild.value_of_call, (self.id,)

    @property
    def state(self) -> State:
        """A call that raised has failed, unless it is retrying."""
        return _state_of(self._record())

    @property
    def progress(self) -> float:
        """What the function last passed to report_progress(); 1 when it has completed."""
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
        with _known(self.id), bounded():
            self.job.refresh()
        if self._outcome and self._outcome.error and _state_of(self.job.record) != "failed":  # it was retried
            self._outcome = None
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

        Raises TimeoutError while the call goes on, JobCancelled, JobFailed if its job has failed for another reason,
        and DiffersFromLocal in place of a value that a local call might not have returned.
        """
        outcome = self._wait(timeout)
        if isinstance(outcome.error, Exception):
            raise outcome.error
        if outcome.error is not None:  # SystemExit would end the web process
            raise JobFailed(self.id, "command-failed", f"the call raised {outcome.error!r}") from outcome.error
        value: T = outcome.value
        return value

    def __await__(self) -> Generator[Any, None, T]:
        """Cancelling the task, as asyncio.wait_for() does, ends only the wait."""
        import asyncio  # slow to import, and workers import this package
        if not self._outcome:
            ended: concurrent.futures.Future[None] = concurrent.futures.Future()
            with self._lock:
                self._awaits.add(ended)
                has_thread, self._has_thread = self._has_thread, True
            try:
                if not has_thread:
                    threading.Thread(target=self._wait_for_tasks, name="millrace-await", daemon=True).start()
                yield from asyncio.wrap_future(ended)
            finally:
                self._awaits.discard(ended)
        return self.result()

    def _wait_for_tasks(self) -> None:
        """All awaits of a call share this thread, which neither delays other requests nor the end of the program."""
        error: BaseException | None = None
        while True:
            try:  # an outage raises GatewayAway when the patience runs out
                with abandoned_when(lambda: not self._awaits), suppress(TimeoutError, CancelledError):
                    self._wait(POLL_SECONDS)
            except BaseException as raised:
                error = raised
            with self._lock:
                if self._outcome or error or not self._awaits:
                    awaits, self._has_thread = list(self._awaits), False
                    break
        for ended in awaits:
            with suppress(concurrent.futures.InvalidStateError):  # it was cancelled
                if error:
                    ended.set_exception(error)
                else:
                    ended.set_result(None)

    def _wait(self, timeout: Duration | None) -> Outcome:
        if not (outcome := self._outcome):
            with _known(self.id):
                try:
                    outcome = self._read_result(self.job.result(timeout))
                except JobFailed as failed:
                    outcome = self._read_exception(failed)
            self._outcome = outcome
        return outcome

    def _read_result(self, data: bytes) -> Outcome:
        outcome, has_returned = self._unpack(memoryview(bytearray(data)))
        if not has_returned:  # as 0.6.0 stored it; only the record has the exception's line
            self.refresh()
        else:
            self.job.record = self.job.record | {"state": "completed", "progress": 1}
        is_unreadable = has_returned and outcome.error is not None
        if not is_unreadable and "fetched" not in self.job.record.get("result", {}):
            client = self._spawner.sender.client
            with suppress(MillraceError):  # then it is only kept for longer
                client.call("DELETE", f"/jobs/{self.id}/result", is_repeatable=True, fetched=True)
        return outcome

    def _read_exception(self, failed: JobFailed) -> Outcome:
        try:
            data = self._spawner.sender.client.call("GET", f"/jobs/{self.id}/exception").body
        except Refused as refused:
            if refused.code != "no-result":
                raise
            return Outcome(None, failed, None)
        return self._unpack(memoryview(bytearray(zlib.decompress(data))))[0]

    def _unpack(self, data: memoryview) -> tuple[Outcome, bool]:
        """Also returns whether the function has returned."""
        head, start, ((_, (_, copies), _),) = split_result(data)
        if "differs" in head:
            return Outcome(None, DiffersFromLocal(head["differs"]), None), False
        (entry,) = unpacking.entries(head, start, self.id)
        report = unpacking.report(head, [unpacking.outcome(data, entry, self._definitions or Found(copies))])
        self._spawner.sender.explain(report, setup_in(head, *head["setup"]), state_in(head))
        return report.outcomes[0], entry[0]

    # -- control

    def cancel(self) -> bool:
        """Cancels the call, even if it is running. Returns False if it had already completed or failed."""
        with _known(self.id), bounded():
            return self.job.cancel()

    async def cancel_async(self) -> bool:
        return await in_thread(self.cancel)


class FleetCalls:
    """Spawns calls on a fleet, and finds them. inline.py has the same methods."""

    def __init__(self, spawner: Spawner) -> None:
        self._spawner = spawner
        self.schedule = spawner.schedule

    def spawn(self, call: Call, options: CallOptions) -> SpawnedCall[Any]:
        job, definitions = self._spawner.spawn(call, options)
        # After a repeat, the result refers to the definitions of the first sender, which may be other ones.
        spawned: SpawnedCall[Any] = SpawnedCall(self._spawner, job, definitions if options.key is None else ())
        return spawned if job.state == "pending" else spawned.refresh()  # the answer has no error

    def find(self, id: object) -> SpawnedCall[Any]:
        """The id may come from a URL, and loading a result runs code. So nothing is loaded before these checks."""
        if not ID.fullmatch(text := str(id)):
            raise UnknownCall(f"{text[:80]!r} is not the id of a call: pass the `id` of what spawn() returns")
        with _known(text):
            job = self._spawner.sender.client.job(text)
        if not self._spawner.is_own(job.record):
            raise _unknown(text)
        return SpawnedCall(self._spawner, job)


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


def _state_of(record: Mapping[str, Any]) -> State:
    """0.6.0 stored a call that raised as completed."""
    state: State = "failed" if "raised" in record else record["state"]
    return state


# -- asyncio

async def in_thread(function: Callable[..., T], *args: Any, pool: str = "request") -> T:
    """Keeps the task's context, which has the settings of `decimal`. The thread of a cancelled task stops retrying,
    because the end of the program waits for it."""
    import asyncio
    has_left = threading.Event()
    with abandoned_when(has_left.is_set), bounded():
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
