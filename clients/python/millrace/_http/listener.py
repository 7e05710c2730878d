# SPDX-License-Identifier: Apache-2.0
"""Asks Linux which user has the other end of a connection, as common/net/peer.c does.

Any user can listen on a free port of loopback. The launcher loads this file too, so it imports nothing of the package.
"""
from __future__ import annotations

import errno
import os
import socket
import struct
from typing import Any

FIRST_USER = 1000  # lower uids are root and the accounts of services
IMAGE_USER = 10001  # of Millrace's images; a container on the host's network listens as that uid
NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST = 4, 20, 1
LOOPBACK_INDEX, NO_COOKIE, TCP_LISTEN = 1, b"\xff" * 8, 10
QUESTION = struct.Struct("=IHH8x BB6x 2s2s16s16sI8s")  # nlmsghdr, and inet_diag_req_v2 with its inet_diag_sockid
ANSWER = struct.Struct("=4xH10x xB62xII")  # the type of nlmsghdr; the state, uid and inode of inet_diag_msg


def other_user(connection: socket.socket) -> int | None:
    """Returns the uid if the other end is another ordinary user's. Raises OSError if that end has been closed.

    None also if it is on another host, or if this system does not tell.
    """
    if not hasattr(socket, "AF_NETLINK"):
        return None
    family, ours, theirs = connection.family, connection.getsockname(), connection.getpeername()
    if theirs[0] != ours[0] and not theirs[0].startswith(("127.", "::ffff:127.")):
        return None
    # A connection has no owner until it is accepted. Between two questions it may be, and the listener may close.
    for remote in ours, None, ours:
        found = _find(family, theirs, remote)
        if found and found[1]:
            return found[0] if _is_other_user(found[0]) else None
    if found:  # its owner may have sent an answer before closing it
        raise ConnectionResetError(errno.ECONNRESET, os.strerror(errno.ECONNRESET))
    return None


def _is_other_user(uid: int) -> bool:
    """Only root can start a process as IMAGE_USER, unless an account has that uid. Users' own ranges begin higher."""
    if uid != IMAGE_USER:
        return uid >= FIRST_USER and uid != os.geteuid()
    import pwd  # Windows lacks it

    try:
        return pwd.getpwuid(uid).pw_uid != os.geteuid()
    except KeyError:
        return False


def _find(family: int, local: Any, remote: Any) -> tuple[int, int] | None:
    """The uid and inode of the socket at `local` that is connected to `remote`, or that listens if that is None."""
    ends = [(port.to_bytes(2), socket.inet_pton(family, host.partition("%")[0]) if host else b"")
            for host, port, *_ in (local, remote or ("", 0))]
    (port, host), (remote_port, remote_host) = ends
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
            kernel.send(QUESTION.pack(QUESTION.size, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, family, socket.IPPROTO_TCP,
                                      port, remote_port, host, remote_host, LOOPBACK_INDEX, NO_COOKIE))
            answer = kernel.recv(ANSWER.size)
    except OSError as error:
        if error.errno in (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM):  # a later attempt can tell
            raise
        return None
    kind, state, uid, inode = ANSWER.unpack(answer.ljust(ANSWER.size, b"\0"))
    return (uid, inode) if kind == SOCK_DIAG_BY_FAMILY and (state == TCP_LISTEN) == (remote is None) else None
