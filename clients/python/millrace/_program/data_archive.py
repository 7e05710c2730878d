# SPDX-License-Identifier: Apache-2.0
"""A tar of large data. It is streamed from the files, and its id is cached, so unchanged data is not read again."""
from __future__ import annotations

import hashlib
import os
import re
import stat
import sys
import tarfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from .._http.body import BLOCK_BYTES, Body
from ..packer import cache_folder, trim_cache, write_cache
from ..packer.fleet_secrets import refuse_secret_text
from ..progress import Progress
from .split import BLOCK, END_BYTES, File, Stamp

TICK_SECONDS = 0.04  # over twice the longest tick of the clock for file times, which is that of Windows
COARSE_TICK_SECONDS = 2.04  # of a file system that stores no fractions; FAT has the longest


class DataArchive(Body):
    """Reading raises OSError, or ValueError if a file has changed since it was listed, or has a token.

    id        the SHA-256 of the tar; None if it has to be computed
    progress  moves while the tar is read
    """

    def __init__(self, files: Sequence[File], mtimes: Mapping[str, int]) -> None:
        super().__init__("application/x-tar")
        self.files, self._mtimes = files, mtimes
        self.length = sum(file.weight for file in files) + END_BYTES
        self.progress = Progress(False)
        fingerprint = hashlib.sha256(sys.version.encode())  # tarfile's headers differ between versions
        for file in files:
            fingerprint.update(ascii((file.name, file.aliases, *file.stamp, mtimes.get(file.name))).encode())
        self._cached = Path(cache_folder("data"), fingerprint.hexdigest())
        self.id: str | None = None
        with suppress(OSError, ValueError):
            if re.fullmatch("[0-9a-f]{64}", text := self._cached.read_text("ascii")):
                self.id = text

    def compute_id(self) -> str:
        # A second write within one tick of the file system's clock keeps the stamp. After this wait, any write changes
        # it. The times are not compared with our clock, from which a file server's may differ.
        is_fine = all((file.stamp.modified if os.name == "nt" else file.stamp.changed) % 10**9 for file in self.files)
        time.sleep(TICK_SECONDS if is_fine else COARSE_TICK_SECONDS)
        digest = hashlib.sha256()
        for block in self.blocks():
            digest.update(block)
        self.id = digest.hexdigest()
        write_cache(self._cached, self.id)
        trim_cache("data")
        return self.id

    def forget_id(self) -> None:
        self.id = None
        with suppress(OSError):
            self._cached.unlink()

    def blocks(self) -> Iterator[memoryview]:
        """Joins small pieces, since each block costs a system call."""
        block, done = bytearray(), 0
        for piece in self._contents():
            block += piece
            if len(block) >= BLOCK_BYTES:
                yield memoryview(block)
                block, done = bytearray(), done + len(block)
                self.progress.move_to(done, self.length)
        yield memoryview(block + bytes(END_BYTES))
        self.progress.move_to(self.length, self.length)

    def _contents(self) -> Iterator[bytes]:
        for file in self.files:
            member = tarfile.TarInfo(file.name)
            member.size = left = file.stamp.size
            member.mode = 0o755 if file.stamp.mode & stat.S_IXUSR else 0o644
            member.mtime = self._mtimes.get(file.name, 0)
            yield member.tobuf(tarfile.GNU_FORMAT)
            with open(file.path, "rb", buffering=0) as opened:
                while left and (piece := opened.read(min(left, BLOCK_BYTES))):
                    if left == member.size:
                        refuse_secret_text(file.path, piece)
                    left -= len(piece)
                    yield piece
            if left or Stamp.of(file.path) != file.stamp:
                raise ValueError(f"{file.path} changed while it was read; wait until it is complete, or leave it out")
            yield bytes(-file.stamp.size % BLOCK)
            for alias in file.aliases:
                member.name, member.type, member.linkname, member.size = alias, tarfile.LNKTYPE, file.name, 0
                yield member.tobuf(tarfile.GNU_FORMAT)
