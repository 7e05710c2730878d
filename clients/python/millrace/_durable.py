# SPDX-License-Identifier: Apache-2.0
"""Makes written files outlast a power cut."""
from __future__ import annotations

import errno
import os
import sys
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path

SINGLE_MAX = 12  # syncfs also waits for the writes of all other programs, so it is used only for more paths
NO_SYNC = errno.EINVAL, errno.ENOSYS, errno.ENOTSUP  # of file systems that have none


def sync(paths: Collection[Path]) -> None:
    """Syncs files and folders. A new name, also of a link, needs its folder among them. Raises OSError."""
    devices = {}
    for path in paths:
        with suppress(FileNotFoundError):  # the program has moved it
            if not path.is_symlink() and os.access(path, os.R_OK):
                devices[path] = path.stat().st_dev
    if len(devices) > SINGLE_MAX and sys.platform == "linux":
        for device in set(devices.values()):
            _call(_syncfs, min(path for path in devices if devices[path] == device))
    else:
        for path in devices:
            _call(os.fsync, path)


def _call(function: Callable[[int], None], path: Path) -> None:
    try:
        descriptor = os.open(path, os.O_RDWR if os.name == "nt" else os.O_RDONLY)
    except (FileNotFoundError, PermissionError):  # Windows opens no folder
        return
    try:
        function(descriptor)
    except OSError as error:
        if error.errno not in NO_SYNC:
            raise OSError(error.errno, error.strerror, str(path)) from None
    finally:
        os.close(descriptor)


def _syncfs(descriptor: int) -> None:
    try:
        import ctypes  # a Python may be built without it
    except ImportError:
        os.sync()
        return
    if ctypes.CDLL(None, use_errno=True).syncfs(descriptor):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
