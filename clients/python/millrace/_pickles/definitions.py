# SPDX-License-Identifier: Apache-2.0
"""Pickles the functions and classes that workers cannot import, with the global variables that they use.

A worker gets a __main__ that behaves like the client's, as after the fork of a process pool. cloudpickle does most of
the work. This module adds what cloudpickle refuses (caches, locks), loses (attributes of enum members) or copies
although its identity matters (sentinels, the random generators of libraries).
"""
from __future__ import annotations

import abc
import copyreg
import dis
import enum
import functools
import inspect
import os
import pickle
import random
import struct
import sys
import threading
import types
import weakref
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from .. import rebuild
from ..errors import add_note
from . import hazards
from .mentions import imports_of
from .pickling import CACHE, Pickler, is_closure, is_definition, is_in_modules
from .records import Pinned
from .state import Settings, hidden_generator, variables_of

LOCKS = {type(threading.Lock()): False, type(threading.RLock()): True}  # value: is it reentrant?
DISPATCHER = getattr(functools.singledispatch(abs), "__code__")
HEAP_TYPE = 1 << 9  # in type.__flags__; instances of other types have state that pickle cannot see
CONSTANT = str, bytes, type, types.FunctionType, types.ModuleType
NEEDED_TO_LOAD = "__hash__", "__eq__", "__new__", "__setstate__"  # called while unpickling instances
UNPICKLABLE_ADVICE = ("The variables that a function of the main file uses are sent with it. Make this object inside "
                      "the function, in Executor(initializer=), or in a module of its own.")


class Uses(NamedTuple):
    """The names that a function and its nested functions use."""

    variables: frozenset[str]  # globals
    attributes: frozenset[str]
    imports: frozenset[str]


class MainVariables:
    """A placeholder for the globals of __main__, so that the main file's functions share them on the worker."""


class EarlyAttribute(NamedTuple):
    """A class attribute that is set as soon as it is unpickled. cloudpickle sets all attributes at the end, so a dict
    that a method uses would be filled before its keys have their __hash__, and lookups would fail."""

    kind: type
    name: str
    value: Any


