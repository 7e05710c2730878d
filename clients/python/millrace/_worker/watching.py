# SPDX-License-Identifier: Apache-2.0
"""Records on a worker how the calls of a job use files. lookups.py compares the record with the client's folders.

A function that misses a file often continues with a default, and files that it writes are deleted with its process.
Neither raises an error, so the job reports both.
"""
from __future__ import annotations

import functools
import itertools
import os
import stat
import sys
import time
import types
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, NamedTuple

from .._pickles.state import is_library

NOTES_MAX = 1000  # per type of record
EXAMPLES_MAX = 5
SCAN_FILES, SCAN_SHARE = 100, 20  # scans of more files than this take at most 1/20 of the time
RUNTIME = "millrace", "cloudpickle"  # folders that every program has
EVENTS = {"open", "os.listdir", "os.scandir", "glob.glob/2", "pathlib.Path.glob", "pathlib.Path.rglob",
          "tempfile.mkstemp", "tempfile.mkdtemp"}
# Modules that access a path on behalf of their caller.
HELPERS = {"os", "genericpath", "posixpath", "pathlib", "glob", "configparser", "codecs", "fileinput", "contextlib",
           "tokenize"}
# Modules that search for source files, and functions that only normalize a path or create it.
SEARCHERS = {"importlib", "_frozen_importlib", "_frozen_importlib_external", "zipimport", "linecache", "inspect"}
NO_LOOKUPS = {"realpath", "resolve", "makedirs", "mkdir"}
LISTERS = {"walk", "_walk", "iterdir"}

_stat = os.stat


class FileUse(NamedTuple):
    """Relative paths start in the working directory of the job."""

    folder: str  # that directory
    home: str
    created: list[str]  # examples
    changed: list[str]  # examples of sent files that were changed or removed
    missing: list[tuple[str, bool]]  # paths that were not found, and whether the program's own code asked for them
    patterns: list[str]  # that the user's code searched for; listing a folder counts as FOLDER/*


