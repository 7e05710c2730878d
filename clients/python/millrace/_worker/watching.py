# SPDX-License-Identifier: Apache-2.0
"""Records on a worker how the calls of a job use files. lookups.py compares the record with the client's folders.

A function that misses a file often continues with a default, and files that it writes are deleted with its process.
Neither raises an error, so the job reports both. A process may keep such a default, so it repeats its first misses in
the reports of its later jobs.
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
from ..packer.hidden import CACHES

NOTES_MAX = 1000  # per type of record
KEPT_MAX = 20
EXAMPLES_MAX = 5
SCAN_FILES, SCAN_SHARE = 100, 20  # scans of more files than this take at most 1/20 of the time
RUNTIME = "millrace", "cloudpickle"  # folders that every program has
EVENTS = {"open", "os.listdir", "os.scandir", "glob.glob/2", "pathlib.Path.glob", "pathlib.Path.rglob",
          "tempfile.mkstemp", "tempfile.mkdtemp", "os.rename"}
STARTS = {"os.system", "subprocess.Popen", "os.posix_spawn", "os.fork"}
STARTERS = {"os", "subprocess", "multiprocessing", "concurrent"}  # modules that start a process for their caller
UNSEEN_WRITES = STARTS | {"sqlite3.connect", "os.remove"}  # after these, any file may have changed
# Modules that access a path on behalf of their caller.
HELPERS = {"os", "genericpath", "posixpath", "pathlib", "glob", "configparser", "codecs", "fileinput", "contextlib",
           "tokenize"}
# Modules that search for source files, and functions that only normalize a path or create it.
SEARCHERS = {"importlib", "_frozen_importlib", "_frozen_importlib_external", "zipimport", "linecache", "inspect"}
NO_LOOKUPS = {"realpath", "resolve", "makedirs", "mkdir"}
LISTERS = {"walk", "_walk", "iterdir"}
REWRITTEN, APPENDED = "w", "a"
MACHINE = "/proc/", "/sys/", "/dev/"  # what a program finds there is right for the machine that it runs on
BY_LIBRARY, FOR_PROGRAM, BY_PROGRAM = range(3)  # who has looked for a path; in the middle, a library that was given it

_stat = os.stat


class FileUse(NamedTuple):
    """Relative paths start in the working directory of the job."""

    folder: str  # that directory
    home: str
    created: list[str]  # examples
    changed: list[str]  # examples of sent files that were changed or removed
    missing: list[tuple[str, bool]]  # paths that were not found, and whether the program's own code named them
    patterns: list[str]  # that the user's code searched for; listing a folder counts as FOLDER/*


class Stamp(NamedTuple):
    """Changes when a file is written. That of a folder has only the mode."""

    mode: int
    inode: int = 0
    size: int = 0
    modified_ns: int = 0
    changed_ns: int = 0

    def has_contents_of(self, other: Stamp | None) -> bool:
        """Ignores a chmod, which loses nothing."""
        return other is not None and self[1:4] == other[1:4]


class Watcher:
    """Observes this process from now on. Python has no audit event for stat() and access(), so they are wrapped."""

    def __init__(self) -> None:
        self.folder, self._home = os.getcwd(), os.environ.get("HOME", "")
        self._read_only: dict[str, int] = {}  # large data, with its inode
        self._before = dict(self._scan("", has_caches=True, is_first=True))
        self._modes: dict[str, str] | None = None  # recorded once take_modes() was called
        self._missing: dict[str, int] = {}  # with who has looked
        self._patterns: set[str] = set()
        self._kept_missing: set[str] = set()
        self._kept_patterns: set[str] = set()
        self._left: dict[str, Stamp] = {}  # the new files at the last scan
        self._next_scan = 0.0
        self.discards = False  # the client does not want the files that calls write
        self.call = 0  # the place of the running call in its job
        self._written: dict[str, set[int]] = {}  # the calls in which Python has opened each name for writing
        self.writers: list[int] | None = None  # as in records.Report, after report()
        self.has_started_process = False  # set when the program's own code does
        writable = filter(None, os.environ.get("MILLRACE_WRITABLE", "").split(":"))
        self._shared = MACHINE + tuple(os.path.join(one, "") for one in writable)
        self._beside = self._list_beside()
        self._temporary = os.path.join(os.environ.get("TMPDIR", "/tmp"), "")
        self._scratch: set[str] = set()  # what the module tempfile has made there
        self._in_temporary: set[str] = set()  # the program's own folder may be there
        sys.addaudithook(self._hook())
        for name in "stat", "lstat", "access":
            setattr(os, name, self._wrapped(getattr(os, name)))

    def report(self, is_collecting: bool, is_kept: bool) -> FileUse:
        """Returns the use since the last report. is_collecting: the Gatherer reports new and changed files."""
        if is_kept:
            self.keep()
        missing = [(path, who != BY_LIBRARY) for path, who in self._missing.items() if not self._has_made(path, who)]
        patterns, self._missing, self._patterns = self._patterns | self._kept_patterns, {}, set()
        created, changed = ([], []) if is_collecting or time.monotonic() < self._next_scan else self._find_writes()
        written, self._written, self.writers = self._written, {}, None
        if (lost := created + changed) and all(name in written for name in lost):
            self.writers = sorted({call for name in lost for call in written[name]})
        return FileUse(self.folder, self._home, [] if self.discards else created[:EXAMPLES_MAX], changed[:EXAMPLES_MAX],
                       missing, sorted(patterns))

    def keep(self) -> None:
        """What was missed so far counts for all later jobs."""
        if self._missing or self._patterns:
            missing = (path for path, who in self._missing.items() if who != BY_LIBRARY)
            for kept, new in (self._kept_missing, missing), (self._kept_patterns, self._patterns):
                kept.update(itertools.islice(new, KEPT_MAX - len(kept)))

    def missed_before(self) -> list[str]:
        """Returns the kept paths that are still missing."""
        if self._kept_missing:
            self._kept_missing = {path for path in self._kept_missing
                                  if not _is_readable(os.path.join(self.folder, path))}
        return sorted(self._kept_missing)

    def _has_made(self, path: str, who: int) -> bool:
        """Programs look for a folder before they make it, and libraries for a file before they write it. A file in a
        read-only folder has come from outside, while the program waited for it."""
        path = os.path.join(self.folder, path)
        return who != BY_LIBRARY and _is_readable(path) and (
            who == FOR_PROGRAM or os.path.isdir(path) or not os.access(os.path.dirname(path), os.W_OK))

    def stamps(self, *, has_caches: bool) -> dict[str, Stamp]:
        """Returns all names below the working directory, except large data."""
        return dict(self._scan("", has_caches))

    def _scan(self, prefix: str, has_caches: bool, is_first: bool = False) -> Iterator[tuple[str, Stamp]]:
        with suppress(OSError), os.scandir(f"{self.folder}/{prefix}") as entries:
            for entry in entries:
                name = prefix + entry.name
                if is_first and not os.access(entry.path, os.W_OK):
                    self._read_only[name] = entry.inode()
                if (self._read_only.get(name) == entry.inode() or entry.name == "__pycache__" or name in RUNTIME
                        or not has_caches and entry.name in CACHES):
                    continue
                try:
                    now = entry.stat(follow_symlinks=False)
                except FileNotFoundError:  # a thread or child of a call has removed it
                    continue
                if stat.S_ISDIR(now.st_mode):
                    yield name, Stamp(now.st_mode)
                    yield from self._scan(name + "/", has_caches, is_first)
                else:
                    yield name, Stamp(now.st_mode, now.st_ino, now.st_size, now.st_mtime_ns, now.st_ctime_ns)

    def take_modes(self) -> dict[str, str]:
        """Returns the names that Python has opened as REWRITTEN or APPENDED since the last time."""
        modes, self._modes = self._modes, {}
        return modes or {}

    def written_outside(self) -> list[tuple[str, bool]]:
        """Returns examples of new files outside the working directory, each with whether it is in ~ or ../."""
        if self.discards:
            return []
        parent = os.path.dirname(self.folder)
        found = [(f"../{name}", True) for name in sorted(self._list_beside() - self._beside)
                 if not name.startswith(".") and _has_file(os.path.join(parent, name))]
        found += [(path, False) for path in self._in_temporary if _is_readable(path)]
        self._in_temporary = set()
        if len(self._scratch) > NOTES_MAX:
            self._scratch = set(filter(_is_readable, self._scratch))
        return found[:EXAMPLES_MAX]

    def _list_beside(self) -> set[str]:
        """The parent of the working directory is also the job's home folder."""
        with suppress(OSError):
            return set(os.listdir(os.path.dirname(self.folder)))
        return set()

    def _find_writes(self) -> tuple[list[str], list[str]]:
        """Returns the new files and the changed sent files. After a long scan that found none, short jobs skip the
        next ones, unless they seem to write."""
        start, stamps = time.monotonic(), self.stamps(has_caches=True)
        before, self._left = self._left, {name: stamp for name, stamp in stamps.items() if name not in self._before}
        created = [name for name, stamp in self._left.items() if not stat.S_ISDIR(stamp.mode)
                   and not stamp.has_contents_of(before.get(name)) and CACHES.isdisjoint(name.split("/"))]
        if len(stamps) > SCAN_FILES and (self.discards or not created):
            self._next_scan = start + SCAN_SHARE * (time.monotonic() - start)
        return sorted(created), sorted(name for name, stamp in self._before.items()
                                       if not stamp.has_contents_of(stamps.get(name)))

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
        # At exit the hook outlives this module's globals.
        events, ignoring_errors = EVENTS | UNSEEN_WRITES, suppress(Exception)

        def audit(event: str, arguments: tuple[Any, ...]) -> None:
            if event in events:
                with ignoring_errors:  # an exception would abort the audited operation
                    frame = sys._getframe(1)
                    if frame.f_globals is not globals():
                        self._note(event, arguments, frame)
        return audit

    def _note(self, event: str, arguments: tuple[Any, ...], frame: types.FrameType) -> None:
        if event in STARTS:
            while frame.f_back and _package(frame) in STARTERS:
                frame = frame.f_back
            self.has_started_process |= _is_own(frame)
        if event in UNSEEN_WRITES:
            if event != "os.remove" or os.path.abspath(os.fsdecode(arguments[0])).startswith(self.folder + "/"):
                self._expect_writes()
            return
        path = os.fsdecode("." if arguments[0] is None else arguments[0])
        if event == "glob.glob/2":
            _, is_recursive, root, _ = arguments
            self._note_pattern(os.fsdecode(root or "."), path if is_recursive else path.replace("**", "*"), frame)
        elif event.startswith("pathlib"):
            self._note_pattern(path, ("**/" if event.endswith("rglob") else "") + str(arguments[1]), frame)
        elif event.startswith("tempfile"):
            if not self.discards:
                self._scratch.add(path)
        elif event == "open" and arguments[2] & os.O_CREAT:
            self._note_write(os.path.abspath(path), frame)
            self._note_mode(path, arguments[2])
        elif event == "os.rename":
            self._note_writer(os.path.abspath(os.fsdecode(arguments[1])))
            self._note_mode(os.fsdecode(arguments[1]), os.O_TRUNC)
        elif not (caller := _caller(frame)):
            return
        elif not _is_readable(path):
            self._note_missing(path, frame)
        elif event == "open":
            self._in_temporary.discard(path)  # a file that is read back was for scratch
            if arguments[2] & (os.O_WRONLY | os.O_RDWR):
                self._note_writer(os.path.abspath(path))
        elif frame is caller or frame.f_code.co_name in LISTERS:
            self._note_pattern(path, "*", frame)

    def _expect_writes(self) -> None:
        if not self.discards:
            self._next_scan = 0

    def _note_writer(self, path: str) -> None:
        if path.startswith(self.folder + "/"):
            self._written.setdefault(path.removeprefix(self.folder + "/"), set()).add(self.call)
            self._expect_writes()

    def _note_mode(self, path: str, flags: int) -> None:
        """Writing a header and then rows is a rewrite, unless the call has first looked whether the file exists."""
        if self._modes is not None:
            name = os.path.abspath(path).removeprefix(self.folder + "/")
            if flags & (os.O_TRUNC | os.O_EXCL):
                self._modes[name] = REWRITTEN
            elif flags & os.O_APPEND and (name not in self._modes or name in self._missing):
                self._modes[name] = APPENDED

    def _note_write(self, path: str, frame: types.FrameType) -> None:
        self._note_writer(path)
        if not (caller := _caller(frame)) or _package(caller) == "tempfile":  # it gives open() the name of a folder
            return
        if path.startswith(self._shared) and not path.startswith("/dev/shm/"):
            return
        if not _is_readable(folder := os.path.dirname(path)):
            self._note_missing(folder.removeprefix(self.folder + "/"), frame)
        elif path.startswith(("/tmp/", "/dev/shm/")) and not path.startswith((self.folder + "/", self._temporary)):
            above = itertools.accumulate(path.split("/"), "{}/{}".format)
            if "/." not in path and self._scratch.isdisjoint(above) and len(self._in_temporary) < NOTES_MAX:
                self._in_temporary.add(path)

    def _note_missing(self, path: str, frame: types.FrameType) -> None:
        if path and len(self._missing) < NOTES_MAX and not path.startswith(self._shared) and (caller := _caller(frame)):
            who = BY_PROGRAM if _is_own(caller) else FOR_PROGRAM if _was_given(path, caller) else BY_LIBRARY
            path = self._located(path)
            self._missing[path] = max(self._missing.get(path, who), who)

    def _note_pattern(self, folder: str, pattern: str, frame: types.FrameType) -> None:
        if len(self._patterns) < NOTES_MAX and (caller := _caller(frame)) and _is_own(caller):
            import glob  # few jobs need it
            self._patterns.add(os.path.normpath(os.path.join(glob.escape(self._located(folder)), pattern)))

    def _located(self, path: str) -> str:
        """A call may have changed the working directory."""
        return os.path.normpath(path) if os.getcwd() == self.folder else os.path.abspath(path)