class DefinitionPickler(Pickler):
    """own_modules: the names of the modules that are sent as files. is_strict: refuses what hazards.py finds.

    found     the definitions that were written, the roots first
    own       the functions and classes of own modules that they refer to
    imports   the modules that they import at run time
    arrays    the NumPy arrays that were written, without those of subclasses
    """

    def __init__(self, file: Any, buffer_callback: Callable[[pickle.PickleBuffer], bool] | None,
                 own_modules: Collection[str], is_strict: bool = False) -> None:
        super().__init__(file, buffer_callback)
        self._globals = self._main = vars(sys.modules["__main__"])
        self._pinned: Pinned | None = None
        self.globals_ref[id(self._globals)] = MainVariables()
        self._own_modules, self._is_strict = own_modules, is_strict
        self._searching: list[types.FunctionType] = []  # those that may use globals() or __subclasses__()
        self._variables: set[str] = set()  # the globals of __main__ that were written
        self._has_module_state = False  # loading sets the attributes of an object in a module
        self._has_initializer = False
        self._copied: set[str] = set()  # the globals that copies from a named map bring into __main__
        self._named: dict[type, dict[int, tuple[str, str]]] = {}
        self.found: dict[int, Any] = {}  # by id()
        self.own: list[Any] = []
        self.imports: set[str] = set()
        self.arrays: list[Any] = []
        self._array_kind = getattr(sys.modules.get("numpy"), "ndarray", None)

    def write(self, roots: Sequence[Any], initializer: Callable[[], Any] | None, settings: Settings,
              pinned: Pinned | None = None, after_initializer: Callable[[], None] = lambda: None) -> None:
        """Writes three pickles with one memo, in the order in which main_module.py reads them."""
        if pinned:
            self._pinned, self._main = pinned, self._globals | pinned.variables
        self.found.update((id(root), root) for root in roots)
        self._has_initializer = initializer is not None
        try:
            self.dump(initializer)
            after_initializer()
            of_initializer = self.memo.copy() if initializer else {}
            used = self._variables_among(of_initializer) if initializer else {}
            self.dump((roots, tuple(settings)))
        except (TypeError, pickle.PicklingError) as error:
            add_note(error, UNPICKLABLE_ADVICE)
            raise
        for function in self._searching:
            has_classes = "__subclasses__" not in uses_of(function.__code__).attributes or self._has_all_subclasses()
            hazards.check_function(function, self._variables, has_classes)
        names = {name: thing for name, thing in list(self._main.items())
                 if id(thing) in self.found or name in self._copied and name in self._variables}  # ours win
        aliases = list(self._aliases())
        is_fragile = bool(initializer and (aliases or self._has_module_state or self._is_enclosed(of_initializer)))
        changing = sorted({*used, *self._copied})
        self.dump((list(self.found.values()), names | used, changing, aliases, is_fragile))

    def _has_all_subclasses(self) -> bool:
        """Whether all derived classes of the main file were written."""
        return all(id(kind) in self.found for kind in list(self._main.values())
                   if issubclass(type(kind), type) and kind.__module__ == "__main__" and kind.__bases__ != (object,))

    def _is_enclosed(self, written: Collection[int]) -> bool:
        """Whether a closure holds one of these objects, and that object can change."""
        for cell in (cell for thing in self.found.values() if isinstance(thing, types.FunctionType)
                     for cell in thing.__closure__ or ()):
            with suppress(ValueError):  # an empty cell
                if id(cell.cell_contents) in written and not isinstance(cell.cell_contents, CONSTANT):
                    return True
        return False

    def _variables_among(self, written: Collection[int]) -> dict[str, Any]:
        """The variables of the main file that were written so far, also as an argument or the object of a method."""
        return {name: value for name, value in list(self._main.items())
                if name in self._variables or id(value) in written and not isinstance(value, (str, bytes, tuple))
                and not name.startswith("__")}

    def kinds(self) -> Collection[type]:
        """The classes of the ordinary objects that were written."""
        return self._named.keys()

    def _aliases(self) -> Iterator[tuple[str, str]]:
        """After `from module import TABLE`, the module's functions and those of __main__ must see one object."""
        for name in sorted(self._variables):
            value = self._main.get(name)
            if isinstance(value, Collection) and not isinstance(value, (str, bytes, tuple, frozenset, type)):
                yield from ((module, name) for module in self._own_modules if variables_of(module).get(name) is value)

    def reducer_override(self, thing: Any) -> Any:
        kind = type(thing)
        if is_definition(thing):
            self.found.setdefault(id(thing), thing)
            return self._reduce_definition(thing)
        if is_in_modules(thing, self._own_modules):
            self.own.append(thing)
        if kind is self._array_kind:
            self.arrays.append(thing)
        if thing is os.environ or thing is getattr(os, "environb", os.environ):  # may hold secrets, so never copied
            return getattr, (os, "environ" if thing is os.environ else "environb")
        if kind is MainVariables:
            return rebuild.main_variables, (self._main.get("__file__"),)
        if kind is EarlyAttribute:
            return setattr, tuple(thing)
        if kind is functools.partialmethod:  # from Python 3.14 on, its __new__ needs arguments
            return rebuild.instance, (kind,), vars(thing)
        if kind is struct.Struct:
            return kind, (thing.format,)
        if kind in LOCKS:
            return rebuild.lock, (LOCKS[kind],)
        if kind is threading.local:
            return kind, (), dict(vars(thing))
        if kind is random.SystemRandom:
            return kind, ()
        if place := hidden_generator(thing):  # each process seeds its own
            return rebuild.variable, (*place, kind)
        self._check(thing)
        return self._reduce_named(thing) or super().reducer_override(thing)

    def _check(self, thing: Any) -> None:
        hazards.check_variable(thing, self._is_strict)

    def _reduce_definition(self, thing: Any) -> Any:
        if isinstance(thing, type):
            return _complete_class(thing, super().reducer_override(thing))
        if type(thing) is CACHE:
            state = {name: value for name, value in vars(thing).items() if name != "cache_parameters"}
            return rebuild.cached, (thing.__wrapped__, vars(thing)["cache_parameters"]()), state
        if not isinstance(thing, types.FunctionType):
            return rebuild.instance, (type(thing),), vars(thing) if hasattr(thing, "__dict__") else None
        if thing.__code__ is DISPATCHER:
            registry = dict(getattr(thing, "registry"))
            return functools.singledispatch, (registry[object],), registry, None, None, rebuild.register_all
        uses = uses_of(thing.__code__)
        self.imports |= uses.imports
        if thing.__globals__ is self._globals:
            self._variables |= uses.variables
            if self._is_strict and ("globals" in uses.variables or "__subclasses__" in uses.attributes):
                self._searching.append(thing)
        elif self._has_initializer and rebuild.COPIED in thing.__globals__:  # it must see what the initializer sets
            self.globals_ref[id(thing.__globals__)] = self.globals_ref[id(self._globals)]
            self._copied |= uses.variables
        reduced = super().reducer_override(thing)
        if self._is_pinned(thing):
            _, slots = reduced[2]
            slots["__globals__"].update((name, self._main[name]) for name in sorted(uses.variables & self._main.keys()))
        return reduced

    def _is_pinned(self, function: types.FunctionType) -> bool:
        """A lambda that the map's input has just made means the present globals."""
        return (self._pinned is not None and function.__globals__ is self._globals
                and (id(function) in self._pinned.definitions or not is_closure(function)))

    def _reduce_named(self, thing: Any) -> tuple[Any, ...] | None:
        """Pickles a plain module-level object, such as dataclasses.MISSING, as a reference to the worker's object plus
        its local attributes. Code compares such sentinels with `is`."""
        kind = type(thing)
        if kind not in self._named:
            own = _instances(kind, [kind.__module__, *self._own_modules])
            self._named[kind] = {**_sentinels(len(sys.modules)), **own} if kind is object else own
        place = self._named[kind].get(id(thing))
        if not place or variables_of(place[0]).get(place[1]) is not thing:
            return None
        make, arguments, state, *items = thing.__reduce_ex__(5)
        if make is not getattr(copyreg, "__newobj__") or arguments != (kind,) or any(items):
            return None
        self._has_module_state |= bool(state)
        return rebuild.variable, (*place, kind), state


