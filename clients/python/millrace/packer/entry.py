# SPDX-License-Identifier: Apache-2.0
"""An entry of the archive, and which entries are links.

Two names of one file must stay one file: a library that is copied is loaded twice, and has its variables twice.
"""
from __future__ import annotations

import os
import re
import sys
import sysconfig
from typing import NamedTuple

PYTHON_FOLDER = "python{}.{}".format(*sys.version_info) + ("t" if sysconfig.get_config_var("Py_GIL_DISABLED") else "")
SITE = f"lib/{PYTHON_FOLDER}/site-packages"
LIBRARY = re.compile(r"\.so(\.\d+)*$")


class Entry(NamedTuple):
    name: str                # in the archive
    path: str
    size: int
    is_executable: bool
    stamp: tuple[int, ...]   # identifies the file, and changes with it
    data: bytes | None = None  # replaces the file's contents
    target: str = ""         # of a symbolic link

    @property
    def is_source(self) -> bool:
        return self.name.endswith(".py") and self.name.startswith(SITE) and not self.target

    def with_data(self, data: bytes) -> Entry:
        return self._replace(size=len(data), data=data)


def with_links(files: dict[str, Entry], folders: dict[str, str]) -> list[Entry]:
    """Returns the entries, with a link in place of each second name of a file or folder.

    folders: the names of the links to folders, and those that their targets would have.
    """
    entries = dict(files)
    for name, target in sorted(folders.items()):
        below = [one for one in entries if one.startswith(name + "/")]
        originals = [files.get(target + one[len(name):]) for one in below]
        if below and all(other and other.stamp == files[one].stamp for one, other in zip(below, originals)):
            for one in below:
                del entries[one]
            entries[name] = _link(name, target)
    by_inode: dict[object, list[Entry]] = {}
    for entry in entries.values():
        if entry.stamp:
            by_inode.setdefault((entry.stamp, entry.size, entry.data), []).append(entry)
    for same in by_inode.values():
        if len(same) > 1:
            entries.update(_links_among(same))
    return list(entries.values())


def _links_among(same: list[Entry]) -> dict[str, Entry]:
    """Hard links count only for libraries: tools that save disk space link any equal files."""
    real = {entry.name: os.path.realpath(entry.path) for entry in same}
    originals: dict[str, str] = {}
    links = {}
    for entry in sorted(same, key=lambda one: (one.path != real[one.name], os.fsencode(one.name))):
        original = originals.setdefault("" if LIBRARY.search(real[entry.name]) else real[entry.name], entry.name)
        if original != entry.name:
            links[entry.name] = _link(entry.name, original)
    return links


def _link(name: str, target: str) -> Entry:
    return Entry(name, "", 0, False, (), b"", os.path.relpath(f"/{target}", os.path.dirname(f"/{name}")))
