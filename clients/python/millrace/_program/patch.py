# SPDX-License-Identifier: Apache-2.0
"""Uploads a program as its difference from the last one that was sent from this working directory.

The gateway makes the same tar of it. cli/program/patch.c of the C client has the same rules, and gives the reasons.
"""
from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from ..errors import Refused
from ..packer import cache_folder, trim_cache, write_cache
from .split import BLOCK

if TYPE_CHECKING:
    from ..client import Client

TAR_BYTES_MIN = 2 << 20  # a smaller one is mostly this package
PATCH_BYTES_MAX = 8 << 20
PIECE_BYTES = 64 << 10
KEY_DIGITS = 16
SIZE_AT, TIME_AT, TIME_BYTES = 124, 136, 20  # in a header


def upload(client: Client, tar: bytes, digest: str) -> None:
    """Sends the whole tar if a patch would not be much smaller, or is not taken. Raises as Client.call does."""
    if len(tar) < TAR_BYTES_MIN:
        client.call("PUT", "/programs", tar)
        return
    base, known = _load_index()
    patch, pieces = _compare(memoryview(tar), known)
    if not (base and len(patch) <= min(len(tar) // 2, PATCH_BYTES_MAX) and _put_patch(client, patch, base) == digest):
        client.call("PUT", "/programs", tar)
    with suppress(OSError):
        write_cache(_index_path(), json.dumps({"id": digest, "pieces": pieces}, separators=(",", ":")))
    trim_cache("programs")


def _put_patch(client: Client, patch: bytes, base: str) -> str | None:
    """Returns the id of the result; None if the gateway refuses the patch, as when it has deleted the base."""
    try:
        return str(client.call("PUT", "/programs", patch, base=base).json()["id"])
    except Refused:
        return None


def _index_path() -> Path:
    return Path(cache_folder("programs"), hashlib.sha256(os.getcwdb()).hexdigest())


def _load_index() -> tuple[str, dict[str, int]]:
    """Returns the id of the last program, or "", and the offsets of its pieces."""
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
        last = json.loads(_index_path().read_text("ascii"))
        return str(last["id"]), {key: int(offset) for key, offset in last["pieces"].items()}
    return "", {}


def _cut(tar: memoryview) -> Iterator[tuple[int, int, int]]:
    """Yields the start and end of each piece, and its end without the time and checksum of a header."""
    at = header = 0
    while header + BLOCK <= len(tar):
        time_at = header + TIME_AT
        while time_at - at > PIECE_BYTES:
            yield at, at + PIECE_BYTES, at + PIECE_BYTES
            at += PIECE_BYTES
        yield at, time_at + TIME_BYTES, time_at
        at = time_at + TIME_BYTES
        size = int(bytes(tar[header + SIZE_AT:time_at]).strip(b"\0") or b"0", 8)
        header += BLOCK + size + -size % BLOCK


def _compare(tar: memoryview, known: dict[str, int]) -> tuple[bytes, dict[str, int]]:
    """Returns the patch, which is cut off once it is too large, and the index of this tar."""
    pieces: dict[str, int] = {}
    ranges: list[list[int]] = []  # that the base has: the start in the tar, the start in the base, the length
    for start, end, short_end in _cut(tar):
        digest = hashlib.sha256(tar[start:short_end])
        short = digest.hexdigest()[:KEY_DIGITS]
        digest.update(tar[short_end:end])
        whole = digest.hexdigest()[:KEY_DIGITS]
        pieces[short] = pieces[whole] = start
        key, length = (whole, end - start) if whole in known else (short, short_end - start)
        if key not in known:
            continue
        if ranges and start - ranges[-1][0] == known[key] - ranges[-1][1] == ranges[-1][2]:
            ranges[-1][2] += length
        else:
            ranges.append([start, known[key], length])
    patch, done = bytearray(), 0
    for start, offset, length in [*ranges, [len(tar), 0, 0]]:
        patch += b"%d %d %d\n" % (start - done, offset, length)
        patch += tar[done:min(start, done + PATCH_BYTES_MAX)]
        done = start + length
        if len(patch) > PATCH_BYTES_MAX:
            break
    return bytes(patch), pieces
