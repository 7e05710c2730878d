# SPDX-License-Identifier: Apache-2.0
"""Downloads a result to a file. After a lost connection it resumes, unless the result has changed."""
from __future__ import annotations

import http.client
from typing import BinaryIO

from .connections import read

BLOCK_BYTES = 65536  # a lost connection loses at most one block


class Download:
    def __init__(self, file: BinaryIO) -> None:
        """file must be seekable. It is overwritten from its current position."""
        self._file = file
        self._start = file.tell()
        self._etag: str | None = None
        self.received = 0

    def headers(self) -> dict[str, str]:
        """Request headers that ask for the remaining bytes, or for all if the result has changed."""
        if not self.received or not self._etag:
            return {}
        return {"Range": f"bytes={self.received}-", "If-Range": self._etag}

    def take(self, response: http.client.HTTPResponse) -> None:
        if response.status != 206:
            self.received = 0
        self._etag = response.getheader("ETag")
        self._file.seek(self._start + self.received)
        self._file.truncate()
        while block := read(response, BLOCK_BYTES):
            self._file.write(block)
            self.received += len(block)
