# SPDX-License-Identifier: Apache-2.0
"""Makes a worker's __main__ a copy of the client's, as far as the calls need it (definitions.py).

Each function arrives with the client's values of the globals that it uses. As in a pool's process, what the initializer
or earlier calls have made of a variable must outlive that. So a variable that has changed here keeps its value, unless
it has changed in the client too. The attributes of the main file's classes and functions count as variables.
"""
from __future__ import annotations

import importlib.machinery
import pickle
import sys
import threading
import types
import zlib
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from . import pickling, rebuild, state

Key = tuple[str, str]  # the qualified name of a class or function ("" for the module), and a name in it

SAMPLE_BYTES = 256 * 1024  # a checksum covers this much of a large array; the client sends those as files
OPAQUE = (type, types.FunctionType, pickling.CACHE, types.ModuleType, property, staticmethod, classmethod,
          type(threading.Lock()), type(threading.RLock()), threading.local)
MISSING = object()


class Sent(NamedTuple):
    """A variable as the client last sent it."""

    value: Any
    checksum: Checksum
    files: object  # those of the definitions, if the value has a large array


class MainModule:
    def __init__(self, observer: state.Observer) -> None:
        self._observer = observer
        self._module = sys.modules["__main__"] = types.ModuleType("__main__")
        self._module.__spec__ = importlib.machinery.ModuleSpec("__main__", None)  # multiprocessing must not run it
        self._owners: dict[str, Any] = {"": self._module}
        self._sent: dict[Key, Sent] = {}
        self._changed: dict[Key, Any] = {}  # the variables that have changed here, with their values
        self._of_initializer: set[Key] | None = None  # those that it uses or sets; None until it has run
        self._settings: Any = None
        self._cells: list[tuple[types.CellType, Any]] = []  # of closures, with their contents as sent
        self.definitions: list[Any] = []
        self._places: dict[int, int] = {}  # id() -> index in self.definitions

    def define(self, file: rebuild.Unpickler, files: object) -> None:
        """Reads the pickles that DefinitionPickler.write() has written. files: identifies their large arrays."""
        self._note_changes()
        for name in [name for owner, name in self._changed if not owner]:
            delattr(self._module, name)  # to see whether the client sends it
        before = dict(self._variables())
        try:
            initializer, used, settings, aliases = self._load(file)
        finally:
            is_outdated = self._merge(before, files)
        for module, name in aliases:
            setattr(importlib.import_module(module), name, getattr(self._module, name))
        self._observer.import_modules(has_initializer=initializer is not None)
        if is_outdated or settings != self._settings or self._of_initializer is None:
            self._of_initializer, self._settings = None, settings
            state.apply(state.Settings(*settings))
            self._of_initializer = self._initialize(initializer, used) if initializer else set()

    def _load(self, file: rebuild.Unpickler) -> tuple[Any, list[str], Any, list[tuple[str, str]]]:
        self.definitions, self._places = [], {}
        initializer = file.load()
        _, settings = file.load()
        self.definitions, names, used, aliases = file.load()
        self._places = {id(thing): place for place, thing in enumerate(self.definitions)}
        self._cells = [(cell, _contents(cell)) for thing in self.definitions if pickling.is_closure(thing)
                       for cell in thing.__closure__ or ()]
        vars(self._module).update(names)
        self._owners.update((thing.__qualname__, thing) for thing in self.definitions
                            if isinstance(thing, (type, types.FunctionType)) and "<" not in thing.__qualname__)
        return initializer, used, settings, aliases

    def _initialize(self, initializer: Any, used: Sequence[str]) -> set[Key]:
        """Runs the initializer, and returns the variables that it depends on or has changed."""
        before = dict(self._variables())
        initializer()
        keys = {("", name) for name in used}
        keys.update(key for key, value in self._variables() if before.get(key, MISSING) is not value)
        for key in keys & before.keys() & self._sent.keys():
            if self._sent[key].checksum.has_sample:  # a change may have missed the sample
                self._changed[key] = before[key]
        self._note_changes()
        return keys | self._changed.keys()

    def _variables(self) -> Iterator[tuple[Key, Any]]:
        for qualified, owner in self._owners.items():
            for name, value in list(vars(owner).items()):
                is_special = name.startswith("_") and name.endswith("_") or name == "_abc_impl"
                if not is_special and not (owner is not self._module and type(value) is owner):  # enum members
                    yield (qualified, name), value

    def _note_changes(self) -> None:
        changed = {}
        for key, value in self._variables():
            sent = self._sent.get(key)
            if key in self._changed or not sent or sent.value is not value or not sent.checksum.matches(value):
                changed[key] = value
        self._changed = changed

    def _merge(self, before: dict[Key, Any], files: object) -> bool:
        """Restores the variables that have changed only here. Returns whether the initializer must run again."""
        is_outdated = False
        for key, value in self._variables():
            if before.get(key, MISSING) is value and (key not in self._changed or self._changed[key] is value):
                continue  # not sent, or the same constant
            old, checksum = self._sent.get(key), Checksum(value)
            self._sent[key] = new = Sent(value, checksum, files if checksum.has_sample else None)
            if old and (old.checksum.result(), old.files) != (checksum.result(), new.files):
                self._changed.pop(key, None)
                is_outdated |= key in (self._of_initializer or ())
        for (owner, name), value in self._changed.items():
            setattr(self._owners[owner], name, value)
        return is_outdated

    def has_closures(self) -> bool:
        return bool(self._cells)

    def has_changed_closures(self) -> bool:
        return any(_contents(cell) is not sent for cell, sent in self._cells)

    def dump(self, value: Any) -> list[bytes | memoryview]:
        return pickling.dump_result(value, self._places)

    def dump_exception(self, error: BaseException) -> bytes:
        return pickling.dump_exception(error, self._places, self.definitions)


def _contents(cell: types.CellType) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return MISSING


class Checksum:
    """The checksum of a value's pickle. It stops after `limit` bytes."""

    def __init__(self, value: Any, limit: float = float("inf")) -> None:
        self._crc, self._length, self._limit = 0, 0, limit
        self.has_sample = False
        try:
            _DataPickler(self, protocol=5, buffer_callback=self._add_buffer).dump(value)
        except Exception:  # the limit, or a value such as an open file; what came before still counts
            self._length += 1

    def result(self) -> tuple[int, int]:
        return self._crc, self._length

    def matches(self, value: Any) -> bool:
        return Checksum(value, self._length).result() == self.result()

    def write(self, data: Any) -> None:
        self._crc, self._length = zlib.crc32(data, self._crc), self._length + len(data)
        if self._length > self._limit:
            raise OverflowError

    def _add_buffer(self, buffer: pickle.PickleBuffer) -> None:
        data = buffer.raw()
        if len(data) >= SAMPLE_BYTES:
            self.has_sample = True
            data = data[::len(data) // 1000 | 1]
        self.write(bytes(data))


class _DataPickler(pickle.Pickler):
    """Represents code by its name, and a lock by its type. Nothing reads these pickles."""

    def reducer_override(self, thing: Any) -> Any:
        if isinstance(thing, OPAQUE) and thing is not str:
            return str, (getattr(thing, "__qualname__", type(thing).__name__),)
        return NotImplemented
