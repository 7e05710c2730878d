# SPDX-License-Identifier: Apache-2.0
"""Keeps the gateway's copy of the user's key file up to date.

The scaler needs a key for /stats, workers may need one for /blobs, and the user's file is not ours to change. So the
gateway reads a copy with more lines. They come last, so the line numbers in its messages are those of the user's file.
"""

import codecs
import contextlib
import hashlib
import os
import secrets
from collections.abc import Callable

from fleet import layout
from fleet.access.program_access import SENDER, write_private
from fleet.folder import Refused


class KeyMirror:
    """The copy at `path` of the key file `source`, with lines for `scaler_key` and the other keys, if any."""

    def __init__(self, source: str, path: str, worker_key: str | None = None, owner_key: str | None = None) -> None:
        self.path = path
        self.scaler_key = secrets.token_hex(32)
        self.worker_key = worker_key
        self._owner_key = owner_key
        self._source = source.strip()  # as the daemons read their settings
        self._copied: bytes | None = None
        if os.path.realpath(self._source) == os.path.realpath(path):
            raise Refused(f"MILLRACE_API_KEY_FILE: {layout.COMMAND} up writes {path} itself; "
                          "keep your keys in another file")
        try:
            self._copy()
        except OSError as error:
            raise Refused(f"MILLRACE_API_KEY_FILE: {error}") from None

    def refresh(self, notify: Callable[[str], None]) -> None:
        """Copies the file if it has changed. If that fails, removes the copy, so that the gateway logs it too."""
        if os.path.exists(self._source) and not os.path.isfile(self._source):
            return  # a pipe can be read only once
        try:
            self._copy()
        except OSError as error:
            if self._copied is not None:
                notify(f"MILLRACE_API_KEY_FILE: {error}; the previous keys stay valid")
            self._copied = None
            with contextlib.suppress(OSError):
                os.unlink(self.path)

    def _copy(self) -> None:
        with open(self._source, "rb") as file:
            saved = file.read()
        if saved != self._copied:
            own = [("local-scaler", self.scaler_key, ":read"), ("local-worker", self.worker_key, ":worker"),
                   (SENDER, self._owner_key, "")]  # without a role it keeps the Idempotency-Keys of an open fleet
            lines = [f"{name}:{hashlib.sha256(key.encode()).hexdigest()}{role}\n" for name, key, role in own if key]
            write_private(self.path, f"{decode(saved)}\n{''.join(lines)}")
            self._copied = saved


def decode(saved: bytes) -> str:
    """Detects the encoding by the rules of common/textfile.c."""
    encoding = "utf-8"
    if saved.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        encoding = "utf-16"
    elif len(saved) >= 2 and saved[:2].count(0) == 1:
        encoding = "utf-16-le" if saved[0] else "utf-16-be"
    return saved.decode(encoding, errors="replace")
