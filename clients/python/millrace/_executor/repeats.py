# SPDX-License-Identifier: Apache-2.0
"""Notices a large argument that is uploaded with job after job, and suggests Executor.put()."""
from __future__ import annotations

import logging
import weakref

from .._pickles.records import Piece
from .backlog import Batch

PIECE_BYTES = 32 * 1024  # a large pickle is stored in pieces of about 64 KiB
REPEATED_BYTES = 64 * 1024 ** 2


class Repeats:
    """Sees only pieces that unfinished calls share. Not thread-safe."""

    def __init__(self) -> None:
        self._first_call: weakref.WeakKeyDictionary[Piece, int] = weakref.WeakKeyDictionary()
        self._bytes = 0

    def add(self, batch: Batch) -> None:
        """Call when the input of the batch has been uploaded. A call that is sent again is no repeat."""
        if self._bytes >= REPEATED_BYTES:
            return
        calls = {piece: task.number for task in reversed(batch.tasks) for piece in task.snapshot.call.parts
                 if len(piece.data) >= PIECE_BYTES}
        self._bytes += sum(len(piece.data) for piece, number in calls.items()
                           if self._first_call.setdefault(piece, number) != number)
        if self._bytes >= REPEATED_BYTES:  # not a warning: with -W error, that would fail the calls
            logging.getLogger("millrace").warning(
                "millrace: the same large argument is uploaded again for each job, %d MB so far. To upload it once, "
                "pass the future of executor.put(value) in its place.", self._bytes // 10 ** 6)
