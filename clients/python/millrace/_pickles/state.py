# SPDX-License-Identifier: Apache-2.0
"""Process state that a local pool inherits through fork, but a job starts without. Used in the client and on workers.

Settings of libraries are sent. Variables of own modules and environment variables are not: they may hold secrets, local
paths, or flags for work that only the client has done. A job reports those that its calls depend on, and the calls
raise if the client's values differ.
"""
from __future__ import annotations

import enum
import functools
import importlib
import os
import re
import sys
import types
import zlib
from collections import deque
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Any, NamedTuple

from . import tables

Place = tuple[str, ...]  # a module, a variable in it, and perhaps an attribute of that class

ITEMS_MAX = 1000  # items that a fingerprint covers
SAMPLE_ITEMS = 100  # sampled from a longer list or array
DECIMAL_FIELDS = "prec", "rounding", "Emin", "Emax", "capitals", "clamp"
DECIMAL_DEFAULT = (28, "ROUND_HALF_EVEN", -999999, 999999, 1, 0), ("DivisionByZero", "InvalidOperation", "Overflow")
NUMPY_DEFAULT = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
NUMPY_CALLING = {"call", "log"}  # the modes that use the object of seterrcall()
HIDDEN_GENERATORS = (("random", "_inst"), ("numpy.random.mtrand", "_rand"))  # used by random(), numpy.random.rand()
VALUE_MODULES = "datetime", "decimal", "fractions", "uuid", "ipaddress"  # repr() shows an object's value
PANDAS_VALUES = "Timestamp", "Timedelta", "Period", "Interval"  # str() shows the value
PLAIN_MODULES = "argparse", "types", "collections"  # the attributes of their objects are the value


# -- settings of libraries

class Settings(NamedTuple):
    """The library settings of one thread."""

    recursion_limit: int
    decimal: tuple[tuple[Any, ...], tuple[str, ...]]  # the fields of the context, and its traps
    numpy: dict[str, Any]  # arguments of numpy.errstate


def settings() -> Settings:
    context: Any = DECIMAL_DEFAULT
    errors: dict[str, Any] = NUMPY_DEFAULT
    if hasattr(decimal := sys.modules.get("decimal"), "getcontext"):
        context = _decimal_settings(getattr(decimal, "Context").__repr__(getattr(decimal, "getcontext")()))
    if hasattr(numpy := sys.modules.get("numpy"), "geterr"):
        errors = getattr(numpy, "geterr")()
        if not NUMPY_CALLING.isdisjoint(errors.values()):
            errors["call"] = getattr(numpy, "geterrcall")()
    return Settings(sys.getrecursionlimit(), context, errors)


@functools.lru_cache
def _decimal_settings(_text: str) -> tuple[tuple[Any, ...], tuple[str, ...]]:
    """Reads this thread's context. Its repr() is the key of the cache, and takes a fraction of the time."""
    now = sys.modules["decimal"].getcontext()
    return (tuple(getattr(now, name) for name in DECIMAL_FIELDS),
            tuple(sorted(signal.__name__ for signal, is_on in now.traps.items() if is_on)))


def apply(wanted: Settings) -> None:
    """Imports a library only if its settings differ."""
    now = settings()
    sys.setrecursionlimit(max(wanted.recursion_limit, now.recursion_limit))
    if wanted.decimal != now.decimal:
        import decimal
        fields, traps = wanted.decimal
        decimal.setcontext(decimal.Context(**dict(zip(DECIMAL_FIELDS, fields)),
                                           traps=[getattr(decimal, name) for name in traps]))
    if wanted.numpy != now.numpy:
        with suppress(ImportError):  # a call that needs NumPy will fail anyway
            import numpy
            modes = dict(wanted.numpy)
            numpy.seterrcall(modes.pop("call", None))
            numpy.seterr(**modes)


# -- variables of modules

def variables_of(module: str) -> dict[str, Any]:
    found = sys.modules.get(module)
    # vars() would make a lazy module load itself.
    return object.__getattribute__(found, "__dict__") if issubclass(type(found), types.ModuleType) else {}


def hidden_generator(thing: Any) -> tuple[str, str] | None:
    """Returns (module, name) if thing is a library's global random generator."""
    if type(thing).__name__ in ("Random", "RandomState"):
        for module, name in HIDDEN_GENERATORS:
            if getattr(sys.modules.get(module), name, None) is thing:
                return module, name
    return None


def fingerprints(places: Iterable[Place]) -> dict[Place, int]:
    """Equal values have equal fingerprints in any process. Modules that are not loaded are left out."""
    found = {}
    for place in places:
        module, name, *attribute = place
        if variables := variables_of(module):
            with suppress(Exception):  # a descriptor of the class may raise
                value = getattr(variables.get(name), attribute[0], None) if attribute else variables.get(name)
                if (number := fingerprint(value)) is not None:
                    found[place] = number
    return found


def fingerprint(value: Any) -> int | None:
    with suppress(Exception):  # such as a table that another thread is changing
        return zlib.crc32(ascii(_summary(value, ITEMS_MAX)).encode())
    return None


def shortened(found: Iterable[tuple[Place, int]]) -> list[tuple[Place, int]]:
    """Returns fingerprints for a named map to store: too short to identify a password."""
    return [(place, number & 0xFFFF) for place, number in found]


def mark_of(value: str | bytes) -> int:
    """The same for the value of an environment variable."""
    return zlib.crc32(os.fsencode(value)) & 0xFFFF


