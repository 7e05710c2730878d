# SPDX-License-Identifier: Apache-2.0
"""Tells whether a call has left something in its process that would reach the next call: another working directory,
other standard streams, a timer, or its own threads, tasks or processes. Libraries start pools at their first use and
keep them, so their idle threads and processes do not count."""
from __future__ import annotations

import os
import signal
import sys
import threading
import traceback
from typing import Any

from .. import rebuild
from .._pickles.state import is_library
from .watching import Watcher


class Leftovers:
    def __init__(self, watcher: Watcher) -> None:
        self._watcher = watcher
        self._before: tuple[Any, set[Any], bool] | None = None

    def begin_call(self) -> None:
        """What the initializer and the imports have set up may stay."""
        self._watcher.has_started_process = False
        self._before = _settings(), _at_work(), _has_children()

    def are_any(self) -> bool:
        assert self._before, "only a call that has begun can return"
        settings, at_work, had_children = self._before
        return (_settings() != settings or not _at_work() <= at_work
                or self._watcher.has_started_process and not had_children and _has_children())


def _settings() -> object:
    streams = sys.stdin, sys.stdout, sys.stderr
    try:
        return (os.getcwd(), streams, [getattr(one, "closed", False) for one in streams], os.fstat(1).st_ino,
                os.fstat(2).st_ino, signal.getitimer(signal.ITIMER_REAL)[0] > 0)
    except (OSError, ValueError):
        return object()


def _at_work() -> set[Any]:
    """Returns the other threads and the tasks that are in the user's code, or about to enter it."""
    found: set[Any] = set()
    if threading.active_count() > 1:
        frames = sys._current_frames()
        for thread in set(threading.enumerate()) - {threading.current_thread()}:
            modules = [type(thread).__module__, getattr(getattr(thread, "_target", None), "__module__", None)]
            if frame := frames.get(thread.ident or 0):
                modules += [one.f_globals.get("__name__") for one, _ in traceback.walk_stack(frame)]
            if isinstance(thread, threading.Timer) or _has_own(modules):
                found.add(thread)
    if rebuild.event_loop:
        found.update(task for task in sys.modules["asyncio"].all_tasks(rebuild.event_loop.get_loop())
                     if _has_own([one.f_globals.get("__name__") for one in task.get_stack()]))
    return found


def _has_own(modules: list[Any]) -> bool:
    return not all(map(is_library, filter(None, modules)))


def _has_children() -> bool:
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True
