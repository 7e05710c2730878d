# SPDX-License-Identifier: Apache-2.0
"""Finds old files in Zarr arrays that calls have created. Zarr would read them as part of the new array."""
from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from .._pickles.records import Written
from ..packer.hidden import hidden_part


class ZarrArrays:
    """Those of one sweep. Not thread-safe."""

    def __init__(self) -> None:
        self._sources: dict[Path, str] = {}  # by the folder of the array
        self._placed: set[Path] = set()  # in the ledger, an unchanged file of a kept process has its first source

    def add_file(self, file: Written, path: Path) -> None:
        self._placed.add(path)
        name = file.name.rpartition("/")[2]
        if not file.sent and not file.target and (name == ".zarray" or name == "zarr.json" and not _is_group(path)):
            self._sources[path.parent] = file.source

    def find_mixed(self, is_from: Callable[[Path, str], bool], skipped: set[Path]) -> Path | None:
        """Returns the folder of an array with a file that is not from its source."""
        for folder, source in self._sources.items():
            if folder not in skipped and not all(one in self._placed or is_from(one, source) for one in _files(folder)):
                return folder
        return None


def is_in_store(path: Path, top: Path) -> bool:
    """Searches the folders from `top` down."""
    return any(os.path.exists(top / folder / name) for folder in path.relative_to(top).parents
               for name in (".zarray", ".zgroup", "zarr.json"))


def _is_group(metadata: Path) -> bool:
    """Separate jobs may add arrays to a group."""
    with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
        return bool(json.loads(metadata.read_bytes())["node_type"] == "group")
    return False


def _files(top: Path) -> Iterator[Path]:
    for folder, below, names in os.walk(top):
        below[:] = [name for name in below if not hidden_part(name, is_file=False)]
        yield from (Path(folder, name) for name in names if not hidden_part(name, is_file=True))