class Watcher:
    """Observes this process from now on. Python has no audit event for stat() and access(), so they are wrapped."""

    def __init__(self) -> None:
        self._folder, self._home = os.getcwd(), os.environ.get("HOME", "")
        self._before = dict(_stamps(self._folder))
        self._missing: dict[str, bool] = {}
        self._patterns: set[str] = set()
        self._created: set[str] = set()
        self._next_scan = 0.0
        self._beside = self._list_beside()
        self._temporary = os.path.join(os.environ.get("TMPDIR", "/tmp"), ""), "/tmp/"
        self._scratch: set[str] = set()  # what the module tempfile has made there
        self._in_temporary: dict[str, bool] = {}
        sys.addaudithook(self._hook())
        for name in "stat", "lstat", "access":
            setattr(os, name, self._wrapped(getattr(os, name)))

    def report(self) -> FileUse:
        """Returns the use since the last report."""
        missing, patterns, self._missing, self._patterns = self._missing, self._patterns, {}, set()
        created, changed = self._find_writes() if time.monotonic() >= self._next_scan else ([], [])
        return FileUse(self._folder, self._home, created[:EXAMPLES_MAX], changed[:EXAMPLES_MAX], list(missing.items()),
                       sorted(patterns))

    def written_outside(self) -> list[tuple[str, bool]]:
        """Returns examples of new files outside the working directory, and whether they are surely no library's."""
        before, self._beside = self._beside, self._list_beside()
        found = [(f"../{name}", True) for name in sorted(self._beside - before) if not name.startswith(".")]
        found += [(path, is_own) for path, is_own in self._in_temporary.items() if _is_readable(path)]
        self._in_temporary = {}
        if len(self._scratch) > NOTES_MAX:
            self._scratch = set(filter(_is_readable, self._scratch))
        return sorted(found, key=lambda one: not one[1])[:EXAMPLES_MAX]

    def _list_beside(self) -> set[str]:
        """The parent of the working directory is also the job's home folder."""
        with suppress(OSError):
            return set(os.listdir(os.path.dirname(self._folder)))
        return set()

    def _find_writes(self) -> tuple[list[str], list[str]]:
        """Returns the new files and the changed sent files. After a long scan, short jobs skip the next ones."""
        start, stamps = time.monotonic(), dict(_stamps(self._folder))
        if len(stamps) > SCAN_FILES:
            self._next_scan = start + SCAN_SHARE * (time.monotonic() - start)
        created = stamps.keys() - self._before.keys() - self._created
        self._created |= created
        return sorted(created), sorted(name for name, stamp in self._before.items() if stamps.get(name) != stamp)

    def _wrapped(self, function: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(function)
        def recording(path: Any, *args: Any, **kwargs: Any) -> Any:
            found = False
            try:
                found = function(path, *args, **kwargs)
                return found
            finally:
                if found is False and kwargs.get("dir_fd") is None:
                    with suppress(Exception):  # such as a descriptor in place of a path
                        if not _is_readable(name := os.fsdecode(path)):  # access() may ask for another right
                            self._note_missing(name, sys._getframe(1))
        for supported in os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks, os.supports_effective_ids:
            if function in supported:
                supported.add(recording)
        return recording

    def _hook(self) -> Callable[[str, tuple[Any, ...]], None]:
        """Returns the audit hook. Python calls it even for id(), and a function is much cheaper than a bound method."""
        def audit(event: str, arguments: tuple[Any, ...]) -> None:
            if event in EVENTS:
                with suppress(Exception):  # an exception would abort the audited operation
                    frame = sys._getframe(1)
                    if frame.f_globals is not globals():
                        self._note(event, arguments, frame)
        return audit

    def _note(self, event: str, arguments: tuple[Any, ...], frame: types.FrameType) -> None:
        path = os.fsdecode("." if arguments[0] is None else arguments[0])
        if event == "glob.glob/2":
            _, is_recursive, root, _ = arguments
            self._note_pattern(os.fsdecode(root or "."), path if is_recursive else path.replace("**", "*"), frame)
        elif event.startswith("pathlib"):
            self._note_pattern(path, ("**/" if event.endswith("rglob") else "") + str(arguments[1]), frame)
        elif event.startswith("tempfile"):
            self._scratch.add(path)
        elif event == "open" and arguments[2] & os.O_CREAT:
            self._note_write(os.path.abspath(path), frame)
        elif not (caller := _caller(frame)):
            return
        elif not _is_readable(path):
            self._note_missing(path, frame)
        elif event != "open" and (frame is caller or frame.f_code.co_name in LISTERS):
            self._note_pattern(path, "*", frame)

    def _note_write(self, path: str, frame: types.FrameType) -> None:
        if not (caller := _caller(frame)):
            return
        if not _is_readable(folder := os.path.dirname(path)) and not path.startswith(("/dev/", "/proc/")):
            self._note_missing(folder.removeprefix(self._folder + "/"), frame)
        elif path.startswith(self._temporary) and not path.startswith(self._folder + "/"):
            above = itertools.accumulate(path.split("/"), "{}/{}".format)
            if "/." not in path and self._scratch.isdisjoint(above) and len(self._in_temporary) < NOTES_MAX:
                self._in_temporary[path] = _is_own(caller)

    def _note_missing(self, path: str, frame: types.FrameType) -> None:
        if path and len(self._missing) < NOTES_MAX and (caller := _caller(frame)):
            path = self._located(path)
            self._missing[path] = self._missing.get(path) or _is_own(caller)

    def _note_pattern(self, folder: str, pattern: str, frame: types.FrameType) -> None:
        if len(self._patterns) < NOTES_MAX and (caller := _caller(frame)) and _is_own(caller):
            import glob  # few jobs need it
            self._patterns.add(os.path.normpath(os.path.join(glob.escape(self._located(folder)), pattern)))

    def _located(self, path: str) -> str:
        """A call may have changed the working directory."""
        return os.path.normpath(path) if os.getcwd() == self._folder else os.path.abspath(path)


def _caller(frame: types.FrameType) -> types.FrameType | None:
    """Returns the frame that asked for the file, or None if its result does not depend on the file."""
    while frame.f_back and _package(frame) in HELPERS:
        if frame.f_code.co_name in NO_LOOKUPS:
            return None
        frame = frame.f_back
    return None if _package(frame) in SEARCHERS else frame


def _package(frame: types.FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_own(frame: types.FrameType) -> bool:
    return not is_library(frame.f_globals.get("__name__", "__main__"))


def _is_readable(path: str) -> bool:
    """Landlock lets a job stat() the worker's other files, but not open them."""
    try:
        mode = _stat(path).st_mode
        if os.path.isabs(path) and (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
            os.close(os.open(path, os.O_RDONLY))
    except OSError:
        return False
    return True


def _stamps(folder: str, prefix: str = "") -> Iterator[tuple[str, tuple[int, ...]]]:
    """Yields each name below folder with its inode, size and mtime, to detect writes."""
    with suppress(OSError), os.scandir(folder) as entries:
        for entry in entries:
            name = prefix + entry.name
            if not entry.is_dir(follow_symlinks=False):
                status = entry.stat(follow_symlinks=False)
                yield name, (status.st_ino, status.st_size, status.st_mtime_ns)
            elif entry.name != "__pycache__" and name not in RUNTIME:
                yield name, ()
                yield from _stamps(entry.path, name + "/")
