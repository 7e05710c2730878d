# SPDX-License-Identifier: Apache-2.0
"""Gives the definitions in a result or in arguments to a program that did not send them.

The pickles refer to definitions by their index in a list that only the sender has (pickling.py). A named map stores a
Table with each pickle. Its reader takes the first of these that it has: a definition of its own main file with the same
name, as pickle would; the one in the sender's list; a copy. The sender reads results with its list alone.
"""
from __future__ import annotations

import functools
import io
import sys
import types
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any

from .. import rebuild
from .state import variables_of

Copy = tuple[str, bytes]  # the name in the main file or "", and the pickle or b""
Table = tuple[str, dict[int, Copy]]  # the sender's key for its list, and the copies by index


class Copies:
    """Pickles each definition once."""

    def __init__(self, of_arguments: bool) -> None:
        self._of_arguments = of_arguments
        self._known: dict[int, tuple[Copy, Any]] = {}  # by id(); the value keeps the object alive

    def table(self, key: str, definitions: Sequence[Any], places: Iterable[int]) -> Table:
        return key, {place: self._copy(definitions[place]) for place in places}

    def _copy(self, thing: Any) -> Copy:
        if id(thing) not in self._known:
            self._known[id(thing)] = (rebuild.name_in_main(thing), _dump(thing, self._of_arguments)), thing
        return self._known[id(thing)][0]


def _dump(thing: Any, is_argument: bool) -> bytes:
    from .definitions import CopyPickler  # imports cloudpickle
    file = io.BytesIO()
    with suppress(Exception):  # a method may use a global that the initializer has made, such as a connection
        CopyPickler(file, is_argument).dump(thing)
        return file.getvalue()
    return b""


class Found(Sequence[Any]):
    """The definitions of a table, each found when a pickle refers to it."""

    def __init__(self, copies: dict[int, Copy], sent: Sequence[Any] = ()) -> None:
        self._copies, self._sent = copies, sent

    def __len__(self) -> int:
        return max(self._copies, default=-1) + 1

    def __getitem__(self, place: Any) -> Any:
        from .pickling import is_definition  # imports cloudpickle
        name, data = self._copies[place]
        if callable(own := rebuild.in_main(name)) or is_definition(own):
            return own
        if self._sent:
            return self._sent[place]
        if not data:
            raise AttributeError(f"{name or 'a class or function'} of the map's main file could not be copied; "
                                 "define or import it in this program's main file")
        return _load(data)


@functools.lru_cache(maxsize=100)
def _load(data: bytes) -> Any:
    file = CopyUnpickler(data)
    file.has_own_objects = False  # a method may compare them with `is`
    return file.load()


class CopyUnpickler(rebuild.Unpickler):
    """Reads what a DefinitionPickler has written, without changing this program's classes or globals."""

    def __init__(self, data: bytes, buffers: Iterable[Any] = (), definitions: Sequence[Any] = (),
                 load_value: Callable[[int, Sequence[Any]], Any] | None = None) -> None:
        super().__init__(io.BytesIO(data), definitions, buffers, load_value)
        self.variables: dict[str, Any] = {"__name__": "__main__", rebuild.COPIED: True}
        self._has_classes = False
        self._own: set[int] = set()  # the id() of this program's classes
        self.has_own_objects, self.has_module_state = True, False  # objects of modules are copied; one was
        self._replaced |= {"main_variables": lambda _: self.variables, "empty_class": self._class,
                           "fill_class": self._unless_own(rebuild.fill_class), "variable": self._variable}

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        return self._unless_own(setattr) if found is setattr and self._has_classes else found  # EarlyAttribute

    def _unless_own(self, change: Callable[..., None]) -> Callable[..., None]:
        return lambda kind, *arguments: None if id(kind) in self._own else change(kind, *arguments)

    def _class(self, make: Callable[..., type], arguments: tuple[Any, ...], hooks: Any) -> type:
        self._has_classes, is_enum_of_main = True, arguments[4] == "__main__"
        kind = rebuild.in_main(arguments[2] if is_enum_of_main else arguments[3].get("__qualname__", ""))
        if not isinstance(kind, type):
            kind = rebuild.empty_class(make, arguments, hooks)  # in the sender, cloudpickle returns the original
            if not any(getattr(one, "__globals__", None) is variables_of(kind.__module__)
                       for one in vars(kind).values()):
                return kind
        self._own.add(id(kind))
        return kind

    def _variable(self, module: str, name: str, kind: Any) -> Any:
        """The pickle goes on to set the sender's attributes, so an object that may hold settings is copied."""
        if not self.has_own_objects or kind is object or module.split(".")[0] in ("numpy", *sys.stdlib_module_names):
            return rebuild.variable(module, name, kind)
        self.has_module_state = True
        return kind.__new__(kind)


def read_initializer(file: CopyUnpickler) -> tuple[functools.partial[Any] | None, bool]:
    """Reads the definitions of a call. Returns their initializer, and whether it may set state that a copy cannot."""
    if (bound := file.load()) is None:
        return None, False
    variables, bound = bound.args if bound.func is rebuild.initialize else ({}, bound)
    has_module_state = file.has_module_state
    roots, _ = file.load()
    _, names, _, aliases, is_fragile = file.load()
    is_enclosed = is_fragile and any(getattr(root, "__closure__", None) for root in roots)  # any dataclass is fragile
    given = getattr(bound.func, "__self__", bound.func), *bound.args, *bound.keywords.values()
    changing = {id(one) for one in given if not isinstance(one, (type, types.FunctionType, int, str, type(None)))}
    variables |= {name: value for name, value in names.items() if id(value) in changing}
    file.variables.update({name: _own_function(value) for name, value in file.variables.items()})
    own = functools.partial(_own_function(bound.func), *bound.args, **bound.keywords)
    return functools.partial(rebuild.initialize, variables, own), bool(aliases or is_enclosed or has_module_state)


def _own_function(thing: Any) -> Any:
    if isinstance(thing, types.MethodType):
        return types.MethodType(_own_function(thing.__func__), thing.__self__)
    is_of_main = isinstance(thing, types.FunctionType) and thing.__module__ == "__main__"
    return own if is_of_main and callable(own := rebuild.in_main(thing.__qualname__)) else thing
