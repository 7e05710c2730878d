# SPDX-License-Identifier: Apache-2.0
"""Records on a worker what the program's own code gets from os.environ. The client compares it with its own values.

A process may keep what it has read, in a module's variable or a cache. So a reading also counts for its later jobs.
"""
from __future__ import annotations

import os
import sys
import types
from collections.abc import Iterator
from typing import Any

from .._pickles.state import is_library, mark_of

ENVIRON_MODULES = "os", "collections.abc", "_collections_abc", "posixpath"  # implement getenv(), expandvars() etc.
DEFAULTS = {"get": "default", "setdefault": "value"}  # methods of os.environ, with the parameter that a miss returns
# These describe the job's place, so their values are right there (kinds/command/run/launch.c).
OF_THE_JOB = ("HOME", "TMPDIR", "PATH", "VIRTUAL_ENV", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS",
              "CUDA_VISIBLE_DEVICES", "JOBLIB_MULTIPROCESSING", "GIT_CONFIG_NOSYSTEM", "JAVA_TOOL_OPTIONS", "TMPPREFIX")


class EnvironWatcher:
    """Observes this process from now on."""

    def __init__(self) -> None:
        self.initial = {name: value for name, value in os.environ.items()
                        if name not in OF_THE_JOB and not name.startswith("MILLRACE_")}
        self._listed: set[str] = set()  # the next look-up of these is part of a copy, as for a child process
        self._new: dict[str, str | None] = {}
        self._kept: dict[str, int | None] = {}
        kind = type(os.environ)
        look_up, iterate = kind.__getitem__, kind.__iter__

        def recording(environment: Any, name: Any) -> Any:
            try:
                value: Any = look_up(environment, name)
            except KeyError:
                self._note(os.fsdecode(name), None, sys._getframe(1))
                raise
            if name in self._listed:
                self._listed.discard(name)
            elif self.initial.get(name) == value:  # else the program has set it
                self._note(name, value, sys._getframe(1))
            return value

        def listing(environment: Any) -> Iterator[Any]:
            self._listed = set(self.initial)
            return iterate(environment)
        setattr(kind, "__getitem__", recording)
        setattr(kind, "__iter__", listing)

    def watch(self, variables: dict[str, str]) -> None:
        """These values were not set by the program either."""
        self.initial |= variables

    def keep(self) -> None:
        """What was read so far counts for all later jobs."""
        self._kept |= self._marks()

    def report(self, is_kept: bool) -> dict[str, int | None]:
        """Returns mark_of() each value, or None for a variable that was missing."""
        if not self._new:
            return self._kept
        marks = self._kept | self._marks()
        self._kept, self._new = marks if is_kept else self._kept, {}
        return marks

    def _marks(self) -> dict[str, int | None]:
        """Code that finds no variable often sets it."""
        now = getattr(os.environ, "_data")
        values = {name: now.get(os.fsencode(name)) if value is None else value for name, value in self._new.items()}
        return {name: None if value is None else mark_of(value) for name, value in values.items()}

    def _note(self, name: str, value: str | None, frame: types.FrameType) -> None:
        if name in self._new or name in self._kept:
            return
        method = frame
        while frame.f_back and frame.f_globals.get("__name__") in ENVIRON_MODULES:
            frame = frame.f_back
        if is_library(frame.f_globals.get("__name__", "__main__")):
            return
        if method is not frame and (called := method.f_code.co_name) in ("pop", *DEFAULTS):
            if called == "pop":  # the variable is gone on both sides
                return
            if value is None and isinstance(default := method.f_locals.get(DEFAULTS[called]), (str, int, float)):
                value = str(default)
        self._new[name] = value
