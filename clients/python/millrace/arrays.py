# SPDX-License-Identifier: Apache-2.0
"""Uploads each large array argument once, however many calls use it."""
from __future__ import annotations

from collections import OrderedDict
from contextlib import suppress
from threading import RLock, get_ident
from typing import TYPE_CHECKING

from .errors import MillraceError

if TYPE_CHECKING:
    from .client import Client
    from .packing import Piece

LARGE_BYTES = 256 * 1024  # a larger input would become a blob anyway
KEPT_BYTES = 4 * 1024 ** 3  # limit for the uploads that are kept for reuse


class Arrays:
    """The uploaded arrays of one client. Thread-safe."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._blobs: OrderedDict[str, tuple[str, int]] = OrderedDict()  # checksum -> (id, size), in LRU order
        self._used: dict[int, set[str]] = {}  # thread -> checksums that its current job uses
        self._lock = RLock()

    def blob_of(self, array: Piece) -> str:
        """Returns the id of the array's blob, uploading it if necessary."""
        data, digest = array.data, array.digest()
        with self._lock:  # held during the upload: another thread may want the same array
            self._used.setdefault(get_ident(), set()).add(digest)
            if digest not in self._blobs:
                self._blobs[digest] = self._client.upload(data), len(data)
            self._blobs.move_to_end(digest)
            return self._blobs[digest][0]

    def trim(self, limit: int = KEPT_BYTES) -> None:
        """Deletes the least recently used blobs above the limit. The fleet keeps those that a job still needs."""
        with self._lock:
            while sum(size for _, size in self._blobs.values()) > limit:
                blob, _ = self._blobs.popitem(last=False)[1]
                with suppress(MillraceError):
                    self._client.delete_blob(blob)

    def release(self) -> None:
        """Marks this thread's job as finished. Takes no lock: an upload that holds it may be waiting for this call."""
        self._used.pop(get_ident(), None)

    def make_room(self) -> None:
        """Deletes all blobs that no job uses."""
        with self._lock:
            for digest in set(self._blobs).difference(*list(self._used.values())):
                with suppress(MillraceError):
                    self._client.delete_blob(self._blobs.pop(digest)[0])

    def forget(self) -> None:
        """Call when the fleet has lost a blob: all arrays will be uploaded again."""
        with self._lock:
            self._blobs.clear()
