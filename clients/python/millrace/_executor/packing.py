# SPDX-License-Identifier: Apache-2.0
"""Builds the input of a job from the snapshots of its calls. calling.py reads it on the worker."""
from __future__ import annotations

import pickle
import sys
from collections.abc import Callable, Sequence
from typing import Any

from .._http.body import Body
from .._pickles.records import LARGE_BYTES, Limits, Pickled, Piece, Snapshot, Span
from ..futures import Future

FILES_MAX = 12  # input files of a job besides its body. With it, the program and the packages, 16 are allowed

Packed = tuple[Sequence[Span | bytes], Sequence[Span | bytes]]  # the parts of a pickle, and its buffers


def input_head(calls: Sequence[Snapshot], limits: Limits, **fields: Any) -> bytes:
    """Returns the first pickle of a job's input. fields: more members of it."""
    import cloudpickle
    states = {id(one.state): one.state for one in calls}.values()
    return pickle.dumps({
        "python": [*sys.version_info[:2]], "cloudpickle": cloudpickle.__version__, "limits": tuple(limits),
        "regional": calls[0].state.regional,
        "modules": sorted({name for state in states for name in state.modules}),
        "variables": sorted({place for state in states for place in state.variables}), **fields})


def input_body(head: bytes, calls: Sequence[Any]) -> Body:
    return Body("application/octet-stream", head, pickle.dumps(calls, protocol=5))


class Packer:
    """Builds the input of one job.

    blob_of    uploads a large piece, and returns its blob; or None to leave the piece in the input
    value_of   returns a future's value; as spans of a job's result only if the second argument is True
    data       the job's parameter `data`; each value takes the place of an input file
    """

    def __init__(self, blob_of: Callable[[Piece], str | None],
                 value_of: Callable[[Future[Any], bool], Pickled | list[Span]],
                 data: Sequence[str] | None = None) -> None:
        self.files_max = FILES_MAX - len(data or ())
        self._blob_of, self._value_of = blob_of, value_of
        self.blobs: set[str] = set()  # the job's further input files, which are named by these ids
        self.results: set[str] = set()
        self._values: dict[Future[Any], Packed] = {}

    def pack(self, calls: Sequence[Snapshot], limits: Limits, **fields: Any) -> Body:
        return input_body(input_head(calls, limits, **fields), self.calls(calls))

    def calls(self, calls: Sequence[Snapshot]) -> list[tuple[Packed, Packed, list[Packed], tuple[str, ...] | None]]:
        distinct = {id(pickled): pickled for one in calls for pickled in (one.definitions.pickled, one.call)}
        packed = {key: self.plain(pickled) for key, pickled in distinct.items()}
        return [(packed[id(one.definitions.pickled)], packed[id(one.call)], [*map(self.value, one.futures)],
                 one.state.argv) for one in calls]

    def plain(self, pickled: Pickled) -> Packed:
        return [bytes(part.data) for part in pickled.parts], [self._span_or_bytes(array) for array in pickled.buffers]

    def value(self, future: Future[Any]) -> Packed:
        if future not in self._values:
            self._values[future] = self._value(future)
        return self._values[future]

    def _has_room(self) -> bool:
        return len(self.blobs) + len(self.results) < self.files_max

    def _value(self, future: Future[Any]) -> Packed:
        value = self._value_of(future, self._has_room())
        if isinstance(value, Pickled):
            return [*map(self._span_or_bytes, value.parts)], [*map(self._span_or_bytes, value.buffers)]
        self.results.add(value[0][0])
        return value[:1], value[1:]

    def _span_or_bytes(self, piece: Piece) -> Span | bytes:
        blob = self._blob_of(piece) if len(piece.data) >= LARGE_BYTES else None
        if not blob or blob not in self.blobs and not self._has_room():
            return bytes(piece.data)
        self.blobs.add(blob)
        return blob, 0, len(piece.data)
