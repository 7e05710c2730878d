# SPDX-License-Identifier: Apache-2.0
"""Decides which files are data if they do not all fit into a program, and in which archive each travels.

A set is the files of one suffix, mode and size class in one folder. Whether it is data depends on its own size, so an
edited script or a new result leaves the archives as they are. docs/reference/files.md has the rule.
tests/unit/clients/test_packers.py checks this module and the C client (cli/program/split.c) against the same cases.
"""
from __future__ import annotations

import math
import os
import re
import stat
from collections import defaultdict
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

PARTS_MAX = 6
ENTRIES_MAX = 100_000  # in one tar; the gateway refuses more
MEMORY_MAX = 1 << 30  # of the files of a program, whose tar is built in memory
BASE_MAX = 64 << 20  # a higher limit for programs does not change what is data
LARGE_SHARE = 64  # files from this fraction of the base on are a size class of their own
BLOCK, END_BYTES, NAME_BYTES = 512, 1024, 100  # of a tar
SUFFIX = re.compile(r"(?:\.[0-9][^./]*|(\.[^./]*))\Z")  # all numbers, as in "frame.0001", are one suffix
LARGEST_SHOWN = 3


class Limits(NamedTuple):
    """The largest tars that the gateway takes."""

    program: float = math.inf
    data: int = 0


class Stamp(NamedTuple):
    """Changes whenever the file does."""

    device: int
    inode: int
    size: int
    mode: int
    modified: int
    changed: int

    @staticmethod
    def of(path: Path) -> Stamp:
        found = path.stat()
        return Stamp(found.st_dev, found.st_ino, found.st_size, found.st_mode, found.st_mtime_ns, found.st_ctime_ns)


class File:
    """aliases: its further names, which are hard links. weight: what it adds to a GNU tar."""

    __slots__ = "aliases", "name", "path", "stamp", "weight"

    def __init__(self, name: str, path: Path, aliases: Sequence[str]) -> None:
        self.name, self.path, self.aliases, self.stamp = name, path, aliases, Stamp.of(path)
        self.weight = (_entry_bytes(self.stamp.size) + _long_name_bytes(name)
                       + sum(BLOCK + _long_name_bytes(alias) + _long_name_bytes(name) for alias in aliases))


def may_fit(files: Sequence[File], limits: Limits) -> bool:
    """False if no program can hold them. Otherwise its tar must be built to find out."""
    sizes = [file.stamp.size for file in files]
    return sum(map(_entry_bytes, sizes)) <= limits.program and sum(sizes) <= MEMORY_MAX and len(sizes) <= ENTRIES_MAX


def split(files: Sequence[File], limits: Limits, room: float) -> list[list[File]]:
    """Returns the files of each archive of data; the others weigh at most room. ValueError: they exceed the limits."""
    base = least = int(min(limits.program, BASE_MAX))
    files = sorted(files, key=_order)
    sets = [[file] for file in files if file.weight >= base]
    left = {file: (file.weight >= base // LARGE_SHARE, file.stamp.mode & stat.S_IXUSR, *SUFFIX.findall(file.name))
            for file in files if file.weight < base}
    while left and _weight(left) > room:
        sets += _take_round(left, least)
        least //= 2
    for separate in reversed(range(PARTS_MAX)):
        parts = _fill_parts(sets, separate, limits.data)
        if len(parts) <= PARTS_MAX and all(_weight(part) + END_BYTES <= limits.data for part in parts):
            return [sorted(part, key=_order) for part in parts]
    raise ValueError(f"the data does not fit into {PARTS_MAX} archives of {_size(limits.data)} (MILLRACE_UPLOAD_MAX) "
                     f"and {ENTRIES_MAX} files each. {advice(files)}")


def describe(files: Sequence[File]) -> str:
    largest = sorted(files, key=lambda file: -file.stamp.size)[:LARGEST_SHOWN]
    return (f"{_size(sum(file.stamp.size for file in files))} in {len(files)} file{'s' * (len(files) != 1)}; the "
            f"largest: {', '.join(f'{file.name} ({_size(file.stamp.size)})' for file in largest)}")


def advice(files: Sequence[File]) -> str:
    """For files that the fleet refuses because of their size."""
    return (f"There are {describe(files)}. Name fewer paths in files=, list files in .gitignore, or name large files "
            "by their s3:// addresses.")


def _take_round(left: dict[File, tuple[object, ...]], least: int) -> list[list[File]]:
    """Removes the sets of at least this weight from left, which has each file's type. Returns them by folder.

    The folders of the working directory are never joined: one of them may hold the results.
    """
    taken: dict[str, list[File]] = defaultdict(list)
    for depth in range(max(file.name.count("/") for file in left), -1, -1):
        for deepest in (depth, math.inf) if depth else (depth,):
            sets = defaultdict(list)
            for file, kind in left.items():
                if depth <= file.name.count("/") <= deepest:
                    sets[file.name.removesuffix(file.name.split("/", depth)[-1]), kind].append(file)
            for (folder, _), files in sets.items():
                for file in files if _weight(files) >= least else ():
                    taken[folder].append(file)
                    del left[file]
    return [sorted(taken[folder], key=_order) for folder in sorted(taken, key=os.fsencode)]


def _fill_parts(sets: list[list[File]], separate: int, limit: int) -> list[list[File]]:
    """The first `separate` sets share no archive with others."""
    parts: list[list[File]] = []
    weight = entries = 0
    for number, files in enumerate(sets):
        for file in files:
            own = 1 + len(file.aliases)
            if file is files[0] and number <= separate or weight + file.weight > limit or entries + own > ENTRIES_MAX:
                parts.append([])
                weight, entries = END_BYTES, 0
            parts[-1].append(file)
            weight, entries = weight + file.weight, entries + own
    return parts


def _order(file: File) -> bytes:
    return os.fsencode(file.name)


def _weight(files: Iterable[File]) -> int:
    return sum(file.weight for file in files)


def _entry_bytes(size: int) -> int:
    return BLOCK + size + -size % BLOCK


def _long_name_bytes(name: str) -> int:
    length = len(os.fsencode(name))
    return _entry_bytes(length + 1) if length > NAME_BYTES else 0


def _size(count: int) -> str:
    power = 1 + (count >= 1 << 20) + (count >= 1 << 30)
    return f"{count / 1024 ** power:.1f} {'KMG'[power - 1]}iB"
