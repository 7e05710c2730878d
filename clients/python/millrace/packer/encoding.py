# SPDX-License-Identifier: Apache-2.0
"""Decodes text files as editors and shells save them, as common/encoding.c does for the C programs.

The launcher loads this file without its package, so it imports none of it.
"""
from __future__ import annotations


def as_utf8(raw: bytes) -> bytes:
    """Converts UTF-16, which PowerShell's `>` writes, and removes a byte-order mark."""
    has_one_nul = len(raw) > 1 and raw[:2].count(0) == 1  # text has no NUL, and begins with ASCII
    if raw.startswith(b"\xff\xfe") or has_one_nul and raw[0]:
        raw = raw.decode("utf-16-le", "replace").encode()
    elif raw.startswith(b"\xfe\xff") or has_one_nul:
        raw = raw.decode("utf-16-be", "replace").encode()
    return raw.removeprefix(b"\xef\xbb\xbf")
