# SPDX-License-Identifier: Apache-2.0
"""Lists the local paths that a spawned call may look for, and that were not sent. A worker cannot ask the client
whether a file that it misses exists there, so the job brings this list (differences.py)."""
from __future__ import annotations

import os
import posixpath
import re
import types
from collections.abc import Iterable, Iterator
from contextlib import suppress

from .._pickles.mentions import all_code
from .._pickles.records import Call, Snapshot
from .program import PACKAGE
from .sources import Version

PATHS_MAX, PATH_BYTES = 100, 200
LITERAL = re.compile(rb"""(?=["']([^"'\n]{1,%d})["'])""" % PATH_BYTES)


def targets_of(call: Call) -> list[str]:
    """A file that the call writes there is for its sender, even in /tmp."""
    texts = (str(value) for value in (*call.arguments, *call.named.values()) if isinstance(value, (str, os.PathLike)))
    return [posixpath.normpath(text) for text in texts if text.startswith("/") and len(text) <= PATH_BYTES][:PATHS_MAX]


class Unsent:
    """Looks at the folders and the modules' sources once."""

    def __init__(self, version: Version) -> None:
        self._version, self._listings = version, {}
        for folder in {"", *(str(path.parent) for path in version.imported if path != PACKAGE)}:
            with suppress(OSError):
                self._listings[folder] = set(os.listdir(folder or "."))
        literals = {os.fsdecode(text) for file, source in version.sources.items() if file.suffix == ".py"
                    for text in LITERAL.findall(source)}
        self._of_modules = sorted(self._among(literals)) + sorted(version.packed().chosen.omitted())

    def of(self, call: Call, snapshot: Snapshot) -> list[str]:
        """Also looks at the call's arguments, and at the constants of the main file's functions."""
        values = [*call.arguments, *call.named.values()]
        values += [value for thing in snapshot.definitions.objects if isinstance(thing, types.FunctionType)
                   for code in all_code(thing.__code__) for value in code.co_consts]
        texts = {str(value) for value in values if isinstance(value, (str, os.PathLike))}
        return [*sorted(self._among(texts)), *self._of_modules][:PATHS_MAX]

    def _among(self, texts: Iterable[str]) -> Iterator[str]:
        for name in {posixpath.normpath(text) for text in texts if len(text) <= PATH_BYTES}:
            first = name.partition("/")[0]
            folders = [folder for folder, names in self._listings.items() if first in names or first in ("", "..")]
            if any(os.path.exists(os.path.join(folder, name)) for folder in folders) and not (
                    self._version.packed().has(name)):
                yield name