class CopyPickler(DefinitionPickler):
    """Pickles definitions for portable.py. Their functions get globals of their own, not the reader's."""

    def __init__(self, file: Any, is_argument: bool) -> None:
        super().__init__(file, None, ())
        self.globals_ref.clear()
        self._is_argument = is_argument

    def _check(self, thing: Any) -> None:
        """The pickles of the call are checked."""

    def _reduce_definition(self, thing: Any) -> Any:
        reduced, variables = super()._reduce_definition(thing), getattr(thing, "__globals__", {})
        if self._is_argument and (variables is self._globals or rebuild.COPIED in variables):
            self.globals_ref[id(variables)][rebuild.COPIED] = True
        return reduced


def _instances(kind: Any, modules: Sequence[str]) -> dict[int, tuple[str, str]]:
    """Maps id() to (module, name) for the plain instances of kind among the variables of these modules."""
    if (kind.__reduce_ex__ is not object.__reduce_ex__ or kind.__reduce__ is not object.__reduce__
            or not (kind.__flags__ & HEAP_TYPE or kind is object)
            or issubclass(kind, type) or kind in Pickler.dispatch_table or is_definition(kind)):
        return {}
    return {id(value): (module, name) for module in reversed(modules) if module not in ("__main__", "__mp_main__")
            for name, value in list(variables_of(module).items()) if type(value) is kind}


@functools.lru_cache(maxsize=1)
def _sentinels(module_count: int) -> dict[int, tuple[str, str]]:
    """Finds object() sentinels in all modules, since they do not record their origin. module_count is the cache key."""
    return _instances(object, list(sys.modules))


