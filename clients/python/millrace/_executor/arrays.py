# SPDX-License-Identifier: Apache-2.0
"""Uploads each large array argument once, however many calls use it."""
from __future__ import annotations

import functools
from collections import OrderedDict, deque
from contextlib import suppress
from threading import RLock

from .._pickles.records import Piece
from ..client import Client
from ..errors import MillraceError
from .ahead import Transfer

KEPT_BYTES = 4 * 1024 ** 3  # limit for the uploads that are kept for reuse


class Arrays:
    """The uploaded arrays of one client. Thread-safe."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._blobs: OrderedDict[str, tuple[str, int]] = OrderedDict()  # key -> (id, size), in LRU order
        self._uploads: dict[str, Transfer[None]] = {}  # running ones, by key
        self._used: dict[object, set[str]] = {}  # the keys that each unfinished job uses
        self._discarded: deque[str] = deque()  # blobs that served one job
        self._lock = RLock()

    def blob_of(self, array: Piece, user: object) -> str:
        """Returns the id of the array's blob, uploading it if necessary. It is kept until release(user)."""
        key = array.key()
        while True:
            with self._lock:
                self._used.setdefault(user, set()).add(key)
                if key in self._blobs:
                    self._blobs.move_to_end(key)
                    return self._blobs[key][0]
                upload = self._uploads.setdefault(key, own := Transfer(functools.partial(self._upload, array)))
            if upload is own:
                upload.run()
            upload.result()

    def _upload(self, array: Piece) -> None:
        try:
            blob = self._client.upload(array.data)
            with self._lock:
                self._blobs[array.key()] = blob, len(array.data)
        finally:
            with self._lock:
                del self._uploads[array.key()]

    def has(self, array: Piece) -> bool:
        """Whether it has been uploaded."""
        return array.key() in self._blobs

    def release(self, user: object) -> None:
        """Takes no lock: trim() holds it during requests."""
        self._used.pop(user, None)

    def discard(self, blob: str) -> None:
        self._discarded.append(blob)

    def delete_discarded(self) -> None:
        with suppress(IndexError):
            while True:
                self._delete(self._discarded.popleft())

    def trim(self, limit: int = KEPT_BYTES) -> None:
        """Deletes the least recently used blobs above the limit, except those that a job uses. Does nothing while
        another thread has the lock."""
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
            self._client.call("DELETE", f"/blobs/{blob}", is_repeatable=True)  # else it needs a new connection

    def forget(self) -> None:
        """Call when the fleet has lost a blob: all arrays will be uploaded again."""
        with self._lock:
            self._blobs.clear()
