# SPDX-License-Identifier: Apache-2.0
"""Makes a worker's __main__ a copy of the client's, as far as the calls need it (definitions.py).

Each function arrives with the client's values of the globals that it uses. As in a pool's process, what the initializer
or earlier calls have made of a variable must outlive that, so a variable that has changed here keeps its value. The
attributes of the main file's classes and functions count as variables.

Any of those values may be derived from a variable that the client changes later. Then __main__ is made anew, and the
initializer runs again.
"""
from __future__ import annotations

import copyreg
import enum
import importlib.machinery
import mmap
import pickle
import struct
import sys
import threading
import types
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from .. import rebuild
from .._pickles import pickling, state
from .memos import without_memos

Key = tuple[str, str]  # the qualified name of a class or function ("" for the module), and a name in it

SAMPLE_BYTES = 256 * 1024  # from this size on, a checksum may cover only a sample of an array
OPAQUE = (type, types.FunctionType, pickling.CACHE, types.ModuleType, property, staticmethod, classmethod,
          type(threading.Lock()), type(threading.RLock()), threading.local, struct.Struct, types.GetSetDescriptorType)
MISSING = object()


class Sent(NamedTuple):
    """A variable as the client last sent it."""

    value: Any
    checksum: Checksum
    with_code: Checksum  # is exact, and covers all that its functions hold, to detect an edit in the client
    files: object  # those of the definitions, if the value has a large array


class Loaded(NamedTuple):
    initializer: Callable[[], Any] | None
    used: list[str]  # the variables that it uses
    settings: Any
    aliases: list[tuple[str, str]]


class Places(dict[int, int]):
    """Maps the id() of each definition to its index. used: the indexes that a pickler has looked up."""

    def __init__(self, definitions: Sequence[Any] = ()) -> None:
        super().__init__((id(thing), place) for place, thing in enumerate(definitions))
        self.used: set[int] = set()

    def __getitem__(self, key: int) -> int:
        self.used.add(place := super().__getitem__(key))
        return place


