# SPDX-License-Identifier: Apache-2.0
"""A backend for django.tasks (Django 6), on top of Executor.spawn(). docs/guide/django.md is its manual.

    TASKS = {"default": {"BACKEND": "millrace.django.Backend", "OPTIONS": {ARGUMENTS OF Executor}}}

A task is sent by its dotted path, which is also the label of its job.
"""
from __future__ import annotations

import functools
import os
import traceback
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from datetime import datetime
from typing import Any, cast

import django
from django.apps import apps
from django.conf import settings
from django.db import connections
from django.tasks import DEFAULT_TASK_QUEUE_NAME, Task, TaskContext, TaskResult, TaskResultStatus, signals
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.utils import timezone, translation
from django.utils.json import normalize_json
from django.utils.module_loading import import_string

from .current import current_call
from .errors import GatewayAway, Refused, UnknownCall
from .executor import Executor
from .rebuild import Around, CurrentCall
from .spawned import SpawnedCall
from .unpacking import RemoteTraceback

SETTINGS = "DJANGO_SETTINGS_MODULE"
STATUSES = {"in-progress": "RUNNING", "completed": "SUCCESSFUL", "failed": "FAILED", "cancelled": "FAILED"}

_executors: dict[str, Executor] = {}  # by the options: Django makes a backend for each thread


class Backend(BaseTaskBackend):  # type: ignore[misc]  # Django has no types
    """executor: for pipelines and schedules, which django.tasks lacks. Its calls have Django set up too."""

    supports_defer = supports_async_task = supports_get_result = supports_priority = True

    def __init__(self, alias: str, params: Mapping[str, Any]) -> None:
        super().__init__(alias, params)
        self.executor = _executors.setdefault(ascii(self.options), _new_executor(dict(self.options)))

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        self.validate_task(task)
        args, kwargs = normalize_json(args), normalize_json(kwargs)
        options = self.executor.options(label=task.module_path, not_before=task.run_after, **_placement(task))
        call = options.spawn(run, task.module_path, self.alias, args, kwargs)
        result = _result(task, call.id, "READY", self.alias, args, kwargs, enqueued_at=timezone.now())
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> Any:
        """The result has no arguments, because only the job's input has them."""
        try:
            call = self.executor.call(result_id)
            task = import_string(call.label)
        except (UnknownCall, ImportError) as error:
            raise TaskResultDoesNotExist(result_id) from error
        if not isinstance(task, Task):
            raise TaskResultDoesNotExist(result_id)
        record = call.job.record
        started = _time(record.get("started"))
        result = _result(task, call.id, STATUSES.get(call.job.state, "READY"), self.alias, [], {},
                         enqueued_at=_time(record.get("created")), started_at=started, last_attempted_at=started,
                         finished_at=_time(record.get("finished")),
                         worker_ids=[record.get("worker", "")] * record.get("attempt", 0))
        if result.is_finished:
            _add_outcome(result, call)
        return result


def _placement(task: Any) -> Any:
    priority = {"priority": "high" if task.priority > 0 else "low"} if task.priority else {}
    return priority | ({} if task.queue_name == DEFAULT_TASK_QUEUE_NAME else {"pool": task.queue_name})


def _new_executor(options: dict[str, Any]) -> Executor:
    """Settings cannot import the project's code, so they may give dotted paths."""
    def load(value: Any) -> Any:
        return import_string(value) if isinstance(value, str) else value
    retry_on = options.pop("retry_on", ())
    variables = {SETTINGS: os.environ.get(SETTINGS) or settings.SETTINGS_MODULE, **options.pop("variables", {})}
    paths = options.pop("initializer", None), *options.pop("initargs", ())
    options.setdefault("patience", 10)
    return Executor(initializer=set_up, initargs=paths, variables=variables,
                    around=functools.partial(around, options.pop("around", None)),
                    retry_on=tuple(map(load, retry_on if isinstance(retry_on, (list, tuple)) else [retry_on])),
                    **options)


def _result(task: Any, id: str, status: str, alias: str, args: Sequence[Any], kwargs: Mapping[str, Any],
            **more: Any) -> Any:
    times = dict.fromkeys(("enqueued_at", "started_at", "finished_at", "last_attempted_at"))
    return TaskResult(task=task, id=id, status=TaskResultStatus(status), args=args, kwargs=kwargs, backend=alias,
                      errors=[], **times | {"worker_ids": []} | more)


def _time(text: str | None) -> datetime | None:
    if not text:
        return None
    time = datetime.fromisoformat(text)
    return time if settings.USE_TZ else cast(datetime, timezone.make_naive(time))


def _add_outcome(result: Any, call: SpawnedCall[Any]) -> None:
    try:
        object.__setattr__(result, "_return_value", call.result())
    except Exception as error:
        if isinstance(error, (GatewayAway, Refused)) and not isinstance(error.__cause__, RemoteTraceback):
            raise
        _add_error(result, error)


def _add_error(result: Any, error: BaseException) -> None:
    object.__setattr__(result, "status", TaskResultStatus.FAILED)
    result.errors.append(TaskError(exception_class_path=f"{type(error).__module__}.{type(error).__qualname__}",
                                   traceback="".join(traceback.format_exception(error))))


# -- on a worker

def set_up(initializer: Any, *initargs: Any) -> Any:
    if not apps.ready:
        django.setup()
    return (import_string(initializer) if isinstance(initializer, str) else initializer or tuple)(*initargs)


@contextmanager
def around(hook: Around | str | None, call: CurrentCall) -> Iterator[None]:
    """Does for a call what Django does for a request."""
    own = import_string(hook) if isinstance(hook, str) else hook
    _close_old_connections()
    try:
        with (translation.override(translation.get_language()), timezone.override(timezone.get_current_timezone()),
              own(call) if own else nullcontext()):
            yield
    finally:
        _close_old_connections()


def _close_old_connections() -> None:
    """A test that runs calls inline is in a transaction, which must stay."""
    for connection in connections.all(initialized_only=True):
        if not connection.in_atomic_block:
            connection.close_if_unusable_or_obsolete()


def run(path: str, alias: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    task, call, now = import_string(path), cast(CurrentCall, current_call()), timezone.now()
    result = _result(task, call.id, "RUNNING", alias, args, kwargs, started_at=now, last_attempted_at=now,
                     worker_ids=[""] * call.attempt)
    signals.task_started.send(Backend, task_result=result)
    try:
        value = normalize_json(task.call(*[TaskContext(task_result=result)] * task.takes_context, *args, **kwargs))
        object.__setattr__(result, "_return_value", value)
        object.__setattr__(result, "status", TaskResultStatus.SUCCESSFUL)
        return value
    except Exception as error:
        _add_error(result, error)
        raise
    finally:
        object.__setattr__(result, "finished_at", timezone.now())
        signals.task_finished.send(Backend, task_result=result)
