# SPDX-License-Identifier: Apache-2.0
"""Finds code whose result depends on the time zone of its process. Sleeping, logging, measuring a duration and
converting with an explicit zone do not."""
from __future__ import annotations

import dis
import sys
from collections.abc import Collection, Iterator, Sequence
from types import BuiltinFunctionType, CodeType

# Functions of time, datetime and similar libraries, with the most arguments with which they use the process's zone.
ARGUMENTS_MAX = {"fromtimestamp": 1, "localtime": 1, "mktime": 1, "ctime": 1, "strftime": 1, "asctime": 0, "now": 0,
                 "today": 0, "astimezone": 0, "timestamp": 0, "tzlocal": 0, "get_localzone": 0, "tzname": 0}
ALSO_DATA = "now", "today", "timestamp"  # common names of variables, so only a call counts
ALSO_METHODS = "strftime", "ctime", "asctime", "tzname"  # those of a date need no zone
ZONE_NAMES = {"utc", "UTC", "ZoneInfo", "tzinfo", "astimezone", "tz_localize", "pytz"}
LOGS = "print", "debug", "info", "warning", "error", "exception", "critical"
LOADS = "LOAD_GLOBAL", "LOAD_ATTR", "LOAD_METHOD", "IMPORT_FROM"
CALLS = ("PRECALL",) if "PRECALL" in dis.opmap else ("CALL", "CALL_KW")  # the first step after the arguments


def is_local(thing: object) -> bool:
    """Whether thing is one of these functions, as in map(datetime.fromtimestamp, stamps)."""
    return type(thing) is BuiltinFunctionType and thing.__name__ in ARGUMENTS_MAX


def is_used(codes: Collection[CodeType], names: Collection[str]) -> bool:
    """codes: all own code that a call can reach. names: all that it mentions."""
    wanted = ARGUMENTS_MAX.keys() - {code.co_name for code in codes}  # the program may have a now() of its own
    if not ZONE_NAMES.isdisjoint(names):  # then its datetimes probably have a zone
        wanted.discard("timestamp")
    for code in codes:
        if not wanted.isdisjoint(code.co_names):
            steps = [step for step in dis.get_instructions(code) if step.opname not in ("EXTENDED_ARG", "NOP")]
            used = list(_local_uses(steps, wanted, "time" in code.co_names))
            is_duration = [name for name, _ in used].count("now") > 1 and any(step.argrepr == "-" for step in steps)
            if any(not is_logged and not (is_duration and name == "now") for name, is_logged in used):
                return True
    return False


def _local_uses(steps: Sequence[dis.Instruction], wanted: Collection[str],
                has_time: bool) -> Iterator[tuple[str, bool]]:
    """Yields each name, and whether it is among the arguments of a call that logs."""
    logged_until = 0
    for place, step in enumerate(steps):
        if step.opname in LOADS and step.argval in LOGS and (call := _call(steps[place + 1:])):
            logged_until = max(logged_until, call.offset)
        if step.opname not in LOADS or step.argval not in wanted:
            continue
        before = steps[place - 1]  # from Python 3.13, one step can store a variable and load one
        is_of_time = has_time and before.opname != "LOAD_ATTR" and before.argval in ("time", ("time", "time"))
        if step.argval in ALSO_METHODS and step.opname in ("LOAD_ATTR", "LOAD_METHOD") and not is_of_time:
            continue
        call = _call(steps[place + 1:])
        if call.argval <= ARGUMENTS_MAX[step.argval] if call else step.argval not in ALSO_DATA:
            yield step.argval, step.offset < logged_until


def _call(steps: Sequence[dis.Instruction]) -> dis.Instruction | None:
    """Returns the step that calls the value that was just loaded. Its argval is the number of arguments."""
    depth = 0
    for step in steps[sys.version_info >= (3, 13) and steps[0].opname == "PUSH_NULL":]:  # that is no argument
        if step.opname in CALLS and step.argval == depth - (step.opname == "CALL_KW"):
            return step
        if (depth := depth + dis.stack_effect(step.opcode, step.arg, jump=False)) <= 0:
            break
    return None
