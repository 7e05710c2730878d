# SPDX-License-Identifier: Apache-2.0
"""Builds the input of a job from calls, and decodes its result. calling.py is the worker's side."""
from __future__ import annotations

import hashlib
import io
import json
import linecache
import pickle
import re
import sys
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from . import rebuild
from .body import Body, body_of
from .state import Place, settings
from .watching import FileUse

FILES_MAX = 12  # input files of a job besides its body
FRAME_WITHOUT_SOURCE = re.compile(r'^( *)File "(.+)", line (\d+), in .*\n(?!\1  )', re.MULTILINE)


class Call(NamedTuple):
    function: Callable[..., Any]
    arguments: Sequence[Any]
    named: Mapping[str, Any]


class Piece:
    """Bytes of a pickle or of a large array, which the snapshots of many calls may share."""

    __slots__ = "data", "_digest", "__weakref__"

    def __init__(self, data: bytes) -> None:
        self.data, self._digest = data, ""

    def digest(self) -> str:
        self._digest = self._digest or hashlib.sha256(self.data).hexdigest()
        return self._digest


class Pickled(NamedTuple):
    parts: list[Piece]
    buffers: list[Piece]  # its large arrays


class Definitions(NamedTuple):
    """The functions and classes of a call that a worker cannot import, with their global variables."""

    pickled: Pickled
    objects: list[Any]  # call and result pickles refer to these by index
    imports: frozenset[str]  # modules that they import at run time
    roots: Sequence[Any]  # those that the call itself names
    own: list[Any]  # the functions and classes of own modules that they refer to


class State(NamedTuple):
    """The process state at submit that the pickles do not contain (state.py)."""

    modules: frozenset[str]  # own modules that the call's pickles refer to
    variables: dict[Place, int]  # fingerprints of the variables that the call may read
    environment: frozenset[str]  # the names in os.environ
    argv: tuple[str, ...] | None  # sent only if the call may read it: it may hold secrets


class Snapshot(NamedTuple):
    """A call as it was when it was submitted (snapshots.py)."""

    definitions: Definitions
    call: Pickled
    state: State
    new_bytes: int  # size of the pieces that no other snapshot shares


class Series:
    """A cache of what the calls of one map() share, so that it is pickled once.

    is_steady: no user code runs between the calls, so no array can change.
    """

    def __init__(self, is_steady: bool) -> None:
        self.is_steady = is_steady
        self.settings = settings()  # joblib submits from other threads too
        self.definitions: dict[tuple[int, ...], Definitions] = {}  # by the id() of their roots
        self.states: dict[tuple[int, ...], State] = {}  # by the id() of a call's functions and classes
        self.arrays: dict[tuple[int, int], tuple[weakref.ref[Any], Piece]] = {}  # by address and length, with the owner


class Outcome(NamedTuple):
    """Either the value that a call has returned, or its exception."""

    value: Any
    error: BaseException | None
    seconds: float | None  # None: the function was not called


class RemoteTraceback(Exception):
    """Set as __cause__ of a call's exception, to show the traceback from the worker."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = text

    def __str__(self) -> str:
        return f'\n"""\n{self.text}"""'


class Report(NamedTuple):
    """The result of a job."""

    outcomes: list[Outcome]
    cost: float  # seconds that the worker spent outside the calls
    numpy: str | None  # NumPy version loaded on the worker
    files: FileUse
    variables: dict[Place, int]  # fingerprints of the own modules' variables that the job did not change
    missing: list[str]  # environment variables that the calls did not find


def pack(calls: Sequence[Snapshot], blob_of: Callable[[Piece], str]) -> tuple[Body, dict[str, str]]:
    """Returns the body of a job, and its additional input files as a map from blob id to file name."""
    import cloudpickle
    files: dict[str, str] = {}

    def name_or_bytes(array: Piece) -> str | bytes:
        blob = blob_of(array)
        if blob not in files and len(files) == FILES_MAX:
            return array.data
        return files.setdefault(blob, f"array-{len(files)}")

    def plain(pickled: Pickled) -> tuple[list[bytes], list[str | bytes]]:
        return [part.data for part in pickled.parts], [name_or_bytes(array) for array in pickled.buffers]
    distinct = {id(one.definitions.pickled): one.definitions.pickled for one in calls}
    shared = {key: plain(pickled) for key, pickled in distinct.items()}
    states = {id(one.state): one.state for one in calls}.values()
    head = pickle.dumps({"python": [*sys.version_info[:2]], "cloudpickle": cloudpickle.__version__,
                         "modules": sorted({name for state in states for name in state.modules}),
                         "variables": sorted({place for state in states for place in state.variables})})
    data = pickle.dumps([(shared[id(one.definitions.pickled)], plain(one.call), one.state.argv) for one in calls],
                        protocol=5)
    if files:  # then each file needs a name
        return body_of({"input": head + data}), files
    return Body("application/octet-stream", head, data), files


def unpack(result: bytes, calls: Sequence[Snapshot]) -> Report:
    end = result.index(b"\n") + 1
    head, outcomes = json.loads(result[:end]), []
    for call, (has_returned, seconds, length) in zip(calls, head["calls"]):
        data, end = result[end:end + length], end + length
        if has_returned:
            outcomes.append(Outcome(*_value(data, call), seconds))
        else:
            error, text = pickle.loads(data)
            outcomes.append(Outcome(None, _exception(error, text, call), seconds))
    variables = {tuple(place): fingerprint for place, fingerprint in head["variables"]}
    return Report(outcomes, head["cost"], head["numpy"], FileUse(*head["files"]), variables, head["missing"])


def add_note(error: BaseException, note: str) -> None:
    """Like error.add_note(), but also works if the class is frozen."""
    vars(error).setdefault("__notes__", []).append(note)


def _load(data: bytes, call: Snapshot) -> Any:
    return rebuild.Unpickler(io.BytesIO(data), call.definitions.objects).load()


def _value(data: bytes, call: Snapshot) -> tuple[Any, BaseException | None]:
    try:
        return _load(data, call), None
    except BaseException as error:  # unpickling may import a module that raises SystemExit
        add_note(error, "What the call returned cannot be read here: its module may exist only on the workers, or in "
                        "another version.")
        return None, error


def _exception(data: bytes, text: str, call: Snapshot) -> BaseException:
    error: BaseException
    try:
        error = _load(data, call)
    except BaseException:  # its class may exist only on the workers
        error = RuntimeError(text.rstrip().rpartition("\n")[2])
    rebuild.set_attributes(error, {"__cause__": RemoteTraceback(FRAME_WITHOUT_SOURCE.sub(_with_source, text))})
    return error


def _with_source(frame: re.Match[str]) -> str:
    """Adds the source line to a traceback frame. Workers do not have the main file, so they cannot."""
    line = linecache.getline(frame[2], int(frame[3])).strip()
    return frame[0] + (f"{frame[1]}  {line}\n" if line else "")
