# SPDX-License-Identifier: Apache-2.0
"""Keeps the gateway's copy of the user's key file up to date.

The scaler, the workers, the owner and invited colleagues need keys, and the user's file is not ours to change. So the
gateway reads a copy with more lines. They come last, so the line numbers in its messages are those of the user's file.
"""

import contextlib
import hashlib
import os
import re
import runpy
import secrets
import time
from collections.abc import Callable
from pathlib import Path

from fleet import layout
from fleet.access.invitations import Guest, GuestKeys
from fleet.access.program_access import OWNER_RIGHTS, SENDER, write_private
from fleet.folder import Refused

REPLACING_SECONDS = 1  # an editor may move the old file away before it writes the new one


class KeyMirror:
    """The copy at `path` of the key file `source`, with lines for `scaler_key` and the other keys, if any."""

    def __init__(self, source: str, path: str, worker_key: str | None = None, owner_key: str | None = None, *,
                 guests: GuestKeys | None = None) -> None:
        self.path = path
        self.scaler_key = secrets.token_hex(32)
        self.worker_key = worker_key
        self._owner_key = owner_key
        self._guests = guests
        self._source = source.strip()  # as the daemons read their settings
        self._copied: tuple[bytes, dict[str, Guest]] | None = None
        self._notices: list[str] = []  # for the next `refresh`
        self._read_at = time.monotonic()
        self._is_lost = self._has_failed = False  # reading the user's file; writing the copy
        self._is_stream = not os.path.isfile(self._source)  # a pipe can be read only once
        if os.path.realpath(self._source) == os.path.realpath(path):
            raise Refused(f"MILLRACE_API_KEY_FILE: {layout.COMMAND} up writes {path} itself; "
                          "keep your keys in another file")
        try:
            self._saved = Path(self._source).read_bytes()
        except OSError as error:
            raise Refused(f"MILLRACE_API_KEY_FILE: {error}") from None
        if _is_pinned(self._source):
            raise Refused(f"MILLRACE_API_KEY_FILE: {self._source} is mounted by itself or is a systemd credential, so "
                          "a key that you remove would stay valid; mount its folder, or name the original")
        self._copy()

    def refresh(self, notify: Callable[[str], None]) -> None:
        """Copies what has changed. Invitations take effect even while the user's file cannot be read."""
        self._read_source()
        try:
            self._copy()
            self._has_failed = False
        except OSError as error:
            if not self._has_failed:
                self._notices.append(f"{self.path} cannot be updated: {error}; no key is valid until it can")
            with contextlib.suppress(OSError):  # it may have a key that was revoked
                os.unlink(self.path)
            self._has_failed, self._copied = True, None
        while self._notices:
            notify(self._notices.pop(0))

    def _read_source(self) -> None:
        try:
            if os.path.isfile(self._source) or not os.path.exists(self._source):
                self._saved = Path(self._source).read_bytes()
            elif not self._is_stream:
                raise OSError(f"{self._source} is not a file")
            self._read_at, self._is_lost = time.monotonic(), False
        except OSError as error:
            if not self._is_lost and time.monotonic() - self._read_at >= REPLACING_SECONDS:
                self._notices.append(f"MILLRACE_API_KEY_FILE: {error}; its keys are refused until it is back")
                self._saved, self._is_lost = b"", True

    def _copy(self) -> None:
        guests = self._guests.read() if self._guests else {}
        if (self._saved, guests) == self._copied:
            return
        own = [("local-scaler", self.scaler_key, ":read"), ("local-worker", self.worker_key, ":worker"),
               (SENDER, self._owner_key, OWNER_RIGHTS)]
        lines = [f"{name}:{hashlib.sha256(key.encode()).hexdigest()}{role}\n" for name, key, role in own if key]
        theirs = decode(self._saved).replace("\0", "\ufffd")  # for a NUL, the gateway would refuse our lines too
        text = f"{theirs}\n{''.join(lines)}"
        warnings: list[str] = []
        write_private(self.path, text + (self._guests.lines(guests, text, warnings.append) if self._guests else ""))
        self._copied = self._saved, guests
        self._notices += warnings


def _is_pinned(path: str) -> bool:
    """Whether a new file in its place would not arrive at this path; as in common/sys/file_watch.c."""
    real, credentials = Path(path).resolve(), os.environ.get("CREDENTIALS_DIRECTORY")
    escaped = re.sub(rb"[ \t\n\\]", lambda found: b"\\%03o" % found[0][0], bytes(real))
    mounted = (line.split(b" ")[4] for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n") if line)
    is_credential = bool(credentials and real.is_relative_to(Path(credentials).resolve()))
    return real.is_file() and (is_credential or escaped in mounted)


def decode(saved: bytes) -> str:
    """As the gateway reads a text file."""
    encoding = runpy.run_path(os.path.join(layout.PYTHON_CLIENT, "millrace", "packer", "encoding.py"))
    return bytes(encoding["as_utf8"](saved)).decode(errors="replace")
