# SPDX-License-Identifier: Apache-2.0
"""Writes the pickles of calls and results, in the client and on workers. rebuild.py reads them.

cloudpickle sends a class of the main file by value, and overwrites the class when the copy comes back. So calls and
results refer to such *definitions* only by their index in a list that both sides have.
"""
from __future__ import annotations

import functools
import io
import pickle
import sys
import traceback
import types
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any

import cloudpickle

from .. import rebuild
from . import uploads

CACHE = type(functools.cache(abs))
PLAIN = type(None), bool, int, float, str, bytes
BUFFER_BYTES = 64 * 1024  # from this size on, an array in a result is outside the pickle
# Attributes of built-in exceptions that their __reduce__ omits.
FORGOTTEN = {NameError: ["name"], AttributeError: ["name"], SystemExit: ["code"], StopIteration: ["value"],
             OSError: ["errno", "strerror", "filename"], SyntaxError: ["msg", "filename", "lineno", "offset", "text"]}


class Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]  # cloudpickle has no types
    """Pickles exceptions so that they keep their class, whatever arguments its constructor takes, and paths so that
    they pass between Windows and Linux."""

    def __init__(self, file: Any, buffer_callback: Callable[[pickle.PickleBuffer], bool] | None = None) -> None:
        super().__init__(file, protocol=5, buffer_callback=buffer_callback)

    def reducer_override(self, thing: Any) -> Any:
        if issubclass(type(thing), BaseException) and not _has_own_pickling(type(thing)):
            return _reduce_exception(thing, lambda value: value)
        if type(thing).__name__ in ("PosixPath", "WindowsPath") and type(thing).__module__.startswith("pathlib"):
            return sys.modules["pathlib"].Path, (thing.as_posix(),)
        if type(thing).__name__ in uploads.CLASSES and (reduced := uploads.reduce(thing)):
            return reduced
        return super().reducer_override(thing)


def is_definition(thing: Any) -> bool:
    """Whether thing is a function, a class or similar that the other side cannot import by name."""
    kind = type(thing)
    if issubclass(kind, (types.FunctionType, CACHE, type)):
        return getattr(thing, "__module__", None) == "__main__" or not _is_importable(thing)
    # If __reduce__ returns a string, as for typing.NewType or a singleton, pickle looks the object up by name.
    return (isinstance(kind.__reduce__, types.FunctionType) and getattr(thing, "__module__", None) == "__main__"
            and isinstance(thing.__reduce__(), str))


def is_in_modules(thing: Any, modules: Collection[str]) -> bool:
    """Whether thing is a function or a class of one of these modules."""
    return issubclass(type(thing), (types.FunctionType, CACHE, type)) and getattr(thing, "__module__", None) in modules


def is_by_value(module: str) -> bool:
    return module == "__main__" or any(f"{module}.".startswith(f"{name}.")
                                       for name in cloudpickle.list_registry_pickle_by_value())


def _is_importable(thing: Any) -> bool:
    module = getattr(thing, "__module__", None) or "__main__"
    if is_by_value(module):
        return False
    found = sys.modules.get(module)
    for name in getattr(thing, "__qualname__", "").split("."):
        found = getattr(found, name, None)
    return found is thing


# -- results

class ResultPickler(Pickler):
    """places: maps the id() of each of the client's definitions to its index.
    salvage: an exception whose unpicklable values are replaced by their repr.
    has_buffers: large arrays are collected in `buffers` instead of being copied into the pickle.
    """

    def __init__(self, file: Any, places: Mapping[int, int], salvage: BaseException | None = None,
                 has_buffers: bool = False) -> None:
        self.buffers: list[memoryview] = []
        super().__init__(file, functools.partial(_keep_inside, self.buffers) if has_buffers else None)
        self._places, self._salvage = places, salvage

    def reducer_override(self, thing: Any) -> Any:
        if id(thing) in self._places and not is_closure(thing):
            return rebuild.definition, (self._places[id(thing)],)
        if thing is self._salvage:
            return _reduce_exception(thing, self._or_text)
        if issubclass(type(thing), type):
            rebuild.pickled_modules.add(str(thing.__module__))
        return super().reducer_override(thing)

    def _or_text(self, value: Any) -> Any:
        try:
            dumps(value, self._places)
        except Exception:
            return object.__repr__(value)
        return value


def _keep_inside(buffers: list[memoryview], buffer: pickle.PickleBuffer) -> bool:
    if len(data := buffer.raw()) >= BUFFER_BYTES:
        buffers.append(data)
    return len(data) < BUFFER_BYTES


def is_closure(thing: Any) -> bool:
    """A result has such a function by value, since the call may have changed its variables."""
    return isinstance(thing, types.FunctionType) and "<" in thing.__qualname__


def dump_result(value: Any, places: Mapping[int, int]) -> list[bytes | memoryview]:
    """Returns the pickle, then its buffers, which share the memory of the value."""
    if type(value) in PLAIN:  # making a pickler of cloudpickle takes longer than many calls do
        return [pickle.dumps(value, protocol=5)]
    file = io.BytesIO()
    pickler = ResultPickler(file, places, has_buffers=True)
    pickler.dump(value)
    return [file.getvalue(), *pickler.buffers]


def dumps(value: Any, places: Mapping[int, int], salvage: BaseException | None = None) -> bytes:
    file = io.BytesIO()
    ResultPickler(file, places, salvage).dump(value)
    return file.getvalue()


def dump_exception(error: BaseException, places: Mapping[int, int], definitions: Sequence[Any]) -> bytes:
    """Pickles as much of the exception as can be unpickled: all, its class and some values, or only its message."""
    for salvage in None, error:
        with suppress(Exception):
            data = dumps(error, places, salvage)
            rebuild.Unpickler(io.BytesIO(data), definitions).load()
            return data
    return pickle.dumps(RuntimeError("".join(traceback.format_exception_only(type(error), error)).rstrip()))


# -- exceptions

def _has_own_pickling(kind: type) -> bool:
    return any(getattr(getattr(getattr(kind, name), "__objclass__", None), "__module__", None) != "builtins"
               for name in ("__reduce__", "__reduce_ex__", "__setstate__"))


def _reduce_exception(error: BaseException, portable: Callable[[Any], Any]) -> tuple[Any, ...]:
    """portable: returns what is sent in place of a value."""
    bases: Any = type(error).__mro__
    built_in = next(kind for kind in bases if kind.__module__ == "builtins" and "__reduce__" in vars(kind))
    _, arguments, *state = built_in.__reduce__(error)
    if isinstance(error, BaseExceptionGroup):  # noqa: F821 (built in since Python 3.11)
        arguments = error.message, error.exceptions
    slots = [name for kind in bases if kind.__module__ != "builtins" for name, value in vars(kind).items()
             if isinstance(value, types.MemberDescriptorType) and hasattr(error, name)]
    slots += [name for kind in bases for name in FORGOTTEN.get(kind, ())
              if isinstance(getattr(type(error), name), types.MemberDescriptorType)
              and getattr(error, name) is not None]
    attributes = dict(*state) | {name: getattr(error, name) for name in slots}
    attributes = {name: portable(value) for name, value in attributes.items()}
    attributes["args"] = tuple(map(portable, BaseException.__reduce__(error)[1]))
    arguments = tuple(map(portable, arguments))
    return rebuild.exception, (type(error), arguments), attributes, None, None, rebuild.set_attributes
