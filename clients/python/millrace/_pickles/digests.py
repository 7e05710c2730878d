# SPDX-License-Identifier: Apache-2.0
"""A digest of a call that is the same in each process, so that a repeat with an idempotency key is recognised.

Ordinary pickles of equal values differ: in the order of sets, in which equal objects are one object, and in the random
ids of the main file's classes. Nothing reads the pickles that are hashed here.
"""
from __future__ import annotations

import functools
import hashlib
import pickle
from collections.abc import Callable
from types import CellType, FunctionType, SimpleNamespace
from typing import Any

from .mentions import all_code
from .pickling import Pickler, is_closure, is_definition
from .records import Call, Snapshot

GROWTH_MAX, SPARE_BYTES = 100, 1024 ** 2  # of the hashed pickles, compared with the ordinary ones
OBJECTS_MAX = 300_000  # each costs a call of persistent_id()


class DigestPickler(Pickler):
    """Has no memo, so it writes a shared object once for each reference. count: gets the size of each write,
    and 0 for each object."""

    def __init__(self, count: Callable[[int], None]) -> None:
        self._hash, self._count = hashlib.sha256(), count
        super().__init__(SimpleNamespace(write=functools.partial(_write, self._hash, count)))
        self.fast = True

    def digest(self, value: Any) -> str:
        self.dump(value)
        return self._hash.hexdigest()

    def persistent_id(self, thing: Any) -> Any:
        self._count(0)
        if type(thing) in (set, frozenset):
            return type(thing).__name__, sorted(DigestPickler(self._count).digest(one) for one in thing)
        if not is_definition(thing) or not hasattr(thing, "__qualname__"):
            return None
        is_nested = is_closure(thing) or getattr(thing, "__closure__", None)  # functools.wraps replaces the name
        return thing.__module__, thing.__qualname__, _contents(thing) if is_nested else None


def call_digest(call: Call, label: object, snapshot: Snapshot) -> str:
    """A function or class counts by its name, so an edit of its code makes no other call. Needs pickled futures."""
    pickles = snapshot.definitions.pickled, snapshot.call, *filter(None, (one.pickled for one in snapshot.futures))
    parts = [piece.data for one in pickles for pieces in one for piece in pieces]
    room, objects = SPARE_BYTES + GROWTH_MAX * sum(map(len, parts)), 0

    def count(size: int) -> None:
        nonlocal room, objects
        if (room := room - size) < 0 or (objects := objects + 1) > OBJECTS_MAX:
            raise OverflowError
    try:
        return DigestPickler(count).digest((call.function, tuple(call.arguments), sorted(call.named.items()), label))
    except (ValueError, TypeError, RecursionError, OverflowError, pickle.PicklingError):  # also a cycle, or a future
        return hashlib.sha256(ascii(([hashlib.sha256(part).digest() for part in parts], label)).encode()).hexdigest()


def _write(digest: Any, count: Callable[[int], None], data: Any) -> None:
    count(len(data := data.raw() if hasattr(data, "raw") else data))
    digest.update(data)


def _contents(closure: FunctionType) -> list[Any]:
    """Its name does not identify a lambda or a nested function."""
    code = [(one.co_code, one.co_names, [value for value in one.co_consts if not hasattr(value, "co_code")])
            for one in all_code(closure.__code__)]
    cells = [cell.cell_contents for cell in closure.__closure__ or () if cell != CellType()]
    return [code, cells, closure.__defaults__, closure.__kwdefaults__]