def _summary(value: Any, budget: int) -> Any:
    """Summarises a value, ignoring what differs between machines: addresses, absolute paths, set order, last digits."""
    kind = type(value)
    if issubclass(kind, (str, bytes)) or kind.__module__.startswith("pathlib"):
        text = value if issubclass(kind, (str, bytes)) else value.as_posix()
        return "path" if os.path.isabs(text) else (text[:ITEMS_MAX], len(text))
    if issubclass(kind, enum.Enum):
        return value.name
    if issubclass(kind, (int, float, complex)):
        return hex(value) if issubclass(kind, int) else f"{value:.12g}"
    if kind is re.Pattern:  # its alternatives often come from a set
        text = os.fsdecode(value.pattern)
        return value.flags, sorted(re.findall(r"(?s)\\.|\w+|.", text)) if "|" in text else text
    if kind is range or kind.__module__ in VALUE_MODULES and kind.__repr__ is not object.__repr__:
        return repr(value)
    if kind.__name__ in PANDAS_VALUES and kind.__module__.startswith("pandas"):
        return str(value)
    if issubclass(kind, (type, types.FunctionType, types.BuiltinFunctionType)):
        return value.__qualname__
    if not budget or issubclass(kind, types.ModuleType):
        return kind.__name__
    return _summary_of_parts(value, budget)


def _summary_of_parts(value: Any, budget: int) -> Any:
    kind = type(value)
    if issubclass(kind, (list, tuple, deque, bytearray)) or kind.__module__ == "array":
        items = list(value) if issubclass(kind, deque) else value
        return len(items), _items(items[::_step(len(items), budget)], budget)
    if kind is functools.partial:
        return _items([value.func, value.args, value.keywords], budget)
    if issubclass(kind, (dict, types.MappingProxyType, set, frozenset)):
        items = [] if len(value) > budget else list(value if issubclass(kind, (set, frozenset)) else value.items())
        return len(value), sorted(map(ascii, _items(items, 2 * budget)))
    if kind.__module__.partition(".")[0] == "numpy" and hasattr(value, "flat"):
        return value.shape, _items(value.flat[::_step(value.size, budget)].ravel().tolist(), budget)
    if kind.__module__.startswith("scipy.sparse") and hasattr(value, "nnz"):
        data = value.data
        if (ends := getattr(value, "indptr", None)) is not None:  # reading may reorder the items within a row
            data = data[:ends[ends.searchsorted(ends[-1].clip(max=SAMPLE_ITEMS))]].flatten()
            data.sort()
        return value.shape, value.data.size, _summary(data, min(budget, SAMPLE_ITEMS))
    if tables.is_table(kind):
        return _tables.of(value, budget)
    if kind.__module__ in PLAIN_MODULES or not is_library(kind.__module__):
        state = getattr(object, "__getstate__")(value)  # its __dict__ and slots
        return kind.__name__, _summary(state, budget // 2)
    return kind.__name__


def _step(size: int, budget: int) -> int:
    return 1 if size <= budget else size // min(budget, SAMPLE_ITEMS) + 1


def _items(items: Any, budget: int) -> list[Any]:
    return [_summary(item, budget // max(len(items), 2)) for item in items]


_tables = tables.Summaries(_items)


def is_library(module: str) -> bool:
    file = variables_of(module).get("__file__") or ""
    return module != "__main__" and (module.partition(".")[0] in sys.stdlib_module_names
                                     or module.partition(".")[0] == "millrace"
                                     or "site-packages" in file or "dist-packages" in file)


# -- on a worker

def seed_generators() -> None:
    """Reseeds the global generators. If a module seeds them on import, all processes would draw the same numbers."""
    for name in "random", "numpy.random":
        if name in sys.modules:
            sys.modules[name].seed()


class Observer:
    """Observes the jobs of one process."""

    def __init__(self) -> None:
        self._modules: Collection[str] = ()
        self._places: Collection[Place] = ()
        self._known_modules: set[str] | None = None  # None before the first definitions
        self._imported: dict[Place, int] = {}  # the fingerprints before a call could change them
        self._has_initializer = False

    def begin_job(self, modules: Collection[str], places: Collection[Place]) -> None:
        """modules: the own modules that its calls refer to. places: the variables that they may read."""
        self._modules, self._places = modules, places
        if self._known_modules is not None:
            self.import_modules(has_initializer=self._has_initializer)

    def import_modules(self, *, has_initializer: bool) -> None:
        """Imports the modules and fingerprints their variables. Call before the initializer and the calls run."""
        is_first, known = self._known_modules is None, self._known_modules or set()
        new = [name for name in self._modules if name not in known]
        # The initializer may have set any variable of a module that was loaded when it ran.
        places = [place for place in self._places if place not in self._imported
                  and (is_first or not has_initializer or place[0] not in sys.modules)]
        must_seed = is_first or not all(name in sys.modules for name in new)
        for name in new:
            with suppress(BaseException):  # the calls that need the module will fail
                importlib.import_module(name)
        self._imported.update(fingerprints(places))
        self._known_modules, self._has_initializer = known.union(new), has_initializer
        if must_seed:
            seed_generators()

    def unchanged_variables(self) -> list[tuple[Place, int]]:
        """Changed variables are skipped: they are caches or counters, or the initializer or its imports set them."""
        return [(place, now) for place, now in fingerprints(self._places).items()
                if self._imported.get(place, None if self._has_initializer else now) == now]
