# SPDX-License-Identifier: Apache-2.0
"""Large arrays among the arguments of calls: each is uploaded once, however many calls use it."""
from __future__ import annotations

from collections import OrderedDict
from contextlib import suppress
from threading import RLock, get_ident
from typing import TYPE_CHECKING

from .errors import MillraceError

if TYPE_CHECKING:
    from .client import Client
    from .packing import Piece

LARGE_BYTES = 256 * 1024  # what does not fit into the message of a job becomes a file anyway
KEPT_BYTES = 4 * 1024 ** 3  # uploaded and perhaps used again


class Arrays:
    """Of one client; its threads share them."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._blobs: OrderedDict[str, tuple[str, int]] = OrderedDict()  # by checksum: id and size; the last used last
        self._used: dict[int, set[str]] = {}  # by thread: checksums of those in its present job
        self._lock = RLock()

    def blob_of(self, array: Piece) -> str:
        """The blob with these bytes."""
        data, digest = array.data, array.digest()
        with self._lock:  # also while it is uploaded: another thread may want the same one
            self._used.setdefault(get_ident(), set()).add(digest)
            if digest not in self._blobs:
                self._blobs[digest] = self._client.upload(data), len(data)
            self._blobs.move_to_end(digest)
            return self._blobs[digest][0]

    def trim(self, limit: int = KEPT_BYTES) -> None:
        """Deletes those that were not used for the longest time. One that a job needs stays in the fleet until then."""
        with self._lock:
            while sum(size for _, size in self._blobs.values()) > limit:
                blob, _ = self._blobs.popitem(last=False)[1]
                with suppress(MillraceError):
                    self._client.delete_blob(blob)

    def release(self) -> None:
        """The job of this thread is over. Takes no lock: an upload that has it may be waiting for this."""
        self._used.pop(get_ident(), None)

    def make_room(self) -> None:
        """Deletes all that no job uses."""
        with self._lock:
            for digest in set(self._blobs).difference(*list(self._used.values())):
                with suppress(MillraceError):
                    self._client.delete_blob(self._blobs.pop(digest)[0])

    def forget(self) -> None:
        """The fleet has lost some: all are uploaded again."""
        with self._lock:
            self._blobs.clear()
