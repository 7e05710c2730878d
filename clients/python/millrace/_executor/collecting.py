# SPDX-License-Identifier: Apache-2.0
"""Executor(collect=): takes the files out of the results of jobs. gathering.py is the worker's side.

Calls that are submitted while others are unfinished, and all calls of one map, count as the runs of one sweep: if
several write one name, all their files are kept.
"""
from __future__ import annotations

import io
import itertools
import json
import os
import stat
import tempfile
import threading
import time
import uuid
import weakref
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any, NamedTuple

from .. import _durable
from .._http.download import Download
from .._pickles import hazards
from .._pickles.records import Report, Run, Series, Written
from .._program import sources
from .._worker.gathering import blocks_of
from .._worker.watching import APPENDED, SCAN_FILES, SCAN_SHARE
from ..client import Client
from ..errors import add_note
from ..futures import Future
from .ends import End
from .placing import REPLACE, Folder, Placed
from .zarr_arrays import ZarrArrays

NOTICES = {  # by the member of "collected" that has the names
    "left_out": "calls made links, special or unreadable files, such as {}, which are not collected. Write a copy "
                "instead.",
    "hidden": "calls wrote hidden files, such as {}. Those are not collected, apart from Zarr's: use names without a "
              "leading dot.",
    "removed": "calls have removed files that were sent or collected, such as {}. The local files stay: delete them "
               "here, or they mix with the new ones.",
}
MIXED_ARRAY = ("the Zarr array {}/ mixes new files with older ones, so it may read as wrong numbers, as further arrays "
               "may. Move the store away and repeat the calls, or collect into another folder.")


class Result(NamedTuple):
    """The result of a job, of which only the outcomes are in memory."""

    data: memoryview
    head: dict[str, Any]
    files: list[Written]
    file: IO[bytes]  # has their contents after the data


class Collected(NamedTuple):
    errors: dict[int, OSError]  # by the place of the call in its job
    new: set[str]  # the names that were sent, or did not have other contents here before

    def without_own_files(self, report: Report) -> Report:
        """A call that looks for a file and then writes it has not missed a local one."""
        use = report.files
        missing = [one for one in use.missing if one[0].removeprefix(use.folder + "/") not in self.new]
        return report._replace(files=use._replace(missing=missing))


class KeptCopies:
    """Kept processes still have the files that they wrote. Once one has changed here, calls need new processes."""

    def __init__(self) -> None:
        self.generation = 0  # part of the jobs' process token
        self._files: dict[Path, tuple[int, object]] = {}  # with the process that wrote each, and its local stamp
        self._is_outdated, self._next_check = False, 0.0

    def add(self, path: Path, file: Written, action: str) -> None:
        process = file.version >> 32
        if self._files.get(path, (process,))[0] != process:
            self._is_outdated |= action == REPLACE
            process = -1  # several
        self._files[path] = process, _stamp(path)

    def check(self, is_map: bool) -> None:
        """Call while no call is unfinished."""
        if (start := time.monotonic()) >= self._next_check or is_map or len(self._files) <= SCAN_FILES:
            self._is_outdated |= any(_stamp(path) != stamp for path, (_, stamp) in self._files.copy().items())
            self._next_check = start + SCAN_SHARE * (time.monotonic() - start)
        if self._is_outdated:
            self.generation, self._files, self._is_outdated = self.generation + 1, {}, False


def _stamp(path: Path) -> object:
    with suppress(OSError):
        status = path.lstat()
        return stat.S_ISDIR(status.st_mode) or (status.st_ino, status.st_size, status.st_mtime_ns)
    return None


def _notices(result: Result) -> dict[tuple[str, str], str]:
    names = {kind: result.head["collected"].get(kind, []) for kind in NOTICES}
    listed = {*names["hidden"], *(file.name for file in result.files)}  # results of 0.6.0 repeat some in left_out
    names["left_out"] = [name for name in names["left_out"] if name not in listed]
    return {("", kind): text.format(", ".join(names[kind])) for kind, text in NOTICES.items() if names[kind]}


