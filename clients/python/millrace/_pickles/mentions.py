# SPDX-License-Identifier: Apache-2.0
"""Finds what the code that a call can reach mentions: variables of own modules, local time, and imports."""
from __future__ import annotations

import dis
import gc
import types
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from . import local_time
from .state import ITEMS_MAX, ZONE, Place, variables_of

OBJECTS_MAX = 20_000  # limit for the objects searched for functions
ARGV_NAMES = {"argv", "parse_args", "parse_known_args", "parse_intermixed_args", "parse_known_intermixed_args"}


class Mentions(NamedTuple):
    variables: list[Place]  # with ZONE, if the call uses local time
    has_argv: bool  # whether the call may read the command line


def mentioned(things: Collection[Any], own_modules: Collection[str]) -> Mentions:
    """things: the functions and classes of a call. A name counts for every own module that has it."""
    names: set[str] = set()
    codes: list[types.CodeType] = []
    seen: dict[int, Any] = {}
    found: dict[Place, Any] = {}
    waiting = list(things)
    while waiting:
        for thing in waiting:  # grows during the loop: breadth first
            if id(thing) in seen:
                continue
            seen[id(thing)] = thing
            if issubclass(type(thing), types.FunctionType) and _is_own(thing, own_modules):
                codes += all_code(thing.__code__)
            if len(seen) < OBJECTS_MAX:
                waiting += _parts(thing, own_modules)
        names = {name for code in codes for name in code.co_names if not name.startswith("__")}
        found = {(module, name): variables_of(module)[name]
                 for module in own_modules for name in names.intersection(variables_of(module))}
        waiting = [value for value in found.values() if id(value) not in seen]
    classes = [kind for kind in seen.values() if issubclass(type(kind), type) and kind.__module__ in own_modules]
    attributes = [(kind.__module__, kind.__qualname__, name) for kind in classes
                  for name in names.intersection(vars(kind))]
    zone = [ZONE] if any(map(local_time.is_local, things)) or local_time.is_used(codes, names) else []
    return Mentions(sorted({*found, *attributes, *zone}), not ARGV_NAMES.isdisjoint(names))


def imports_of(code: types.CodeType) -> Iterator[str]:
    """The top-level modules in the absolute import statements of this code and of the functions in it."""
    for one in all_code(code):
        if dis.opmap["IMPORT_NAME"] not in one.co_code[::2]:  # most functions have none, and dis is slow
            continue
        steps = [step for step in dis.get_instructions(one) if step.opname != "EXTENDED_ARG"]
        for level, step in zip(steps, steps[2:]):  # the operands of an import are its level and its names
            if step.opname == "IMPORT_NAME" and not level.argval:
                yield step.argval.partition(".")[0]


def all_code(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from all_code(constant)


def _is_own(thing: Any, own_modules: Collection[str]) -> bool:
    return thing.__module__ == "__main__" or thing.__module__ in own_modules


def _parts(thing: Any, own_modules: Collection[str]) -> Iterator[Any]:
    """Yields the objects that thing refers to and that are, or may contain, functions."""
    kind = type(thing)
    if issubclass(kind, types.FunctionType):
        yield from (thing.__closure__, thing.__defaults__, thing.__kwdefaults__, vars(thing))
    elif issubclass(kind, type):
        if _is_own(thing, own_modules):
            yield from (*thing.__bases__, *vars(thing).values())
    elif not issubclass(kind, (types.ModuleType, types.FrameType)):
        if kind not in (list, tuple, dict, set) or len(thing) <= ITEMS_MAX:
            yield from filter(gc.is_tracked, gc.get_referents(thing))
