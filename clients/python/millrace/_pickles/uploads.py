# SPDX-License-Identifier: Apache-2.0
"""Pickles the upload objects of web frameworks with their contents. They keep a small upload in memory, which pickle
accepts, and a larger one in a temporary file. Other open files are still refused: a write to a copy would be lost."""
from __future__ import annotations

import copyreg
import io
import os
from typing import IO, Any

from .. import rebuild

CLASSES = {"SpooledTemporaryFile", "TemporaryUploadedFile", "FileStorage"}


class DiskCopy:
    """Becomes a temporary file with a name, which Django's storage moves."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file

    def __reduce__(self) -> tuple[Any, ...]:
        return rebuild.temporary_file, (_content(self._file), self._file.tell(), os.path.splitext(self._file.name)[1])


def reduce(thing: Any) -> tuple[Any, ...] | None:
    """Returns None for an object of another class with such a name."""
    kind = type(thing)
    package = kind.__module__.partition(".")[0]
    if package == "werkzeug":  # its __getattr__ recurses while pickle restores the attributes
        return kind, (thing.stream, thing.filename, thing.name, None, None, thing.headers)
    if package == "django":
        return getattr(copyreg, "__newobj__"), (kind,), vars(thing) | {"file": DiskCopy(thing.file)}
    if package == "tempfile" and "b" in thing.mode:
        copy = io.BytesIO(_content(thing))
        copy.seek(thing.tell())
        return kind, (), {"_file": copy}
    return None


def _content(file: IO[bytes]) -> bytes:
    position = file.tell()
    try:
        file.seek(0)
        return file.read()
    finally:
        file.seek(position)
