# SPDX-License-Identifier: Apache-2.0
"""Writes files so that they outlast a power cut, and measures and reserves room on their disk."""

import contextlib
import errno
import os
import secrets
import shutil
import tempfile
from pathlib import Path
from typing import IO

ROOM_BYTES = 64 << 20  # with less, RabbitMQ takes no messages
TRIAL_BYTES = 1 << 20
RESERVE_BYTES = 16 << 20


def replace(path: str, content: bytes, is_private: bool = False) -> None:
    """A reader, and the next boot, find the old or the new content. is_private: only this user can read it."""
    draft = f"{path}.{secrets.token_hex(8)}.new"  # others who can write to the folder must not guess it
    descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600 if is_private else 0o644)
    try:
        with open(descriptor, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(descriptor)
        os.replace(draft, path)
    except BaseException:
        Path(draft).unlink(missing_ok=True)
        raise
    sync(os.path.dirname(path))


def sync(path: str) -> None:
    """Of one file or folder."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno != errno.EINVAL:  # some file systems cannot sync a folder
            raise
    finally:
        os.close(descriptor)


def sync_tree(folder: str) -> None:
    """File by file, since a sync of the whole file system would wait for the writes of all its users."""
    for parent, _, names in os.walk(folder):
        for path in (*(Path(parent, name) for name in names), Path(parent)):
            if not path.is_symlink():
                with contextlib.suppress(FileNotFoundError):  # a running server has deleted it
                    sync(str(path))


def is_blank(path: str | Path) -> bool:
    """Whether a file is missing, or as a power cut leaves a new one: empty, or all zeros.

    Newlines do not count: release 0.4.0 adds one to an empty password.
    """
    try:
        with open(path, "rb") as file:
            return not any(block.strip(b"\0\n") for block in iter(lambda: file.read(1 << 16), b""))
    except FileNotFoundError:
        return True


def has_room(folder: str) -> bool:
    return shutil.disk_usage(folder).free >= ROOM_BYTES


def takes_writes(folder: str) -> bool:
    """Also finds a quota that is used up. Blocks for as long as the disk does."""
    try:
        with tempfile.TemporaryFile(dir=folder) as file:
            file.write(os.urandom(TRIAL_BYTES))
            file.flush()
            os.fsync(file.fileno())
    except OSError:
        return False
    return True


class Reserve:
    """Room for a Redis that has exited on a full disk. Blobs may have filled it, and none is deleted without Redis."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._file: IO[bytes] | None = None  # without a name, so that no backup copies it

    def take(self) -> None:
        """Does nothing unless the disk can spare it."""
        with contextlib.suppress(OSError), contextlib.ExitStack() as undo:
            if not self._file and shutil.disk_usage(self._folder).free >= ROOM_BYTES + 2 * RESERVE_BYTES:
                file = undo.enter_context(tempfile.TemporaryFile(dir=self._folder))
                os.posix_fallocate(file.fileno(), 0, RESERVE_BYTES)
                self._file = file
                undo.pop_all()

    def free_if_needed(self) -> None:
        if self._file and not (has_room(self._folder) and takes_writes(self._folder)):
            self._file.close()
            self._file = None
