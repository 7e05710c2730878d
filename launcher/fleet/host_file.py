# SPDX-License-Identifier: Apache-2.0
"""DIR/host: names the host on which the fleet of a data folder runs, from `up` until it has stopped.

Login nodes share their homes, and on some network file systems a lock holds only on the host that took it. A second
RabbitMQ and Redis on the same files would corrupt them.
"""

import contextlib
import json
import os
import socket
from pathlib import Path

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


def write(path: str) -> None:
    remove(path)  # it may be a link
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="utf-8") as file:
        json.dump({**_this_host(), "inode": os.fstat(file.fileno()).st_ino}, file)


def remove(path: str) -> None:
    with contextlib.suppress(OSError):
        os.unlink(path)


def other_host(path: str, has_lock: bool) -> str | None:
    """The name of another host on which the fleet may run, or None. has_lock: we got the folder's lock."""
    try:
        with open(path, encoding="utf-8") as file:
            there, inode = json.load(file), os.fstat(file.fileno()).st_ino
    except (FileNotFoundError, ValueError):
        return None
    here = _this_host()
    if there["name"] == here["name"]:
        return None
    is_same_kernel = there["boot"] == here["boot"]  # its locks are reliable
    is_renamed = is_same_kernel and there["namespace"] == here["namespace"]
    is_copy = there["inode"] != inode
    return None if is_renamed or (has_lock and (is_same_kernel or is_copy)) else str(there["name"])


def _this_host() -> dict[str, str]:
    return {"name": socket.gethostname(), "boot": BOOT_ID.read_text(encoding="ascii").strip(),
            "namespace": os.readlink("/proc/self/ns/uts")}
