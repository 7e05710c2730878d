# SPDX-License-Identifier: Apache-2.0
"""Recognises a collected file whose name reached the disk before a power cut, but not all its bytes.

cli/results/files/torn.c uses the same mark, and gives the reasons.
"""
from __future__ import annotations

import os
import sys
from contextlib import suppress
from pathlib import Path

ATTRIBUTE = "user.millrace"
DIGITS = 8
BLOCK_BYTES = 1 << 16


def mark(path: Path, digest: str) -> None:
    """Call after the last write, and before the rename. Does nothing without extended attributes."""
    if sys.platform == "linux":
        with suppress(OSError):
            os.setxattr(path, ATTRIBUTE, _mark_of(path, digest))


def is_part_of(path: Path, digest: str, whole: Path) -> bool:
    """Whether the file, which now has this digest, has lost bytes since its mark, and `whole` has all that are left."""
    if sys.platform == "linux" and digest:
        with suppress(OSError):
            then, now = os.getxattr(path, ATTRIBUTE, follow_symlinks=False), _mark_of(path, digest)
            return then != now and then[DIGITS:] == now[DIGITS:] and _has_no_other_bytes(path, whole)
    return False


def _mark_of(path: Path, digest: str) -> bytes:
    return f"{digest[:DIGITS]} {path.lstat().st_mtime_ns}".encode()


def _has_no_other_bytes(path: Path, whole: Path) -> bool:
    with open(path, "rb") as part, open(whole, "rb") as source:
        while block := part.read(BLOCK_BYTES):
            wanted = source.read(len(block))
            if len(wanted) < len(block) or block != wanted and any(a and a != b for a, b in zip(block, wanted)):
                return False
    return True
