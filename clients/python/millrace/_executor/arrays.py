# SPDX-License-Identifier: Apache-2.0
"""Uploads each large array argument once, however many calls use it."""
from __future__ import annotations

from collections import OrderedDict, deque
from contextlib import suppress
from threading import RLock

from .._pickles.records import Piece
from ..client import Client
from ..errors import MillraceError

KEPT_BYTES = 4 * 1024 ** 3  # limit for the uploads that are kept for reuse


class Arrays:
    """The uploaded arrays of one client. Thread-safe."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._blobs: OrderedDict[str, tuple[str, int]] = OrderedDict()  # key -> (id, size), in LRU order
        self._used: dict[object, set[str]] = {}  # the keys that each unfinished job uses
        self._discarded: deque[str] = deque()  # blobs that served one job
        self._lock = RLock()

    def blob_of(self, array: Piece, user: object) -> str:
        """Returns the id of the array's blob, uploading it if necessary. It is kept until release(user)."""
        data, key = array.data, array.key()
        with self._lock:  # held during the upload: another thread may want the same array
            self._used.setdefault(user, set()).add(key)
            if key not in self._blobs:
                self._blobs[key] = self._client.upload(data), len(data)
            self._blobs.move_to_end(key)
            return self._blobs[key][0]

    def release(self, user: object) -> None:
        """Takes no lock: an upload that holds it may be waiting for this call."""
        self._used.pop(user, None)

    def discard(self, blob: str) -> None:
        self._discarded.append(blob)

    def delete_discarded(self) -> None:
        with suppress(IndexError):
            while True:
                self._delete(self._discarded.popleft())

    def trim(self, limit: int = KEPT_BYTES) -> None:
        """Deletes the least recently used blobs above the limit, except those that a job uses. Does nothing during
        another thread's upload."""
        if not self._blobs or not self._lock.acquire(blocking=False):
            return
        try:
            excess = sum(size for _, size in self._blobs.values()) - limit
            used = set().union(*list(self._used.values()))
            for key in [key for key in self._blobs if key not in used] if excess > 0 else ():
                if excess > 0:
                    blob, size = self._blobs.pop(key)
                    excess -= size
                    self._delete(blob)
        finally:
            self._lock.release()

    def _delete(self, blob: str) -> None:
        with suppress(MillraceError):  # the fleet deletes it itself after a day
            self._client.delete_blob(blob)

    def forget(self) -> None:
        """Call when the fleet has lost a blob: all arrays will be uploaded again."""
        with self._lock:
            self._blobs.clear()
