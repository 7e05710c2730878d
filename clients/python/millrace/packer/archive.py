# SPDX-License-Identifier: Apache-2.0
"""Writes the archive: a tar of manifest.json and the layout of a virtual environment, compressed with gzip.

The same packages give the same bytes, whatever their path, times and umask, and however many cores there are. The files
are cut into batches by their sizes alone. Threads read, compile and compress one batch each, and each batch becomes one
gzip member (RFC 1952, section 2.2). A large file spans several batches, which bounds the memory.

The manifest comes first but counts the compiled files, so the other members wait in a temporary file.
"""
from __future__ import annotations

import hashlib
import json
import os
import tarfile
import tempfile
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from itertools import chain
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

from . import Refusal
from .bytecode import compile_all
from .contents import Contents
from .entry import Entry
from .fleet import own_platform
from .fleet_secrets import is_secret_text
from .glibc import least_glibc

BATCH_BYTES = 4 << 20
THREADS_MAX = 8  # each holds some 40 MB with its compiler
GZIP_LEVEL = 1
MANIFEST_MAX = 256 << 10
PROGRAM_STARTS = b"\x7fELF", b"#!"  # under Landlock, an installer cannot set the mode of such files


class Piece(NamedTuple):
    """The bytes of an entry from start to end."""
    entry: Entry
    start: int
    end: int


class Member(NamedTuple):
    """A compressed batch. files and size count what it adds when it is unpacked; read excludes the compiled files."""
    data: bytes
    files: int
    size: int
    read: int


def write_archive(prefix: Path, file: BinaryIO) -> None:
    """Packs the virtual environment at prefix, which must be one of this Python. Raises Refusal or OSError."""
    write_contents(Contents(str(prefix)), file, lambda done, total: None)


def write_contents(contents: Contents, file: BinaryIO, report: Callable[[int, int], None]) -> dict[str, Any]:
    """Returns the archive's id and size, and its manifest's files, bytes and glibc. report gets the bytes read so far
    and their total."""
    entries = contents.final_entries()
    total = sum(entry.size for entry in entries)
    files = size = done = 0
    with tempfile.TemporaryFile() as body:
        report(0, total)
        for member in _compress_all(_batches(entries)):
            body.write(member.data)
            files, size, done = files + member.files, size + member.size, done + member.read
            report(done, total)
        body.write(_gzip([bytes(2 * tarfile.BLOCKSIZE)]))
        body.seek(0)
        facts = {"glibc": least_glibc(contents), "files": files, "bytes": size}
        first = _gzip(_tar_entry("manifest.json", _manifest(contents, facts)))
        digest = hashlib.sha256()
        for data in chain([first], iter(lambda: body.read(1 << 20), b"")):
            digest.update(data)
            file.write(data)
        return {"id": digest.hexdigest(), "size": len(first) + body.tell(), **facts}


def _manifest(contents: Contents, facts: dict[str, Any]) -> bytes:
    known = {name: value for name, value in facts.items() if value is not None}
    versions = dict(sorted(one.name_and_version() for one in contents.distributions))
    text = json.dumps({"format": 1, **own_platform(), **known, "distributions": versions}).encode()
    if len(text) > MANIFEST_MAX:
        raise Refusal(f"{contents.prefix} has too many distributions, {len(versions):,}: uninstall some")
    return text


def _batches(entries: list[Entry]) -> Iterator[list[Piece]]:
    batch: list[Piece] = []
    size = 0
    for entry in entries:
        is_whole = entry.is_source or entry.data is not None or not entry.size
        step = max(entry.size, 1) if is_whole else BATCH_BYTES
        for start in range(0, max(entry.size, 1), step):
            batch.append(Piece(entry, start, min(start + step, entry.size)))
            size += batch[-1].end - start + tarfile.BLOCKSIZE
            if size >= BATCH_BYTES:
                yield batch
                batch, size = [], 0
    if batch:
        yield batch


def _compress_all(batches: Iterable[list[Piece]]) -> Iterator[Member]:
    """Yields the members in order. Compressed ones may wait for a slow batch, so that no thread is idle."""
    threads = min(len(os.sched_getaffinity(0)), THREADS_MAX)
    pool = ThreadPoolExecutor(threads)
    pending: deque[Future[Member]] = deque()
    try:
        for batch in batches:
            pending.append(pool.submit(_compress, batch))
            if len(pending) > 6 * threads:
                yield pending.popleft().result()
        while pending:
            yield pending.popleft().result()
    finally:
        pool.shutdown(cancel_futures=True)


def _compress(batch: list[Piece]) -> Member:
    """The compiled files come after the last source, where no large file is incomplete."""
    texts = [_read(piece) for piece in batch]
    sources = {piece.entry.name: text for piece, text in zip(batch, texts) if piece.entry.is_source}
    compiled = compile_all(sources)
    last_source = next(reversed(sources), None)
    blocks: list[bytes] = []
    for (entry, start, end), text in zip(batch, texts):
        if start == 0:
            is_executable = entry.is_executable or text.startswith(PROGRAM_STARTS)
            blocks.append(_header(entry.name, entry.size, is_executable, entry.target))
        blocks.append(text)
        if end == entry.size:
            blocks.append(_padding(end))
        if entry.name == last_source:
            blocks += chain.from_iterable(_tar_entry(name, code) for name, code in compiled.items())
    read = sum(map(len, texts))
    files = sum(piece.start == 0 for piece in batch) + len(compiled)
    return Member(_gzip(blocks), files, read + sum(map(len, compiled.values())), read)


def _read(piece: Piece) -> bytes:
    entry, start, end = piece
    if entry.data is not None:
        return entry.data
    with open(entry.path, "rb") as file:
        file.seek(start)
        text = file.read(end - start)
        if len(text) != end - start or os.fstat(file.fileno()).st_size != entry.size:
            raise Refusal(f"{entry.path} changed while it was packed: wait until the installation has ended")
    if start == 0 and is_secret_text(text):
        raise Refusal(f"{entry.path} has a secret of a fleet, which is never sent: move it out of the packages")
    return text


def _tar_entry(name: str, data: bytes) -> list[bytes]:
    return [_header(name, len(data), False), data, _padding(len(data))]


def _header(name: str, size: int, is_executable: bool, target: str = "") -> bytes:
    """GNU's format stores names as bytes, of any length and encoding."""
    info = tarfile.TarInfo(name)
    info.size, info.mode = size, 0o755 if is_executable else 0o644
    if target:
        info.type, info.linkname = tarfile.SYMTYPE, target
    return info.tobuf(tarfile.GNU_FORMAT)


def _padding(size: int) -> bytes:
    return bytes(-size % tarfile.BLOCKSIZE)


def _gzip(blocks: list[bytes]) -> bytes:
    """zlib's gzip header has neither a time nor a name. One large block keeps the threads from waiting for the GIL."""
    compressor = zlib.compressobj(GZIP_LEVEL, wbits=16 + zlib.MAX_WBITS)
    return compressor.compress(b"".join(blocks)) + compressor.flush()
