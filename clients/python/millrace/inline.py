# SPDX-License-Identifier: Apache-2.0
"""Runs calls at once in this process, for tests without a fleet: MILLRACE_URL=inline.

Arguments and results pass through pickle, as on a fleet. The function itself is not copied, so it sees the test's mocks
and its database. Delays, limits and callbacks are ignored.
"""
from __future__ import annotations

import concurrent.futures
import contextvars
import io
import pickle
import types
import uuid
from collections.abc import Callable, Mapping
from contextlib import nullcontext
from typing import Any, NoReturn, cast

from . import rebuild
from ._executor.named_sending import name_of
from ._executor.spawning import CallOptions
from ._pickles.records import Call, Outcome
from ._worker.raised import cause_of
from .current import inline_call
from .durations import Duration
from .errors import JobFailed, MillraceError, Refused, UnknownCall
from .futures import Future
from .job import Job
from .spawned import SpawnedCall

INLINE = "inline"
ATTEMPTS = 3  # as on a fleet

_calls: dict[str, InlineCall] = {}  # of all executors, by id
_keys: dict[str, tuple[tuple[str, bytes], InlineCall]] = {}  # by idempotency key: label and arguments, and the call


def forget() -> None:
    """Forgets all calls and their idempotency keys. Call it between tests that use the same keys."""
    _calls.clear()
    _keys.clear()


class NoClient:
    def __getattr__(self, name: str) -> NoReturn:
        raise MillraceError("an inline call has no job on a fleet; what it prints goes to this process's output")


class InlineCall(SpawnedCall[Any]):
    """Has ended. Its `job` has only a record."""

    def __init__(self, record: dict[str, Any], outcome: Outcome) -> None:
        super().__init__(cast(Any, None), Job(cast(Any, NoClient()), record))
        self._outcome = outcome

    def refresh(self) -> InlineCall:
        return self

    def _wait(self, timeout: Duration | None) -> Outcome:
        return cast(Outcome, self._outcome)

    def cancel(self) -> bool:
        return False


class InlineCalls:
    """As FleetCalls. defaults: the executor's parameters."""

    def __init__(self, initializer: Callable[[], Any] | None, around: rebuild.Around | None,
                 defaults: Mapping[str, Any]) -> None:
        self._initializer, self._around, self._defaults = initializer, around, defaults

    def spawn(self, call: Call, options: CallOptions) -> SpawnedCall[Any]:
        given = {**self._defaults, **options.parameters}
        if given.get("priority") not in (None, "high", "normal", "low"):
            raise Refused(400, "bad-parameter", "priority must be high, normal or low")
        data, earlier = _dump((call.arguments, call.named))
        _dump(call.function)
        label = given.get("label") or name_of(call.function)
        if options.key is not None and (first := _keys.get(options.key)):
            if first[0] != (label, data):
                raise Refused(422, "key-reused", "another call has this idempotency_key; between tests, call "
                                                 "millrace.inline.forget()")
            return first[1]
        earlier += [self.find(id) for id in (given.get("after") or "").split(",") if id and not given.get("after_any")]
        record: dict[str, Any] = {"id": str(uuid.uuid4()), "label": label, "attempt": 0}
        if failed := [one.id for one in earlier if one.state == "failed"]:
            error = JobFailed(record["id"], "after-failed", f"the call {failed[0]}, which it waited for, has failed")
            outcome, record["error"] = Outcome(None, error, None), {"code": error.code, "detail": error.detail}
        else:
            outcome = self._try(call.function, data, record, options, int(given.get("attempts") or ATTEMPTS))
        record["state"] = "failed" if outcome.error else "completed"
        if not outcome.error:
            record["progress"] = 1
        spawned = _calls[record["id"]] = InlineCall(record, outcome)
        if options.key is not None:
            _keys[options.key] = (label, data), spawned
        return spawned

    def _try(self, function: Callable[..., Any], data: bytes, record: dict[str, Any], options: CallOptions,
             attempts: int) -> Outcome:
        while True:
            record["attempt"] += 1
            current = rebuild.CurrentCall(record["id"], record["attempt"], options.traceparent)
            try:
                return Outcome(contextvars.copy_context().run(self._run, function, data, current), None, None)
            except (Exception, SystemExit) as error:
                if record["attempt"] >= attempts or not isinstance(error, options.retry_on):
                    record["error"] = {"code": "command-failed", "detail": cause_of(error, False)}
                    return Outcome(None, error, None)

    def _run(self, function: Callable[..., Any], data: bytes, current: rebuild.CurrentCall) -> Any:
        if self._initializer:
            _awaited(self._initializer())
            self._initializer = None
        inline_call.set(current)
        (args, kwargs), value = pickle.loads(data), None  # noqa: S301 (this process has written it)
        with self._around(current) if self._around else nullcontext():
            value = _awaited(function(*args, **kwargs))
        return pickle.loads(_dump(value)[0])  # noqa: S301

    def settle(self, call: Call, future: Future[Any]) -> Future[Any]:
        """For submit()."""
        try:
            future.set_result(self.spawn(call, CallOptions({})).result())
        except Exception as error:
            future.set_exception(error)
        return future

    def find(self, id: object) -> SpawnedCall[Any]:
        if str(id) not in _calls:
            raise UnknownCall(f"this process has spawned no call {str(id)[:80]!r}")
        return _calls[str(id)]

    def schedule(self, call: Call, _options: CallOptions, _fields: Mapping[str, str]) -> str:
        """The call never runs."""
        _dump(tuple(call))
        return str(uuid.uuid4())


def _dump(value: Any) -> tuple[bytes, list[SpawnedCall[Any]]]:
    """Also returns the spawned calls in it, which stand for their values."""
    from ._pickles.pickling import Pickler  # imports cloudpickle
    file, calls = io.BytesIO(), []

    class CallPickler(Pickler):
        def reducer_override(self, thing: Any) -> Any:
            if type(thing) is not InlineCall:
                return super().reducer_override(thing)
            calls.append(thing)
            return _value_of, (thing.id,)
    try:
        CallPickler(file).dump(value)
    except RecursionError as error:
        raise pickle.PicklingError("a function, argument or result is nested too deeply for pickle, as a mock is; "
                                   "mock what the function calls, and give that a return_value") from error
    return file.getvalue(), list(calls)


def _value_of(id: str) -> Any:
    return pickle.loads(_dump(_calls[id].result())[0])  # noqa: S301


def _awaited(value: Any) -> Any:
    """The caller may be in an event loop already, so the coroutine gets another thread."""
    if not isinstance(value, types.CoroutineType):
        return value
    import asyncio  # slow to import
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        context = contextvars.copy_context()
        return thread.submit(lambda: context.run(asyncio.run, value)).result()
