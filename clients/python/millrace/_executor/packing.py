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
