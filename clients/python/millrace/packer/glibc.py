# SPDX-License-Identifier: Apache-2.0
"""Finds the oldest glibc that the binaries of a virtual environment run with.

A manylinux wheel has it in its tag (PEP 600). Other binaries, such as those of a wheel built on this machine, name it
in their symbol versions (Linux Standard Base, "Symbol Versioning").
"""
from __future__ import annotations

import re
import struct
from typing import BinaryIO

from .contents import Contents
from .distribution import Distribution
from .entry import LIBRARY

OLD_TAGS = {"manylinux1": (2, 5), "manylinux2010": (2, 12), "manylinux2014": (2, 17)}
TAG = re.compile(r"manylinux(?:_(\d+)_(\d+)|1|2010|2014)(?=_)")
SHT_GNU_VERNEED = 0x6FFFFFFE
# By the ELF class: where the file header has e_shoff, e_shentsize and e_shnum, and where a section header has sh_type,
# sh_offset, sh_size and sh_link.
LAYOUTS = {1: ("32xI10xHH", "4xI8xIII"), 2: ("40xQ10xHH", "4xI16xQQI")}

Version = tuple[int, ...]


def least_glibc(contents: Contents) -> str | None:
    """Returns a version such as "2.28", or None if no file needs glibc."""
    needed: list[Version] = []
    covered: set[str] = set()
    for distribution in contents.distributions:
        if tagged := _tagged_version(distribution):
            needed.append(tagged)
            covered.update(distribution.paths)
    for entry in contents.entries:
        if entry.path not in covered and entry.data is None and (entry.is_executable or LIBRARY.search(entry.name)):
            with open(entry.path, "rb") as file:
                needed += _symbol_versions(file)
    return ".".join(map(str, max(needed)[:2])) if needed else None


def version_of(text: str) -> Version:
    return tuple(map(int, re.findall(r"\d+", text)))


def _tagged_version(distribution: Distribution) -> Version | None:
    """A wheel with several tags runs wherever one of them fits."""
    tags = TAG.finditer(distribution.read("WHEEL"))
    return min((OLD_TAGS.get(tag[0]) or (int(tag[1]), int(tag[2])) for tag in tags), default=None)


def _symbol_versions(file: BinaryIO) -> list[Version]:
    """Returns the versions of glibc that an ELF file asks for; [] for any other file, or a damaged one."""
    header = file.read(64)
    if len(header) < 64 or header[:4] != b"\x7fELF" or header[4] not in LAYOUTS:
        return []
    order = "<" if header[5] == 1 else ">"
    file_layout, section_layout = (order + layout for layout in LAYOUTS[header[4]])
    try:
        start, size, count = struct.unpack_from(file_layout, header)
        table = _read(file, start, size * count)
        sections = [struct.unpack_from(section_layout, table, size * index) for index in range(count)]
        for kind, offset, size, link in sections:
            if kind == SHT_GNU_VERNEED:
                names = [_read(file, sections[link][1] + at, 32) for at in _names(_read(file, offset, size), order)]
                return [version_of(found[1].decode()) for name in names
                        if (found := re.match(rb"GLIBC_([\d.]+)\0", name))]
    except (struct.error, IndexError, ValueError, OverflowError, OSError):
        pass
    return []


def _names(section: bytes, order: str) -> list[int]:
    """Returns where the string table has the names of the needed versions: a list for each needed library."""
    found, library, step = [], 0, -1
    while step:
        count, version, step = struct.unpack_from(order + "2xH4xII", section, library)
        for _ in range(count):
            name, distance = struct.unpack_from(order + "8xII", section, library + version)
            found.append(name)
            version += distance
        library += step
    return found


def _read(file: BinaryIO, offset: int, size: int) -> bytes:
    file.seek(offset)
    return file.read(min(size, 1 << 22))  # a damaged header can give any size
