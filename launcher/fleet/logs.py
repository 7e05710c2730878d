# SPDX-License-Identifier: Apache-2.0
"""Limits the size of a fleet's logs, and quotes from them when a start fails.

The programs inherit their log files and cannot reopen them, so a full log is copied and then truncated. All writers
append, and continue at the new end. gateway.log is copied to gateway.old.log, which replaces the previous copy.
"""

import contextlib
import os
import re
import shutil

from fleet.lines import short

FULL_BYTES = 64 << 20  # a program's logs take at most twice this, plus what it writes between two checks
OLD = ".old.log"
QUOTED_LINES = 8
RABBITMQ_ERROR = re.compile(r" \[error\] <[\d.]+> (?!Channel error|operation )")  # every first start has channel errors


def bound(folder: str, full_bytes: int = FULL_BYTES) -> None:
    """Rotates each full log in the folder. A log that cannot be rotated is left for the next call."""
    for name in os.listdir(folder):
        path = os.path.join(folder, name)
        if name.endswith(".log") and not name.endswith(OLD):
            with contextlib.suppress(OSError):
                if os.path.getsize(path) >= full_bytes:
                    _rotate(path)


def sizes(folder: str) -> dict[str, int]:
    """The size of each log, by its path."""
    return {entry.path: entry.stat(follow_symlinks=False).st_size for entry in os.scandir(folder)}


def repairs(path: str, offset: int) -> list[str]:
    """What redis-repair has logged after `offset`."""
    return [line for line in _lines(path, offset) if line.startswith("redis-repair: ")]


def excerpt(path: str, offset: int) -> str:
    """The lines after `offset` that best explain a failure: RabbitMQ's first errors, or any other log's end."""
    try:
        lines = _lines(path, offset)
    except OSError as error:
        return f"{path}: {error.strerror}"
    errors = [line for line in lines if RABBITMQ_ERROR.search(line)]  # the later ones are consequences
    title, quoted = ("The first errors in", errors[:QUOTED_LINES]) if errors else ("The end of", lines[-QUOTED_LINES:])
    return "\n    ".join([f"{title} {path}:", *map(short, quoted)])


def _lines(path: str, offset: int) -> list[str]:
    with open(path, "rb") as file:
        file.seek(offset)
        return file.read().decode(errors="replace").splitlines()


def _rotate(path: str) -> None:
    old = path.removesuffix(".log") + OLD
    with open(path, "r+b") as log:
        try:
            with open(os.open(old, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as copy:
                shutil.copyfileobj(log, copy)
        except OSError:  # most likely a full disk, where free space matters more than old lines
            os.truncate(old, 0)
        log.truncate(0)