class Collector:
    """Thread-safe."""

    def __init__(self, client: Client, path: Path) -> None:
        """Raises OSError if the folder cannot be written."""
        self._client, self._folder = client, Folder(path)
        self._temporary_file().close()
        self.kept = KeptCopies()
        self._lock = threading.RLock()
        self._unfinished: set[Future[Any]] = set()
        self._placed_count = 0  # at most so many of them have their files, and are about to be done
        self._runs: Iterator[Run] = iter(())
        self._told: set[tuple[str, str]] = set()
        self._arrays = ZarrArrays()
        self._mixed: set[Path] = set()  # the arrays that were reported
        self._feeders: weakref.WeakSet[object] = weakref.WeakSet()  # maps and readers that may bring more calls

    def add(self, future: Future[Any], series: Series | None) -> Run:
        """Call for each call that is submitted."""
        self._check_arrays()  # the callback of the last future may not have run yet
        with self._lock:
            if not (series and series.runs) and all(one.done() for one in self._unfinished):
                self._runs = zip(itertools.repeat(uuid.uuid4().hex), itertools.count(1))
                self.kept.check(is_map=series is not None)
            runs = series and series.runs or self._runs
            if series and not series.runs:
                series.runs = runs
                self.begin_calls(series)
            self._unfinished.add(future)
            future.add_done_callback(self._forget)
            return next(runs)

    def begin_calls(self, feeder: object) -> None:
        """Until end_calls(), the sweep goes on even while no call is unfinished."""
        self._feeders.add(feeder)

    def end_calls(self, feeder: object) -> None:
        self._feeders.discard(feeder)
        self._check_arrays()

    def end_reading(self, reader: object) -> None:
        """For a reader of a named map, or a call of joblib, that has had all results. Raises FileExistsError."""
        self._feeders.discard(reader)
        if array := self._find_mixed():
            raise FileExistsError(MIXED_ARRAY.format(array))

    def _forget(self, future: Any) -> None:
        with self._lock:
            self._placed_count = max(self._placed_count - 1, 0)
            self._unfinished.discard(future)
        if not self._unfinished:
            self._check_arrays()

    def _check_arrays(self) -> None:
        """For a sweep that has no call left to raise, such as one that was cancelled."""
        if array := self._find_mixed():
            hazards.warn(MIXED_ARRAY.format(array))

    def _find_mixed(self) -> Path | None:
        """Finds nothing before the end of the sweep: any call may still replace an old chunk."""
        with self._lock:
            is_over = len(self._unfinished) <= self._placed_count or all(one.done() for one in self._unfinished)
            if self._feeders or not is_over:
                return None
            arrays, self._arrays = self._arrays, ZarrArrays()
        if array := arrays.find_mixed(self._is_from, self._mixed):
            self._mixed.add(array)
        return array

    def _is_from(self, path: Path, source: str) -> bool:
        with sources.files_lock:
            return self._folder.is_from(path, source)

    def _temporary_file(self) -> IO[bytes]:
        """The system's temporary folder may be small, or in memory."""
        new = [path for path in (self._folder.path, *self._folder.path.parents) if not path.exists()]
        self._folder.path.mkdir(parents=True, exist_ok=True)
        _durable.sync([path.parent for path in new])
        with sources.files_lock:
            return tempfile.TemporaryFile(dir=None if os.name == "nt" else self._folder.path)  # there it keeps a name

    @contextmanager
    def open(self, end: End) -> Iterator[Result]:
        """Downloads the result of a completed job."""
        file: Any
        with self._temporary_file() if end.data is None else io.BytesIO(end.data) as file:
            if end.data is None:
                self._client.receive(f"/jobs/{end.job}/result", Download(file))
            file.seek(0)
            head = {"collected": {}} | json.loads(file.readline())
            rows = head["collected"].get("more_files", []) + head["collected"].get("files", [])  # 0.6.0 has both
            files = [Written(*row[:len(Written._fields)]) for row in rows]
            data = bytearray(file.seek(0, os.SEEK_END) - sum(one.size for one in files))
            file.seek(0)
            file.readinto(data)
            yield Result(memoryview(data), head, files, file)

    def place(self, result: Result, repeated: Collection[int] = (), is_rerun: bool = False) -> Collected:
        """repeated: the places of the calls that a rerun has replaced."""
        done, notices = Collected({}, set()), _notices(result)
        written = []
        for file, placed in self._write(result, repeated, is_rerun, done.errors):
            written.append((file.call, placed.name))
            with self._lock:
                self._arrays.add_file(file, self._folder.path / placed.name)
            if placed.notice:
                notices.setdefault(("", placed.notice), placed.notice.format(self._folder.path / placed.name))
            if placed.conflict:
                done.errors.setdefault(file.call, FileExistsError(
                    f"the call has run, but {file.name} was collected as {placed.name} in {self._folder.path}: "
                    f"{placed.conflict}"))
            elif file.sent:  # the call itself may have removed it, or a folder above it
                done.new.update(itertools.accumulate(file.name.split("/"), "{}/{}".format))
            elif placed.action != REPLACE:
                done.new.add(file.name.rstrip("/"))
        if written:
            self._sync(written, done.errors)
        with self._lock:
            self._placed_count = min(self._placed_count + len(result.head["calls"]), len(self._unfinished))
        if result.head["calls"] and (array := self._find_mixed()):
            done.errors.setdefault(len(result.head["calls"]) - 1, FileExistsError(MIXED_ARRAY.format(array)))
        with self._lock:
            untold = [text for key, text in notices.items() if key not in self._told]
            self._told.update(notices)
        for text in untold:
            hazards.warn(text)
        return done

    def _write(self, result: Result, repeated: Collection[int], is_rerun: bool,
               errors: dict[int, OSError]) -> list[tuple[Written, Placed]]:
        """Holds the lock for the whole job, so that no program is packed before the files have their times."""
        written, folder = [], self._folder
        offsets = itertools.accumulate((file.size for file in result.files), initial=len(result.data))
        with sources.files_lock:
            for file, offset in zip(result.files, offsets):
                if file.call in repeated and not file.has_grown and file.mode != APPENDED:
                    continue
                try:
                    result.file.seek(offset)
                    written.append((file, folder.place(file, blocks_of(result.file, file.size), is_rerun)))
                except OSError as error:
                    add_note(error, f"The call has run, but its file {file.name} cannot be written to {folder.path}.")
                    errors.setdefault(file.call, error)
            folder.times.apply()
            for file, placed in written:
                self.kept.add(folder.path / placed.name, file, placed.action)
        return written

    def _sync(self, written: list[tuple[int, str]], errors: dict[int, OSError]) -> None:
        """Once for a job, before its calls end and its result is deleted. written: each file's call and name."""
        try:
            self._folder.sync(name for _, name in written)
        except OSError as error:
            for call, name in written:
                if call not in errors:
                    errors[call] = OSError(error.errno, error.strerror, error.filename)
                    add_note(errors[call], f"The call has run, but its file {name} may not be on the disk.")
