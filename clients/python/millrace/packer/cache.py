# SPDX-License-Identifier: Apache-2.0
"""Remembers the last archive of each virtual environment, in XDG_CACHE_HOME/millrace/packages.

The folder may be deleted at any time. If it cannot be read or written, the packages are packed again.
"""
from __future__ import annotations

import hashlib
import json
import marshal
import os
import sys
from contextlib import suppress
from typing import Any

from . import cache_folder, trim_cache, write_cache
from .contents import Contents

REVISION = 2  # raise it when the same files give another archive
FIELDS = {"id", "size", "files", "bytes", "glibc"}


def recall(contents: Contents) -> dict[str, Any] | None:
    """Returns what remember() was given, unless a file has changed since."""
    with suppress(OSError, ValueError, LookupError, TypeError), open(_path(contents), encoding="utf-8") as file:
        stored = json.load(file)
        if stored["fingerprint"] == _fingerprint(contents):
            return {name: stored[name] for name in FIELDS}
    return None


def remember(contents: Contents, packed: dict[str, Any]) -> None:
    write_cache(_path(contents), json.dumps({"fingerprint": _fingerprint(contents), **packed}))
    trim_cache("packages")


def _fingerprint(contents: Contents) -> str:
    """Covers the state of the files when they were listed, so a change during the packing gives another one."""
    state = REVISION, sys.version, [tuple(entry) if entry.data is None else (entry.name, entry.data, entry.target)
                                    for entry in contents.entries]
    return hashlib.sha256(marshal.dumps(state, 2)).hexdigest()  # later formats depend on reference counts


def _path(contents: Contents) -> str:
    lasting = "\0".join(contents.prefixes[1:]) or contents.prefix  # uv makes a new top layer for each run
    return os.path.join(cache_folder("packages"), hashlib.sha256(os.fsencode(lasting)).hexdigest())