def _complete_class(kind: type, reduced: Any) -> Any:
    """Adds what is missing from `reduced`, cloudpickle's reduce value for the class."""
    if reduced is NotImplemented or len(reduced) < 6:  # a built-in class without a name to import, such as NoneType
        return reduced
    make, arguments, state, _, _, fill = reduced
    with suppress(NameError):  # Python 3.14 computes annotations lazily, and cloudpickle drops them
        if hints := inspect.get_annotations(kind):
            state[0]["__annotations__"] = hints
    members = {}
    if issubclass(kind, enum.Enum):
        # cloudpickle makes the members from their values alone, and skips aliases.
        arguments[3].update((name, member.value) for name, member in kind.__members__.items())
        for name, member in kind.__members__.items():
            state[0].pop(name, None)
            members[name] = {key: value for key, value in vars(member).items() if not key.endswith("_")}
    elif "__slots__" in vars(kind):  # cloudpickle 3 would add a __dict__, which the original class lacks
        arguments[3]["__slots__"] = vars(kind)["__slots__"]
    if not issubclass(kind, enum.Enum) and (name := rebuild.name_in_main(kind)):  # for portable.CopyUnpickler
        arguments[3]["__qualname__"] = name
    if NamedTuple in vars(kind).get("__orig_bases__", ()):  # this base would build a named tuple without fields
        bases = tuple(tuple if base is NamedTuple else base for base in arguments[2])
        arguments = (*arguments[:2], bases, *arguments[3:])
    hooks = [(base, "__init_subclass__") for base in kind.__mro__[1:] if is_definition(base)]
    hooks += [(meta, name) for meta in type.mro(type(kind)) if is_definition(meta) for name in ("__new__", "__init__")]
    state = _early_attributes(kind, state[0]), fill, state, kind.__qualname__, members, _registrations(kind)
    return rebuild.empty_class, (make, arguments, hooks), state, None, None, rebuild.fill_class


def _registrations(kind: type) -> tuple[list[tuple[str, str]], Any]:
    """Returns the importable ABCs that the class is registered with, and its copyreg.pickle() function."""
    bases = [name for registered, name in _abstract_bases(abc.get_cache_token()) if registered() is kind]
    return bases, copyreg.dispatch_table.get(kind)


@functools.lru_cache(maxsize=1)
def _abstract_bases(token: object) -> list[tuple[weakref.ref[type], tuple[str, str]]]:
    """Lists (registered class, name of its ABC). Only the ABC records a registration, so all classes are searched.
    token is the cache key."""
    found = []
    kinds: list[type] = [object]
    seen: set[int] = set()
    for kind in kinds:  # grows
        if id(kind) not in seen:
            seen.add(id(kind))
            kinds += type.__subclasses__(kind)
            if "_abc_impl" in vars(kind):  # is_definition() comes last: it warns for a deprecated ABC
                found += [(one, (kind.__module__, kind.__qualname__)) for one in getattr(abc, "_get_dump")(kind)[0]
                          if getattr(one(), "__flags__", 0) & HEAP_TYPE and not is_definition(kind)]
    return found


def _early_attributes(kind: type, attributes: dict[str, Any]) -> list[EarlyAttribute]:
    """Returns the methods that unpickling calls, and the attributes that those methods use."""
    names = [name for name in NEEDED_TO_LOAD if name in attributes]
    for name in names:  # grows
        value = attributes[name]
        function = value.fget if isinstance(value, property) else getattr(value, "__func__", value)
        if isinstance(function, types.FunctionType):
            names += sorted(uses_of(function.__code__).attributes.intersection(attributes).difference(names))
    return [EarlyAttribute(kind, name, attributes[name]) for name in names]


_known_uses: weakref.WeakKeyDictionary[types.CodeType, Uses] = weakref.WeakKeyDictionary()


def uses_of(code: types.CodeType) -> Uses:
    if not (uses := _known_uses.get(code)):
        inner = [uses_of(constant) for constant in code.co_consts if isinstance(constant, types.CodeType)]
        variables = frozenset(step.argval for step in dis.get_instructions(code) if step.opname == "LOAD_GLOBAL")
        uses = _known_uses[code] = Uses(variables.union(*(one.variables for one in inner)),
                                        frozenset(code.co_names).union(*(one.attributes for one in inner)),
                                        frozenset(imports_of(code)))
    return uses
