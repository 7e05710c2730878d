# SPDX-License-Identifier: Apache-2.0
"""Finds what the code that a call can reach mentions: variables of own modules, and imports."""
from __future__ import annotations

import dis
import gc
import types
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from .state import ITEMS_MAX, Place, variables_of

OBJECTS_MAX = 20_000  # limit for the objects searched for functions
ARGV_NAMES = {"argv", "parse_args", "parse_known_args", "parse_intermixed_args", "parse_known_intermixed_args"}
CONTAINERS = list, set, dict
ADDING = "append", "extend", "add", "update"  # their methods that do not read them
CALLING = "PUSH_NULL", "PRECALL", "CALL", "EXTENDED_ARG"


class Mentions(NamedTuple):
    variables: list[Place]
    has_argv: bool  # whether the call may read the command line


def mentioned(things: Collection[Any], own_modules: Collection[str]) -> Mentions:
    """things: the functions and classes of a call. An attribute's name counts for every own module that has it."""
    names: set[str] = set()
    codes: list[tuple[str, types.CodeType]] = []  # each with the module of its globals
    seen: dict[int, Any] = {}
    found: dict[Place, Any] = {}
    waiting = list(things)
    while waiting:
        for thing in waiting:  # grows during the loop: breadth first
            if id(thing) in seen:
                continue
            seen[id(thing)] = thing
            if issubclass(type(thing), types.FunctionType) and _is_own(thing, own_modules):
                codes += ((thing.__globals__.get("__name__", ""), code) for code in all_code(thing.__code__))
            if len(seen) < OBJECTS_MAX:
                waiting += _parts(thing, own_modules)
        names = {name for _, code in codes for name in code.co_names if not name.startswith("__")}
        found = {(module, name): variables_of(module)[name]
                 for module in own_modules for name in names.intersection(variables_of(module))}
        waiting = [value for value in found.values() if id(value) not in seen]
    classes = [kind for kind in seen.values() if issubclass(type(kind), type) and kind.__module__ in own_modules]
    attributes = [(kind.__module__, kind.__qualname__, name) for kind in classes
                  for name in names.intersection(vars(kind))]
    wanted = {place[-1] for place in (*found, *attributes)}
    containers = {name for (_, name), value in found.items() if type(value) in CONTAINERS}
    containers.update(name for kind in classes for name, value in vars(kind).items() if type(value) in CONTAINERS)
    read = {one for module, code in codes if not wanted.isdisjoint(code.co_names)
            for one in _reads(module, code, containers)}
    variables = [place for place in found if place in read or ("*", place[1]) in read]
    variables += [place for place in attributes if ("*", place[2]) in read or ("self", place[2]) in read]
    return Mentions(sorted(set(variables)), not ARGV_NAMES.isdisjoint(names))


def _reads(module: str, code: types.CodeType, containers: Collection[str]) -> set[tuple[str, str]]:
    """Returns the names whose values the code uses, each after its owner: the module, "self", or "*" for any object.
    Counters and lists that it adds to are left out: a worker reports them only if this code has not run there."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    loaded, stored = set(), set()
    for before, step, after in zip(steps, steps[1:], steps[2:]):
        is_adding = after.opname in ("LOAD_ATTR", "LOAD_METHOD") and after.argval in ADDING
        if step.opcode not in dis.hasname or is_adding and step.argval in containers:
            continue
        is_of_self = before.opname.startswith("LOAD_FAST") and before.argval == "self"
        owner = module if step.opname.endswith(("_GLOBAL", "_NAME")) else "self" if is_of_self else "*"
        if not step.opname.startswith("STORE_"):
            loaded.add((owner, step.argval))
        elif before.opname == "SWAP" or before.opname == "BINARY_OP" and before.argrepr.endswith("="):  # as after +=
            stored.add((owner, step.argval))
    return loaded - stored


def reads_unsent_globals(function: types.FunctionType, sent: Collection[str]) -> bool:
    """Whether it may get from globals() a variable that is not among the sent ones. It may set any."""
    for code in all_code(function.__code__):
        steps = [step for step in dis.get_instructions(code) if step.opname not in CALLING]
        for place, step in enumerate(steps):
            if step.opname != "LOAD_GLOBAL" or step.argval != "globals":
                continue
            first, second, *_ = *steps[place + 1:place + 3], step
            if first.argval == "update" or second.opname == "STORE_SUBSCR":
                continue
            key = steps[place - 1] if first.opname == "CONTAINS_OP" else second if first.argval == "get" else first
            if key.opname != "LOAD_CONST" or not isinstance(name := key.argval, str):
                return True
            is_whole = key is not first or second.opname in ("BINARY_SUBSCR", "BINARY_OP")
            if not is_whole or name in function.__globals__ and name not in sent:
                return True
    return False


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
