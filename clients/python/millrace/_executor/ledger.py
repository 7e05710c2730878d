# SPDX-License-Identifier: Apache-2.0
"""Remembers what was last collected under each local path. The C client shares the file (cli/results/files/ledger.c).

It is a sparse hash table. A bucket has its newest entry first, and drops its oldest; that only keeps more local files.
"""
from __future__ import annotations

import hashlib
import os
import struct
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from enum import IntEnum
from typing import IO, NamedTuple

from ..packer import make_private_folder

BUCKETS, BUCKET_BYTES = 32768, 1024
DIGEST_BYTES = 16
ENTRY = struct.Struct(">16s16s8s7sB8sII")  # the key, then an Entry
MARK_MIN = 1 << 16  # a lower mark is part of the C client's number of a run


class Origin(IntEnum):
    """How a file got its name. cli/results/files/ledger.h describes the values."""

    UNSENT = 0
    EXTENDED = 1
    REWRITTEN = 2
    FOUND = 3
    SHARED = 4


class Entry(NamedTuple):
    digest: bytes  # its first DIGEST_BYTES
    created: bytes  # the time in the source's id, or zeros
    command: bytes  # the start of the SHA-256 of a command line, or zeros
    origin: int
    source: bytes  # the start of its SHA-256
    mark: int  # the file's version, and in the lowest bit whether calls have appended
    run: int

    @property
    def has_appends(self) -> bool:
        return self.mark >= MARK_MIN and bool(self.mark & 1)


class Slot:
    """The entry of one path. Assign to `entry` to replace it."""

    def __init__(self, entry: Entry | None) -> None:
        self.entry = entry


class Ledger:
    """Not thread-safe."""

    def __init__(self) -> None:
        self._file = _open()
        self._is_stale = False  # after a failed write, an old entry would let one call replace the file of another

    def close(self) -> None:
        self._file.close()

    def sync(self) -> None:
        with suppress(OSError):  # a lost entry only keeps more local files
            os.fsync(self._file.fileno())

    @contextmanager
    def slot(self, path: str) -> Iterator[Slot]:
        """Locks out other processes. The folder of the path must have no links."""
        if self._is_stale:
            yield Slot(None)
            return
        key = hashlib.sha256(os.fsencode(path)).digest()[:16]
        offset = int.from_bytes(key[:2]) % BUCKETS * BUCKET_BYTES
        self._lock(offset, is_on=True)
        try:
            self._file.seek(offset)
            rows = list(ENTRY.iter_unpack(self._file.read(BUCKET_BYTES).ljust(BUCKET_BYTES, b"\0")))
            old = next((Entry(*row[1:]) for row in rows if row[0] == key), None)
            yield (slot := Slot(old))
            if slot.entry and slot.entry != old:
                rows = [(key, *slot.entry), *(row for row in rows if row[0] != key)]
                bucket, self._is_stale = b"".join(ENTRY.pack(*row) for row in rows)[:BUCKET_BYTES], True
                with suppress(OSError):  # such as a full home folder
                    self._file.seek(offset)
                    self._is_stale = self._file.write(bucket) != BUCKET_BYTES
        finally:
            self._lock(offset, is_on=False)

    def _lock(self, offset: int, *, is_on: bool) -> None:
        if sys.platform != "win32":
            import fcntl
            with suppress(OSError):  # a network file system may have no locks
                fcntl.lockf(self._file, fcntl.LOCK_EX if is_on else fcntl.LOCK_UN, BUCKET_BYTES, offset)


def _open() -> IO[bytes]:
    """Without a writable home folder, the ledger lasts as long as the executor."""
    state = os.environ.get("XDG_STATE_HOME", "")
    folder = os.path.join(state if os.path.isabs(state) else os.path.expanduser("~/.local/state"), "millrace")
    try:
        make_private_folder(folder)
        return open(os.path.join(folder, "collected-1"), "r+b", buffering=0,
                    opener=lambda path, flags: os.open(path, flags | os.O_CREAT | getattr(os, "O_NOFOLLOW", 0), 0o600))
    except OSError:
        return tempfile.TemporaryFile(buffering=0)
