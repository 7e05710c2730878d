# SPDX-License-Identifier: Apache-2.0
"""Downloads a result to a file or into memory. After a lost connection it resumes, unless the result has changed."""
from __future__ import annotations

import http.client
from typing import BinaryIO, Protocol

from .._memory import allocate
from .connections import FAULTS, Lost, read

BLOCK_BYTES = 65536  # a lost connection loses at most one block


class Receiver(Protocol):
    """Reads the body of a successful response."""

    received: int  # bytes so far; progress restarts the patience

    def headers(self) -> dict[str, str]:
        """Returns further headers for the request."""

    def take(self, response: http.client.HTTPResponse) -> None:
        """Raises Lost to have the request repeated."""


class Resumable:
    _etag: str | None = None
    received = 0

    def headers(self) -> dict[str, str]:
        """Request headers that ask for the remaining bytes, or for all if the result has changed."""
        if not self.received or not self._etag:
            return {}
        return {"Range": f"bytes={self.received}-", "If-Range": self._etag}

    def _begin(self, response: http.client.HTTPResponse) -> None:
        if response.status != 206:
            self.received = 0
        self._etag = response.getheader("ETag")


class Download(Resumable):
    def __init__(self, file: BinaryIO) -> None:
        """file must be seekable. It is overwritten from its current position."""
        self._file = file
        self._start = file.tell()

    def take(self, response: http.client.HTTPResponse) -> None:
        self._begin(response)
        self._file.seek(self._start + self.received)
        self._file.truncate()
        while block := read(response, BLOCK_BYTES):
            self._file.write(block)
            self.received += len(block)


class MemoryDownload(Resumable):
    """Reads into `data`, which is writable, without a further copy."""

    data = memoryview(b"")

    def take(self, response: http.client.HTTPResponse) -> None:
        self._begin(response)
        if response.length is None:  # a proxy has made it chunked
            self.data = memoryview(bytearray(self.data[:self.received]) + read(response))
            return
        if not self.received:
            self.data = allocate(response.length)
        while self.received < len(self.data):
            try:
                count = response.readinto(self.data[self.received:])
            except FAULTS as error:
                raise Lost(error) from error
            if not count:
                raise Lost("the answer broke off")
            self.received += count
