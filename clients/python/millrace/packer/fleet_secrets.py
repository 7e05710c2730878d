# SPDX-License-Identifier: Apache-2.0
"""Recognises the files that give control of a fleet, which are never packed. cli/program/secrets.c does the same."""
from __future__ import annotations

import os
import re
import stat
from pathlib import Path

HEAD_BYTES = 1024
FILE_BYTES_MAX = 128 << 10
TEXT = re.compile(rb"millrace-(token|owner)-[A-Za-z0-9+/]{24}")
DATA_FOLDER_HAS = "lock", "state.json", "rabbitmq", "ready"
# The path from the folder that has the name to the data folder.
PLACES = {"password": ".", "worker-key": ".", "environments.json": ".", "rabbitmq": ".", "redis": ".",
          "authority.key": "..", "gateway.key": ".."}


def is_fleet_secret(path: Path, *, is_entry: bool) -> bool:
    """True for a token or an owner's key under any name, and for the secret files and folders of a data folder.

    is_entry: the path is no link, and its folder is known not to be secret.
    """
    places = [path] if is_entry else [real := Path(os.path.realpath(path)), *real.parents]
    return any(map(_is_secret_place, places)) or _has_secret_text(path)


def is_secret_text(start: bytes) -> bool:
    return bool(TEXT.search(start[:HEAD_BYTES].replace(b"\0", b"")))  # NULs: UTF-16


def _is_secret_place(path: Path) -> bool:
    return path.name in PLACES and all(os.path.exists(path.parent / PLACES[path.name] / name)
                                       for name in DATA_FOLDER_HAS)


def _has_secret_text(path: Path) -> bool:
    try:
        status = path.stat()
        if not stat.S_ISREG(status.st_mode) or status.st_size > FILE_BYTES_MAX:
            return False
        with open(path, "rb", buffering=0) as file:
            return is_secret_text(file.read(HEAD_BYTES))
    except OSError:
        return False  # it cannot be packed either
