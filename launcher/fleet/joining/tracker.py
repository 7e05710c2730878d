# SPDX-License-Identifier: Apache-2.0
"""Looks for the fleet while the worker is cut off, and tells the worker if the fleet has moved.

It tries the host in use, all hosts of the token, and those that the token's file has by now. The worker is not
restarted, so its jobs go on: it reads the new address from a file (common/net/moved.h).
"""

import contextlib
import os
import threading
import time
from collections.abc import Callable

from fleet.access import token_file
from fleet.access.token_file import Token
from fleet.folder import Refused
from fleet.joining import reach
from fleet.joining.private_folder import PrivateFolder
from fleet.servers import in_url

PAUSE_SECONDS = 3
MOVED_FILE = "moved"


class Tracker:
    """current: the token with only the host in use. known: with all other hosts. path: of the token's file."""

    def __init__(self, current: Token, known: Token, path: str, warn: Callable[[str], None]) -> None:
        self.is_cut_off = False
        self._current, self._first, self._known, self._newest = current, current, known, known
        self._path, self._warn = path, warn
        self._has_seen_foreign = False
        self._reader = threading.Thread()
        self._search: reach.Search | None = None
        self._search_at = time.monotonic() + PAUSE_SECONDS

    def note_connected(self) -> None:
        self.is_cut_off, self._has_seen_foreign, self._search = False, False, None

    def step(self, folder: PrivateFolder) -> None:
        """Does not block. Raises OldTokenError."""
        if time.monotonic() < self._search_at:
            return
        self._search = self._search or self._start_search()
        try:
            if not (gateway := self._search.poll()):
                return
            self._follow(self._current._replace(hosts=[gateway.host], port=gateway.port), folder)
        except reach.UnreachableError as cause:
            if not self.is_cut_off or cause.has_foreign and not self._has_seen_foreign:
                self._warn(f"{cause}\nThe worker keeps trying.")
            self.is_cut_off = True
            self._has_seen_foreign |= cause.has_foreign
        self._search, self._search_at = None, time.monotonic() + PAUSE_SECONDS

    def _start_search(self) -> reach.Search:
        if not self._reader.is_alive():  # in a thread, because the file may be on the lost machine's NFS
            self._reader = threading.Thread(target=self._read_again, daemon=True)
            self._reader.start()
        return reach.Search(self._current, self._first, self._newest, self._known, has_joined=True)

    def _read_again(self) -> None:
        with contextlib.suppress(OSError, Refused):
            if os.path.isfile(self._path):
                with open(self._path, "rb") as file:
                    token = token_file.decode(file.read(token_file.FILE_BYTES_MAX + 1), self._path)
                if token.password == self._known.password:
                    self._newest = self._known._replace(hosts=token.hosts, port=token.port)

    def _follow(self, found: Token, folder: PrivateFolder) -> None:
        if found == self._current:
            return
        lines = [f"{old} {new}\n" for old, new in zip(addresses(self._first), addresses(found), strict=True)]
        try:
            folder.write(MOVED_FILE, "".join(lines))
        except OSError as error:
            raise reach.UnreachableError(f"the fleet has moved, but {folder.path} cannot take its address: "
                                         f"{error.strerror}") from None
        self._warn(f"the fleet has moved from {addresses(self._current)[0]} to {addresses(found)[0]}")
        self._current, self.is_cut_off = found, True


def addresses(token: Token) -> tuple[str, ...]:
    """HOST:PORT of the gateway, RabbitMQ and Redis on the first host."""
    return tuple(f"{in_url(token.hosts[0])}:{port}" for port in token_file.ports_of(token.port).values())