def _caller(frame: types.FrameType) -> types.FrameType | None:
    """Returns the frame that asked for the file, or None if its result does not depend on the file."""
    while frame.f_back and _package(frame) in HELPERS:
        if frame.f_code.co_name in NO_LOOKUPS:
            return None
        frame = frame.f_back
    return None if _package(frame) in SEARCHERS else frame


def _was_given(path: str, frame: types.FrameType) -> bool:
    """Whether a library has the path from the program, as an argument or a constant, and not from its own settings."""
    while frame.f_back and not _is_own(frame.f_back):
        if _package(frame := frame.f_back) in SEARCHERS:
            return False
    code, path = frame.f_code, os.path.abspath(path)
    if not frame.f_back or code.co_name == "which":  # that tries many folders
        return False
    values = [*map(frame.f_locals.get, code.co_varnames[:code.co_argcount + code.co_kwonlyargcount]),
              *frame.f_back.f_code.co_consts, *frame.f_back.f_locals.values()]
    return any(os.path.abspath(os.path.expanduser(value)) == path for value in values
               if issubclass(type(value), (str, os.PathLike)) and os.fspath(value)[-1:] == path[-1:])


def _has_file(path: str) -> bool:
    return not os.path.isdir(path) or any(names for _, _, names in os.walk(path))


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
