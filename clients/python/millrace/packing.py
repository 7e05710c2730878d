# SPDX-License-Identifier: Apache-2.0
"""The records of calls and their outcomes, and the input of a job. calling.py is the worker's side."""
from __future__ import annotations

import hashlib
import pickle
import sys
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from .arrays import LARGE_BYTES
from .body import Body
from .state import Place, settings
from .watching import FileUse

if TYPE_CHECKING:
    from .futures import Future
    from .results import RemoteValue

FILES_MAX = 12  # input files of a job besides its body. With it, the program and the packages, 16 are allowed

Span = tuple[str, int, int]  # the id of a blob or job, and an offset and a length in that blob or result


class Call(NamedTuple):
    function: Callable[..., Any]
    arguments: Sequence[Any]
    named: Mapping[str, Any]


class Piece:
    """Bytes of a pickle or of a large array, which the snapshots of many calls may share."""

    __slots__ = "data", "_key", "__weakref__"

    def __init__(self, data: bytes, key: str = "") -> None:
        self.data, self._key = data, key

    def key(self) -> str:
        """Pieces with the same key share an upload. It is a checksum, unless one was given."""
        self._key = self._key or hashlib.sha256(self.data).hexdigest()
        return self._key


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
    futures: Sequence[Future[Any]]  # in its arguments; the pickle refers to them by index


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
    remote: RemoteValue | None = None  # instead of value


class Report(NamedTuple):
    """The result of a job."""

    outcomes: list[Outcome]  # of the calls that it has started
    cost: float  # seconds that the worker spent outside the calls
    is_over_budget: bool
    size: int  # in bytes
    numpy: str | None  # NumPy version loaded on the worker
    files: FileUse
    variables: dict[Place, int]  # fingerprints of the own modules' variables that the job did not change
    missing: list[str]  # environment variables that the calls did not find


class Limits(NamedTuple):
    """A job starts no further call once it has reached one of these."""

    seconds: float
    result_bytes: int
    calls_per_process: int | None


class Setup(NamedTuple):
    """What a job of a named map runs with, and its rerun needs again."""

    env: str
    packages: str | None  # their id
    variables: tuple[str, ...]  # only the names: the values may be secrets


def input_head(calls: Sequence[Snapshot], limits: Limits, **fields: Any) -> bytes:
    """Returns the first pickle of a job's input. fields: more members of it."""
    import cloudpickle
    states = {id(one.state): one.state for one in calls}.values()
    return pickle.dumps({
        "python": [*sys.version_info[:2]], "cloudpickle": cloudpickle.__version__, "limits": tuple(limits),
        "modules": sorted({name for state in states for name in state.modules}),
        "variables": sorted({place for state in states for place in state.variables}), **fields})


class Packer:
    """Builds the input of one job.

    blob_of    uploads a large piece, and returns its blob
    value_of   returns a future's value; as spans of a job's result only if the second argument is True
    """

    def __init__(self, blob_of: Callable[[Piece], str],
                 value_of: Callable[[Future[Any], bool], Pickled | list[Span]]) -> None:
        self._blob_of, self._value_of = blob_of, value_of
        self.blobs: set[str] = set()  # the job's further input files, which are named by these ids
        self.results: set[str] = set()

    def pack(self, calls: Sequence[Snapshot], limits: Limits) -> Body:
        distinct = {id(one.definitions.pickled): one.definitions.pickled for one in calls}
        shared = {key: self._plain(pickled) for key, pickled in distinct.items()}
        values = {future: self._value(future) for future in dict.fromkeys(f for one in calls for f in one.futures)}
        data = [(shared[id(one.definitions.pickled)], self._plain(one.call), [values[f] for f in one.futures],
                 one.state.argv) for one in calls]
        return Body("application/octet-stream", input_head(calls, limits), pickle.dumps(data, protocol=5))

    def _has_room(self) -> bool:
        return len(self.blobs) + len(self.results) < FILES_MAX

    def _plain(self, pickled: Pickled) -> tuple[list[bytes], list[Span | bytes]]:
        return [part.data for part in pickled.parts], [self._span_or_bytes(array) for array in pickled.buffers]

    def _value(self, future: Future[Any]) -> tuple[Sequence[Span | bytes], Sequence[Span | bytes]]:
        value = self._value_of(future, self._has_room())
        if isinstance(value, Pickled):
            return [*map(self._span_or_bytes, value.parts)], [*map(self._span_or_bytes, value.buffers)]
        self.results.add(value[0][0])
        return value[:1], value[1:]

    def _span_or_bytes(self, piece: Piece) -> Span | bytes:
        if len(piece.data) < LARGE_BYTES:
            return piece.data
        blob = self._blob_of(piece)
        if blob not in self.blobs and not self._has_room():
            return piece.data
        self.blobs.add(blob)
        return blob, 0, len(piece.data)
