# SPDX-License-Identifier: Apache-2.0
"""Finds the files that each call has written, for Executor(collect=). collecting.py is the client's side.

The files stay in the working directory, since later calls may read them or have them open. So the directory is scanned
after each call, and what has changed is copied to a temporary file, which becomes the end of the job's result.
"""
from __future__ import annotations

import hashlib
import itertools
import os
import stat
import tempfile
import time
from collections.abc import Iterator
from typing import IO, Any, NamedTuple

from .._pickles.records import Run, Written, closed_rights
from ..packer.hidden import hidden_part
from .watching import EXAMPLES_MAX, REWRITTEN, Stamp, Watcher

BLOCK_BYTES = 1024 ** 2
TICK_NS = 20_000_000  # two writes within this time can give a file the same timestamps
FILES_MAX, SCAN_SHARE = 500, 10  # a process with more new files ends once scans have taken 1/10 of its time
BYTES_MAX = 1024 ** 3  # likewise with so many bytes in them, to free the worker's disk


class Copy(NamedTuple):
    """A file for the result. spans: (offset, length) of its parts in the temporary file."""

    file: Written
    spans: list[tuple[int, int]]


class Gathered(NamedTuple):
    """The files of one job. The listing has these members:

    files       a Written for each file, folder and link
    hidden      examples of other hidden files and folders that were written
    removed     examples of files that were sent or collected, and are gone
    left_out    examples of special or unreadable files
    """

    listing: dict[str, Any]
    blocks: Iterator[bytes]  # the contents of the files
    size: int


