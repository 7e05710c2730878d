# SPDX-License-Identifier: Apache-2.0
"""Finds the containers that a function fills itself. They change when the client calls it, which is no edit."""
from __future__ import annotations

import dis
from collections.abc import Iterator
from types import CodeType

ADDING_METHODS = "setdefault", "append", "add"


def without_memos(code: CodeType, held: list[tuple[str, object]]) -> list[tuple[str, object]]:
    """held: the names and values of the function's enclosing variables and defaults."""
    containers = {name for name, value in held if isinstance(value, (dict, list, set))}
    memos = containers and containers.intersection(_filled_names(code))
    return [(name, value) for name, value in held if name not in memos]


def _filled_names(code: CodeType) -> Iterator[str]:
    steps = list(dis.get_instructions(code))
    for place, step in enumerate(steps):
        if step.opname == "STORE_SUBSCR":
            yield _variable_on_stack(steps[:place], 2)
        elif step.opname in ("LOAD_ATTR", "LOAD_METHOD") and step.argval in ADDING_METHODS:
            yield _variable_on_stack(steps[:place], 1)


def _variable_on_stack(steps: list[dis.Instruction], depth: int) -> str:
    """Returns the variable from which the steps got the value at that depth (1 is the top), or ""."""
    for step in reversed(steps):
        effect = dis.stack_effect(step.opcode, step.arg, jump=False)
        loads = step.opname.count("LOAD_FAST") + step.opname.count("LOAD_DEREF")  # from Python 3.13, up to two
        if loads >= depth:
            return str(step.argval[-depth] if isinstance(step.argval, tuple) else step.argval)
        if (depth := depth - effect) <= 0:
            break
    return ""
