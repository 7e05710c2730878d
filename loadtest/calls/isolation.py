# SPDX-License-Identifier: Apache-2.0
"""Moves this process into a network namespace with loopback alone, so that nothing it starts can reach another host or
be reached from one. Ray listens on all addresses, and by default reports its usage."""

import ctypes
import fcntl
import os
import socket
import struct
from pathlib import Path

from rig import Failed

CLONE_NEWUTS, CLONE_NEWUSER, CLONE_NEWNET = 0x04000000, 0x10000000, 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1


def leave_network() -> None:
    """Call before any thread is started. Users other than root need a user namespace for it, and keep their ids."""
    user, group = os.geteuid(), os.getegid()
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET | (CLONE_NEWUSER if user else 0)):
        raise Failed(f"cannot make a network namespace ({os.strerror(ctypes.get_errno())}): run this as root, or allow "
                     "user namespaces")
    if user:
        for name, text in ("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1"):
            Path("/proc/self", name).write_text(text, encoding="ascii")
    with socket.socket() as handle:
        fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def name_host(name: str) -> None:
    """After leave_network: sets the host name for this thread and what it starts from now on."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWUTS):
        raise Failed(f"cannot make a UTS namespace ({os.strerror(ctypes.get_errno())}): run this as root")
    socket.sethostname(name)
