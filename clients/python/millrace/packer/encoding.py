# SPDX-License-Identifier: Apache-2.0
"""Decodes text files as editors and shells save them, as common/encoding.c does for the C programs."""
from __future__ import annotations


def as_utf8(raw: bytes) -> bytes:
    """Converts UTF-16, which PowerShell's `>` writes, and removes a byte-order mark."""
    if raw.startswith(b"\xff\xfe") or raw[1:2] == b"\0":
        raw = raw.decode("utf-16-le", "replace").encode()
    elif raw.startswith((b"\xfe\xff", b"\0")):
        raw = raw.decode("utf-16-be", "replace").encode()
    return raw.removeprefix(b"\xef\xbb\xbf")