class MainModule:
    def __init__(self, observer: state.Observer) -> None:
        self._observer = observer
        self.definitions: list[Any] = []
        self.places = Places()
        self._cells: list[tuple[types.CellType, Any]] = []  # of closures, with their contents as sent
        self._is_fragile = False  # the initializer may change state that loading resets, and that is no variable
        self._start_anew()

    def _start_anew(self) -> None:
        self._module = sys.modules["__main__"] = types.ModuleType("__main__")
        self._module.__spec__ = importlib.machinery.ModuleSpec("__main__", None)  # multiprocessing must not run it
        self._owners: dict[str, Any] = {"": self._module}
        self._sent: dict[Key, Sent] = {}
        self._changed: dict[Key, Any] = {}  # the variables that have changed here, with their values
        self._settings: Any = None  # None until the initializer has returned

    def define(self, open_pickles: Callable[[], rebuild.Unpickler], files: object) -> None:
        """Reads the pickles that DefinitionPickler.write() has written. files: identifies their large arrays."""
        if self._settings is not None:
            loaded, is_unchanged = self._load_and_merge(open_pickles(), files)
            if is_unchanged and loaded.settings == self._settings and not self._is_fragile:
                self._import(loaded)
                return
        self._start_anew()
        loaded, _ = self._load_and_merge(open_pickles(), files)
        self._import(loaded)
        state.apply(state.Settings(*loaded.settings))
        if loaded.initializer:
            self._initialize(loaded.initializer, loaded.used)
        self._settings = loaded.settings

    def _import(self, loaded: Loaded) -> None:
        for module, name in loaded.aliases:
            setattr(importlib.import_module(module), name, getattr(self._module, name))
        self._observer.import_modules(has_initializer=loaded.initializer is not None)

    def _load_and_merge(self, file: rebuild.Unpickler, files: object) -> tuple[Loaded, bool]:
        """Also returns whether the variables that the client has sent before still have the same values there."""
        self._note_changes()
        for name in [name for owner, name in self._changed if not owner]:
            delattr(self._module, name)  # to see whether the client sends it
        before, settings, self._settings = dict(self._variables()), self._settings, None  # None, if loading fails
        loaded = self._load(file)
        self._settings = settings
        return loaded, self._merge(before, files)

    def _load(self, file: rebuild.Unpickler) -> Loaded:
        self.definitions, self.places, self._cells = [], Places(), []
        initializer = file.load()
        _, settings = file.load()
        self.definitions, names, used, aliases, self._is_fragile = file.load()
        self.places = Places(self.definitions)
        if not self._is_fragile:
            self._cells = [(cell, _contents(cell)) for thing in self.definitions if pickling.is_closure(thing)
                           for cell in thing.__closure__ or ()]
        vars(self._module).update(names)
        self._owners.update((thing.__qualname__, thing) for thing in self.definitions
                            if isinstance(thing, (type, types.FunctionType)) and "<" not in thing.__qualname__
                            and thing.__module__ != "builtins")
        return Loaded(initializer, used, settings, aliases)

    def _initialize(self, initializer: Callable[[], Any], used: Sequence[str]) -> None:
        rebuild.awaited(initializer())
        for key, value in self._variables():
            if (sent := self._sent.get(key)) and sent.checksum.has_sample and (key[0] or key[1] in used):
                self._changed[key] = value  # its changes may have missed the sample

    def _variables(self) -> Iterator[tuple[Key, Any]]:
        for qualified, owner in self._owners.items():
            for name, value in list(vars(owner).items()):
                is_special = name.startswith("_") and name.endswith("_") or name == "_abc_impl"
                if not is_special and not (type(value) is owner and isinstance(value, enum.Enum)):
                    yield (qualified, name), value

    def _note_changes(self) -> None:
        changed = {}
        for key, value in self._variables():
            sent = self._sent.get(key)
            if key in self._changed or not sent or sent.value is not value or not sent.checksum.matches(value):
                changed[key] = value
        self._changed = changed

    def _merge(self, before: dict[Key, Any], files: object) -> bool:
        """Restores the variables that have changed here. Returns False instead if one has changed in the client."""
        for key, value in self._variables():
            if before.get(key, MISSING) is value and (key not in self._changed or self._changed[key] is value):
                continue  # not sent, or the same constant
            old, checksum = self._sent.get(key), Checksum(value)
            with_code = checksum
            if checksum.has_code or checksum.has_sample:
                with_code = Checksum(value, pickler=_CodePickler if checksum.has_code else None, is_exact=True)
            with_code = with_code if with_code.is_whole else checksum
            self._sent[key] = new = Sent(value, checksum, with_code, files if with_code.has_sample else None)
            if old and not (with_code.equals(old.with_code) and old.files == new.files):
                return False
        for (owner, name), value in self._changed.items():
            setattr(self._owners[owner], name, value)
        return True

    def has_closures(self) -> bool:
        return bool(self._cells)

    def has_changed_closures(self) -> bool:
        return any(_contents(cell) is not sent for cell, sent in self._cells)

    def dump(self, value: Any) -> list[bytes | memoryview]:
        return pickling.dump_result(value, self.places)

    def dump_exception(self, error: BaseException) -> bytes:
        return pickling.dump_exception(error, self.places, self.definitions)


def _contents(cell: types.CellType) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return MISSING


