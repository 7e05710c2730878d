# SPDX-License-Identifier: Apache-2.0
"""Decodes the result of a job; calling.py describes and writes it. Arrays use the result's memory without a copy."""
from __future__ import annotations

import io
import json
import linecache
import pickle
import re
from collections.abc import Iterator, Sequence
from typing import Any

from . import rebuild
from ._pickles.records import Outcome, Report, Snapshot, Span
from ._worker.watching import FileUse
from .errors import add_note, printable

FRAME_WITHOUT_SOURCE = re.compile(r'^( *)File "(.+)", line (\d+), in .*\n(?!\1  )', re.MULTILINE)
FIRST_LINE = re.compile(rb".*\n")
SHORT_BYTES = 256  # reading such a pickle takes less time than making an Unpickler

Entry = tuple[bool, float | None, list[Span]]  # whether a call returned, its run time, and where its parts are


class RemoteTraceback(Exception):
    """Set as __cause__ of a call's exception, to show the traceback from the worker."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = text

    def __str__(self) -> str:
        return f'\n"""\n{printable(self.text)}"""'


def unpack(result: memoryview, calls: Sequence[Snapshot], job: str) -> Report:
    """The report has fewer outcomes than calls if the job did not start the last ones."""
    line = next(FIRST_LINE.finditer(result))[0]
    head = json.loads(line)
    return report(head, [outcome(result, entry, call.definitions.objects)
                         for call, entry in zip(calls, entries(head, len(line), job))])


def outcome(result: memoryview, entry: Entry, definitions: Sequence[Any]) -> Outcome:
    has_returned, seconds, spans = entry
    try:
        value = value_at(result, spans, definitions)
    except BaseException as error:  # unpickling may import a module that raises SystemExit
        return Outcome(None, error, seconds)
    if has_returned:
        return Outcome(value, None, seconds)
    return Outcome(None, _exception(value[0], value[1], definitions), seconds)


def entries(head: dict[str, Any], start: int, job: str) -> Iterator[Entry]:
    for has_returned, seconds, places in head["calls"]:
        yield has_returned, seconds, [(job, start + offset, length) for offset, length in places]


def report(head: dict[str, Any], outcomes: list[Outcome]) -> Report:
    variables = {tuple(place): fingerprint for place, fingerprint in head["variables"]}
    read = head["missing"]  # 0.6.0 listed only names
    return Report(outcomes, head["cost"], head["late"], head["size"], head["numpy"], FileUse(*head["files"]), variables,
                  read if isinstance(read, dict) else dict.fromkeys(read), head.get("packages", {}),
                  head.get("outside", []), head.get("writers"), head.get("missed_before", []))


def value_at(result: memoryview, spans: Sequence[Span], definitions: Sequence[Any]) -> Any:
    data, *buffers = [result[offset:offset + length] for _, offset, length in spans]
    try:
        if len(data) <= SHORT_BYTES and pickle.STACK_GLOBAL not in data.tobytes():  # it names no class or function
            return pickle.loads(data, buffers=buffers)
        return rebuild.Unpickler(io.BytesIO(data), definitions, buffers).load()
    except BaseException as error:
        add_note(error, "What the call returned cannot be read here: its module may exist only on the workers, or in "
                        "another version.")
        raise


def _exception(data: bytes, text: str, definitions: Sequence[Any]) -> BaseException:
    error: BaseException
    try:
        error = rebuild.Unpickler(io.BytesIO(data), definitions).load()
    except BaseException:  # its class may exist only on the workers
        error = RuntimeError(text.rstrip().rpartition("\n")[2])
    rebuild.set_attributes(error, {"__cause__": RemoteTraceback(FRAME_WITHOUT_SOURCE.sub(_with_source, text))})
    return error


def _with_source(frame: re.Match[str]) -> str:
    """Adds the source line to a traceback frame. Workers do not have the main file, so they cannot."""
    line = linecache.getline(frame[2], int(frame[3])).strip()
    return frame[0] + (f"{frame[1]}  {line}\n" if line else "")