class Gatherer:
    def __init__(self, watcher: Watcher) -> None:
        self._watcher, self._start = watcher, time.monotonic()
        self._stamps = watcher.stamps(has_caches=False)
        files = {name: stamp for name, stamp in self._stamps.items() if stat.S_ISREG(stamp.mode)}
        self._sent_hidden = {name: stamp for name, stamp in files.items() if hidden_part(name, is_file=True)}
        self._sent = {name: self._digest(name) for name in files if name not in self._sent_hidden}
        longest = {self._stamps[name].inode: name for name in sorted(self._sent, key=len)}
        self._aliases = {name: self._stamps[name].inode for name in self._sent  # see Selection.aliases()
                         if longest[self._stamps[name].inode] != name}
        self._versions = itertools.count(int.from_bytes(os.urandom(8)))
        self._latest: dict[str, Written] = {}
        self._scanned_ns, self._scan_seconds = time.time_ns(), 0.0
        watcher.take_modes()
        self._begin_job()

    def _begin_job(self) -> None:
        self._spool: IO[bytes] = tempfile.TemporaryFile()
        self._copies: dict[tuple[str, int], Copy] = {}  # by name and version
        self._left_out: list[str] = []
        self._hidden: set[str] = set()
        self._removed: list[str] = []

    def size(self) -> int:
        """Returns the bytes that this job has gathered."""
        return self._spool.tell()

    def after_call(self, call: int, run: Run) -> None:
        """call: its place in the job."""
        start, recent, self._scanned_ns = time.monotonic(), self._scanned_ns - TICK_NS, time.time_ns()
        before, self._stamps = self._stamps, self._watcher.stamps(has_caches=False)
        self._scan_seconds += time.monotonic() - start
        modes = self._watcher.take_modes()
        self._removed += sorted(name for name in before.keys() - self._stamps.keys()
                                if name in self._sent or name in self._sent_hidden or name in self._latest)
        for name, stamp in self._stamps.items():
            is_changed = before.get(name) != stamp
            if not is_changed and stamp.changed_ns < recent and name not in modes:
                continue
            new = Written(name, call, *run, next(self._versions), modes.get(name, ""), self._sent.get(name),
                          closed=closed_rights(stamp.mode))
            if hidden := hidden_part(name, stat.S_ISREG(stamp.mode)):
                if not stat.S_ISDIR(stamp.mode) and not stamp.has_contents_of(before.get(name)):
                    self._hidden.add(hidden)
            elif stat.S_ISLNK(stamp.mode) and is_changed:
                self._add_link(new)
            elif stat.S_ISDIR(stamp.mode):
                self._copies[name, 0] = Copy(new._replace(name=name + "/"), [])
            elif not stat.S_ISREG(stamp.mode) or not os.access(self._path(name), os.R_OK):
                self._left_out += [name] * is_changed
            elif self._aliases.get(name) != stamp.inode and (is_changed or self._has_other_content(name)):
                self._add(new, stamp, is_chmod=is_changed and stamp.has_contents_of(before.get(name)))

    def end_job(self, calls: int) -> Gathered:
        """calls: how many have an outcome. A later one will run again."""
        copies = [copy for copy in self._copies.values() if copy.file.call < calls]
        listing = {"files": [copy.file for copy in copies], "hidden": sorted(self._hidden)[:EXAMPLES_MAX],
                   "removed": self._removed[:EXAMPLES_MAX], "left_out": self._left_out[:EXAMPLES_MAX]}
        gathered = Gathered(listing, _contents(self._spool, copies), sum(copy.file.size for copy in copies))
        self._begin_job()
        return gathered

    def needs_new_process(self) -> bool:
        """The next job also needs the sent files as they were."""
        is_slow = len(self._latest) > FILES_MAX and SCAN_SHARE * self._scan_seconds > time.monotonic() - self._start
        return (is_slow or sum(file.size for file in self._latest.values()) > BYTES_MAX
                or any(file.sent not in (None, file.digest) for file in self._latest.values())
                or not all(stamp.has_contents_of(self._stamps.get(name)) for name, stamp in self._sent_hidden.items())
                or not self._sent.keys() <= self._stamps.keys())

    def _path(self, name: str) -> str:
        return os.path.join(self._watcher.folder, name)

    def _has_other_content(self, name: str) -> bool:
        return self._digest(name) != (self._latest[name].digest if name in self._latest else self._sent.get(name))

    def _digest(self, name: str) -> str:
        with open(self._path(name), "rb") as source:
            return hashlib.file_digest(source, "sha256").hexdigest()

    def _add_link(self, new: Written) -> None:
        """The client checks where it leads."""
        target = os.readlink(self._path(new.name))
        new = new._replace(mode=REWRITTEN, digest=link_digest(target), target=target)
        self._latest[new.name], self._copies[new.name, new.version] = new, Copy(new, [])

    def _add(self, new: Written, stamp: Stamp, is_chmod: bool) -> None:
        """A file that has only grown keeps its version, and within a job only its new end is copied."""
        old, digest, spans = self._latest.get(new.name), hashlib.sha256(), []
        with open(self._path(new.name), "rb") as source:
            if old and new.mode != REWRITTEN and stamp.size >= old.size:
                for block in blocks_of(source, old.size):
                    digest.update(block)
                if digest.hexdigest() == old.digest:
                    new = old._replace(call=new.call, has_grown=old.has_grown or stamp.size > old.size,
                                       closed=new.closed)
            if earlier := self._copies.get((new.name, new.version)):
                new, spans = new._replace(call=earlier.file.call), earlier.spans
            else:
                digest = hashlib.sha256()
                source.seek(0)
            offset = self.size()
            for block in blocks_of(source, stamp.size - source.tell()):
                digest.update(block)
                self._spool.write(block)
            new = new._replace(size=source.tell(), digest=digest.hexdigest(),
                               is_executable=bool(stamp.mode & stat.S_IXUSR),
                               modified_ns=0 if is_chmod and not old else stamp.modified_ns)
        self._spool.flush()  # else the child of a later fork could write the buffer again
        spans.append((offset, self.size() - offset))
        self._latest[new.name], self._copies[new.name, new.version] = new, Copy(new, spans)


def link_digest(target: str) -> str:
    """As in the C client, with which the ledger is shared."""
    return hashlib.sha256(b"link\0" + os.fsencode(target)).hexdigest()


def blocks_of(file: IO[bytes], length: int) -> Iterator[bytes]:
    """Yields the next bytes of the file, fewer than length only at its end."""
    while block := file.read(min(length, BLOCK_BYTES)):
        length -= len(block)
        yield block


def _contents(spool: IO[bytes], copies: list[Copy]) -> Iterator[bytes]:
    with spool:
        for offset, length in (span for copy in copies for span in copy.spans):
            spool.seek(offset)
            yield from blocks_of(spool, length)