class Checksum:
    """The checksum of a value's pickle. It stops after `limit` bytes.
    is_exact: samples only the arrays that came as files, whose names change with their contents."""

    def __init__(self, value: Any, limit: float = float("inf"), pickler: type[_DataPickler] | None = None,
                 is_exact: bool = False) -> None:
        self._crc, self._length, self._limit, self._is_exact = 0, 0, limit, is_exact
        self.has_sample, self.is_whole = False, True
        writer = (pickler or _DataPickler)(self, protocol=5, buffer_callback=self._add_buffer)
        try:
            writer.dump(value)
        except Exception:  # the limit, or a value that cannot be pickled
            self.is_whole = False
        self.has_code = writer.has_code

    def equals(self, other: Checksum) -> bool:
        return self.is_whole and other.is_whole and (self._crc, self._length) == (other._crc, other._length)

    def matches(self, value: Any) -> bool:
        return self.equals(Checksum(value, self._length))

    def write(self, data: Any) -> None:
        self._crc, self._length = zlib.crc32(data, self._crc), self._length + len(data)
        if self._length > self._limit:
            raise OverflowError

    def _add_buffer(self, buffer: pickle.PickleBuffer) -> None:
        data = buffer.raw()
        if len(data) >= SAMPLE_BYTES and (_is_mapped(data) if self._is_exact else not rebuild.is_spawned):
            self.has_sample = True
            data = memoryview(bytes(data[::len(data) // 1000 | 1]))
        self.write(data)


def _is_mapped(data: Any) -> bool:
    """An array is inside the pickle if it is not contiguous, if the job has no room for its file, or with spawn()."""
    while data is not None and not isinstance(data, mmap.mmap):
        data = data.obj if isinstance(data, memoryview) else getattr(data, "base", None)
    return data is not None


class _DataPickler(pickle.Pickler):
    """Represents code by a short mark, and a lock by its type. Nothing reads these pickles."""

    has_code = False

    def reducer_override(self, thing: Any) -> Any:
        if isinstance(thing, OPAQUE) and thing is not str:
            self.has_code |= not isinstance(thing, (type, types.ModuleType))
            return str, (_mark(thing),)
        is_view = type(thing) is getattr(sys.modules.get("numpy"), "ndarray", None) and type(thing.base) is type(thing)
        if is_view and thing.nbytes >= SAMPLE_BYTES and not thing.flags.forc:  # NumPy would copy it whole
            offset = thing.ctypes.data - thing.base.ctypes.data
            return tuple, ((thing.base, thing.dtype, thing.shape, thing.strides, offset),)
        return NotImplemented


class _CodePickler(_DataPickler):
    """Also writes what the client's functions hold. That is the state of the reduce value, so it may have cycles."""

    def reducer_override(self, thing: Any) -> Any:
        reduced = super().reducer_override(thing)
        if reduced is not NotImplemented:
            return *reduced, _held_by(thing)
        if thing is str or type(thing) in copyreg.dispatch_table:
            return NotImplemented
        if not state.hidden_generator(thing):  # its state is this process's, not the client's
            with suppress(Exception):  # a default such as sys.stderr must not hide the others
                return thing.__reduce_ex__(5)
        return str, (type(thing).__name__,)


def _held_by(thing: Any) -> object:
    if isinstance(thing, types.FunctionType) and pickling.is_definition(thing):
        code = thing.__code__
        held = [*zip(code.co_freevars, map(_contents, thing.__closure__ or ())),
                *zip(reversed(code.co_varnames[:code.co_argcount]), reversed(thing.__defaults__ or ())),
                *(thing.__kwdefaults__ or {}).items()]
        return _constants(code), without_memos(code, held)
    if isinstance(thing, property):
        return thing.fget, thing.fset, thing.fdel
    if isinstance(thing, struct.Struct):
        return thing.format
    return getattr(thing, "__wrapped__") if isinstance(thing, (pickling.CACHE, staticmethod, classmethod)) else None


def _constants(code: types.CodeType) -> list[object]:
    """The hash of code is the same with -1 and -2, or with 1 and 1.0."""
    return [_constants(one) if isinstance(one, types.CodeType) else ascii(one) for one in code.co_consts]


def _mark(thing: Any) -> object:
    """cloudpickle makes each class of the client only once in a process, but a function at each load."""
    if isinstance(thing, (type, types.ModuleType)):
        return id(thing)
    if isinstance(thing, types.FunctionType):
        values = *map(_contents, thing.__closure__ or ()), *(thing.__defaults__ or ())
        return hash(thing.__code__), [value for value in values if type(value) in pickling.PLAIN]
    inner = thing.fget if isinstance(thing, property) else getattr(thing, "__wrapped__", None)
    return type(thing).__name__ if inner is None else _mark(inner)
