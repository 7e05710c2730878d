# SPDX-License-Identifier: Apache-2.0
"""SpawnOptions: checks the options of a spawned call, and spawns or schedules calls with them."""
from __future__ import annotations

import math
import re
from collections.abc import Callable, Coroutine, Mapping, Sequence
from datetime import datetime
from typing import Any, Literal, ParamSpec, TypedDict, TypeVar, overload
from uuid import UUID

from ._executor.spawning import CallOptions
from ._http.patience import bounded
from ._pickles.records import Call
from .durations import Duration
from .group import Group
from .inline import InlineCalls
from .job import Job
from .spawned import FleetCalls, SpawnedCall, in_thread

P = ParamSpec("P")
T = TypeVar("T")
Errors = type[BaseException] | tuple[type[BaseException], ...]
Earlier = SpawnedCall[Any] | Job | Group | str

TRACEPARENT = re.compile(r"[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}")
OF_SCHEDULES = "zone", "overlap", "missed"
OF_CELERY = {"countdown": "delay", "eta": "not_before", "expires": "deadline", "time_limit": "timeout",
             "queue": "pool", "max_retries": "attempts", "autoretry_for": "retry_on"}


class Options(TypedDict, total=False):
    """The arguments of Executor.options(). docs/reference/api.md describes the parameters of jobs."""

    idempotency_key: str | int | UUID | None
    retry_on: Errors
    traceparent: str | None
    attempts: int
    timeout: Duration
    deadline: Duration
    delay: Duration
    not_before: datetime | str | None
    after: Earlier | Sequence[Earlier]
    after_any: bool
    priority: Literal["high", "normal", "low"]
    pool: str | None
    cores: int
    memory: int | str
    memory_max: int | str
    label: str
    callback: str | None
    values: Mapping[str, Any] | str
    zone: str
    overlap: Literal["run", "skip"]
    missed: Literal["once", "skip", "all"]


class SpawnOptions:
    """What Executor.options() returns. It can be kept, and used for any number of calls."""

    def __init__(self, calls: Callable[[], FleetCalls | InlineCalls], options: Mapping[str, Any]) -> None:
        given = dict(options)
        if names := OF_CELERY.keys() & given.keys():
            raise ValueError(f"{min(names)}= is called {OF_CELERY[min(names)]}= here")
        key, traceparent = given.pop("idempotency_key", None), given.pop("traceparent", None)
        if key is not None and (not isinstance(key, (str, int, UUID)) or key == ""):
            raise ValueError(f"idempotency_key must be a text that is not empty, a number or a UUID, not {key!r}")
        if isinstance(given.get("delay"), float):
            given["delay"] = math.ceil(given["delay"])
        if given.get("after") is not None:
            several = given["after"] if isinstance(given["after"], (list, tuple, set)) else [given["after"]]
            given["after"] = ",".join(str(getattr(one, "id", one)) for one in several) or None
        self._calls, self._of_schedule = calls, {name: given.pop(name) for name in OF_SCHEDULES if name in given}
        # A header of the request that is malformed must be ignored (W3C Trace Context).
        self._options = CallOptions(given, None if key is None else str(key), errors_of(given.pop("retry_on", ())),
                                    traceparent if TRACEPARENT.fullmatch(traceparent or "") else None)

    @overload
    def spawn(self, fn: Callable[P, Coroutine[Any, Any, T]], /, *args: P.args, **kwargs: P.kwargs) -> SpawnedCall[T]:
        ...

    @overload
    def spawn(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> SpawnedCall[T]: ...

    def spawn(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> SpawnedCall[Any]:
        """Returns when the fleet has accepted the call. It runs on without this process, and call() finds it by id."""
        if self._of_schedule:
            raise ValueError(f"{min(self._of_schedule)}= is for schedule(), not for spawn()")
        with bounded():
            return self._calls().spawn(_call(fn, args, kwargs), self._options)

    @overload
    async def spawn_async(self, fn: Callable[P, Coroutine[Any, Any, T]], /, *args: P.args,
                          **kwargs: P.kwargs) -> SpawnedCall[T]: ...

    @overload
    async def spawn_async(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> SpawnedCall[T]: ...

    async def spawn_async(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> SpawnedCall[Any]:
        """If the task is cancelled meanwhile, the call may still be accepted."""
        return await in_thread(lambda: self.spawn(fn, *args, **kwargs), pool="spawn")

    def schedule(self, name: str, cron: str, fn: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Spawns the call, with today's code, at each time of `cron`. Replaces this sender's schedule of that name, and
        returns its id."""
        if not name:
            raise ValueError("a schedule needs a name, by which the next deployment replaces it")
        with bounded():
            return self._calls().schedule(_call(fn, args, kwargs), self._options,
                                          {"name": name, "cron": cron, **self._of_schedule})


def errors_of(retry_on: object) -> tuple[type[BaseException], ...]:
    errors = tuple(retry_on) if isinstance(retry_on, (tuple, list)) else (retry_on,)
    if not all(isinstance(one, type) and issubclass(one, BaseException) for one in errors):
        raise TypeError(f"retry_on must be the class of an exception, or a tuple of them, not {retry_on!r}")
    return errors


def _call(fn: Callable[..., Any], args: Sequence[Any], kwargs: Mapping[str, Any]) -> Call:
    if not callable(fn):
        raise TypeError(f"spawn() takes a function and its arguments, not {type(fn).__name__}")
    return Call(fn, args, kwargs)
