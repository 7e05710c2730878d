# SPDX-License-Identifier: Apache-2.0
"""Recognises the files that give control of a fleet, which are never packed. cli/program/secrets.c does the same.

Listing opens only the files whose names suggest a secret, since cached data is not read again. Any other copy of a
token is refused when it is read for an archive.
"""
from __future__ import annotations

import os
import re
from pathlib import Path

HEAD_BYTES = 1024
NEVER_SENT = "has a secret of a fleet, which is never sent; leave it out"
USUAL_NAME = re.compile(r"(token|key|curlrc|voucher)\Z|invitation")
TEXT = re.compile(rb"millrace-(token|owner|voucher|invitation)-[A-Za-z0-9+/]{24}")
DATA_FOLDER_HAS = "lock", "state.json", "rabbitmq", "ready"
# The path from the folder that has the name to the data folder.
PLACES = {"password": ".", "worker-key": ".", "environments.json": ".", "rabbitmq": ".", "redis": ".",
          "authority.key": "..", "gateway.key": ".."}


def is_fleet_secret(path: Path, *, is_entry: bool) -> bool:
    """True for a token, invitation, owner's key or voucher under a usual name, and for the secrets of a data folder.

    is_entry: the path is no link, and its folder is known not to be secret.
    """
    places = [path] if is_entry else [real := Path(os.path.realpath(path)), *real.parents]
    return any(map(_is_secret_place, places)) or bool(USUAL_NAME.search(path.name)) and _has_secret_text(path)


def is_secret_text(start: bytes) -> bool:
    return bool(TEXT.search(start[:HEAD_BYTES].replace(b"\0", b"")))  # NULs: UTF-16


def refuse_secret_text(path: str | Path, start: bytes) -> None:
    if is_secret_text(start):
        raise ValueError(f"{path} {NEVER_SENT}")


def _is_secret_place(path: Path) -> bool:
    return path.name in PLACES and all(os.path.exists(path.parent / PLACES[path.name] / name)
                                       for name in DATA_FOLDER_HAS)


def _has_secret_text(path: Path) -> bool:
    try:
        if not path.is_file():
            return False
        with open(path, "rb", buffering=0) as file:
            return is_secret_text(file.read(HEAD_BYTES))
    except OSError:
        return False  # it cannot be packed either
