# SPDX-License-Identifier: Apache-2.0
"""Recognises calls that need no full pickling, which takes far longer than a short call runs.

A plain function depends only on objects that cannot change, so its last pickle is valid while it refers to the same
objects. Plain arguments are numbers and short strings.
"""
from __future__ import annotations

import pickle
import sys
from collections.abc import Iterable, Sequence
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any

from .. import rebuild
from .definitions import uses_of
from .pickling import PLAIN, is_by_value, is_definition
from .records import Call

SHORT = 200  # characters of an argument; longer ones are shared between calls
MISSING = object()


class FirstDefinition:
    def __reduce__(self) -> tuple[Any, ...]:
        return rebuild.definition, (0,)


def are_plain(values: Iterable[Any]) -> bool:
    for value in values:
        if type(value) not in PLAIN or isinstance(value, (str, bytes)) and len(value) > SHORT:
            return False
    return True


def dump_call(call: Call) -> bytes | None:
    """Returns the pickle of a call of a sent function with plain arguments, or None for any other call."""
    if not are_plain((*call.arguments, *call.named.values())):
        return None
    if not isinstance(call.function, FunctionType) or not is_definition(call.function):
        return None
    return pickle.dumps((FirstDefinition(), call.arguments, call.named), protocol=5)


def contents(roots: Sequence[Any]) -> list[Any] | None:
    """Returns all objects that the pickle of these definitions depends on, or None if one of them can change."""
    found, seen = list(roots), set()
    for thing in found:  # grows
        kind = type(thing)
        if kind in PLAIN or thing is MISSING or kind is CodeType or id(thing) in seen:
            continue
        seen.add(id(thing))
        if kind is tuple:
            found += thing
        elif kind is FunctionType and is_definition(thing):
            if thing.__closure__ or vars(thing):
                return None
            found += _parts(thing)
        elif not _is_imported(thing):
            return None
    return found


def _parts(function: FunctionType) -> list[Any]:
    code = function.__code__
    parts = [code, function.__qualname__, function.__doc__, function.__defaults__,
             *(function.__kwdefaults__ or {}).values()]
    for name in uses_of(code).variables:
        parts.append(function.__globals__.get(name, MISSING))
    return parts


def _is_imported(thing: Any) -> bool:
    kind = type(thing)
    if kind is BuiltinFunctionType:  # unless it is a method, such as TABLE.get
        return isinstance(thing.__self__, ModuleType)
    if kind is ModuleType:  # not a subclass, which may load itself when it is read
        return thing.__name__ in sys.modules and not is_by_value(thing.__name__)
    return issubclass(kind, (FunctionType, type)) and not is_definition(thing)
