# SPDX-License-Identifier: Apache-2.0
"""Gives the definitions in a result or in arguments to a program that did not send them.

The pickles refer to definitions by their index in a list that only the sender has (pickling.py). A named map stores a
Table with each pickle. Its reader takes the first of these that it has: the sender's list, a definition of its own main
file with the same name, as pickle would, or a copy.
"""
from __future__ import annotations

import functools
import io
import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from .. import rebuild

Copy = tuple[str, bytes]  # the name in the main file or "", and the pickle or b""
Table = tuple[str, dict[int, Copy]]  # the sender's key for its list, and the copies by index


class Copies:
    """Pickles each definition once."""

    def __init__(self) -> None:
        self._known: dict[int, tuple[Copy, Any]] = {}  # by id(); the value keeps the object alive

    def table(self, key: str, definitions: Sequence[Any], places: Iterable[int]) -> Table:
        return key, {place: self._copy(definitions[place]) for place in places}

    def _copy(self, thing: Any) -> Copy:
        if id(thing) not in self._known:
            name = getattr(thing, "__qualname__", "") if getattr(thing, "__module__", None) == "__main__" else ""
            self._known[id(thing)] = (name, _dump(thing)), thing
        return self._known[id(thing)][0]


def _dump(thing: Any) -> bytes:
    from .definitions import DefinitionPickler  # imports cloudpickle
    file = io.BytesIO()
    pickler = DefinitionPickler(file, None, ())
    pickler.globals_ref.clear()  # its functions get globals of their own, not those of the reader's main file
    with suppress(Exception):  # a method may use a global that the initializer has made, such as a connection
        pickler.dump(thing)
        return file.getvalue()
    return b""


class Found(Sequence[Any]):
    """The definitions of a table, each found when a pickle refers to it."""

    def __init__(self, copies: dict[int, Copy]) -> None:
        self._copies = copies

    def __len__(self) -> int:
        return max(self._copies, default=-1) + 1

    def __getitem__(self, place: Any) -> Any:
        name, data = self._copies[place]
        with suppress(AttributeError):
            if callable(own := functools.reduce(getattr, name.split("."), sys.modules["__main__"])):
                return own
        if not data:
            raise AttributeError(f"{name or 'a class or function'} of the map's main file could not be copied; "
                                 "define or import it in this program's main file")
        return _load(data)


@functools.lru_cache(maxsize=100)
def _load(data: bytes) -> Any:
    return rebuild.Unpickler(io.BytesIO(data), ()).load()
