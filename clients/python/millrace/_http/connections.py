# SPDX-License-Identifier: Apache-2.0
"""A pool of keep-alive connections to one gateway, shared by all threads."""
from __future__ import annotations

import http.client
import os
import re
import socket
import ssl
import weakref
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import NamedTuple, cast
from urllib.parse import urlsplit

from .body import Body
from .listener import other_user
from .settings import PORTS, Proxy
from .silence import OnSilence, WatchedSocket, has_input, ignore, is_socket_timeout

SLOW_CONNECT_SECONDS = 2.5
IDLE_MAX = 32
SMALL_BYTES = 16384  # such a body goes in one write with its head, so that the gateway wakes once
FAULTS = (OSError, http.client.HTTPException)
PROBES = {"TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 3, "TCP_KEEPCNT": 9}  # detect a dead host during a long poll


class Request(NamedTuple):
    method: str
    path: str  # with its query
    headers: Mapping[str, str]
    body: Body | None = None
    is_repeatable: bool = True  # safe to send twice


class Lost(Exception):
    """The connection failed before the answer was complete."""

    def __init__(self, error: Exception | str) -> None:
        super().__init__(getattr(error, "strerror", None) or str(error) or type(error).__name__)


class NotSent(Lost):
    """The connection could not be opened, so the gateway has not seen the request."""


class ProxyRefused(Lost):
    """The proxy refused the request; a retry would not help."""

    def __init__(self, status: int) -> None:
        super().__init__("the proxy answered 407: MILLRACE_PROXY needs a valid USER:PASSWORD@" if status == 407
                         else f"the proxy of MILLRACE_PROXY refuses to connect there ({status})")


class OtherUser(Lost):
    """Nothing was sent, because another user of this machine has the port; a retry would not help."""

    def __init__(self, uid: int) -> None:
        super().__init__(f"another user of this machine (uid {uid}) listens there, and gets neither your fleet's key "
                         "nor your functions. Start your own fleet with `millrace up --port PORT`; to use theirs, ask "
                         "them for `millrace invite`")


class Connections:
    def __init__(self, url: str, connect_seconds: float, trust: ssl.SSLContext | None, proxy: Proxy | None) -> None:
        self.url = url
        self.proxy = proxy
        self.refuses_other_users = False  # of this machine, over plain HTTP; set it before the first request
        self._parts = urlsplit(url)
        self._connect_seconds = connect_seconds
        self._trust = trust  # for https
        self.start_anew()
        _pools.add(self)

    def start_anew(self) -> None:
        """After a fork, the connections belong to the parent. The deque needs no lock; one that was made before gevent
        has patched the process would block all its greenlets."""
        self._idle: deque[http.client.HTTPConnection] = deque()
        self._pid = os.getpid()

    @contextmanager
    def answer_to(self, request: Request, on_silence: OnSilence,
                  on_slow_connect: OnSilence) -> Iterator[http.client.HTTPResponse]:
        """Yields the response; use read() for its body. A refusal may arrive before the whole request is sent."""
        # The gateway may be closing an idle connection, and then it is unknown whether the request arrived.
        connection = (self._acquire() if request.is_repeatable else None) or self._connect(on_slow_connect)
        _watched(connection).on_silence = on_silence
        try:
            is_whole = _send(connection, self._addressed(request))
            response = _response(connection)
            if self.proxy and response.status == 407:
                raise ProxyRefused(response.status)
            yield response
            if is_whole and response.isclosed() and connection.sock:
                self._release(connection)
                return
        except BaseException:
            connection.close()
            raise
        connection.close()

    def close(self) -> None:
        self._close_idle(0)

    def _close_idle(self, kept: int) -> None:
        with suppress(IndexError):  # another thread has taken the last
            while len(self._idle) > kept:
                self._idle.popleft().close()

    def _addressed(self, request: Request) -> Request:
        """A proxy needs the absolute URL of an http request. An https request is tunnelled unchanged."""
        if not self.proxy or self._parts.scheme == "https":
            return request._replace(path=self._parts.path + request.path)
        host = self._parts.netloc.rpartition("@")[2]
        return request._replace(path=f"http://{host}{self._parts.path}{request.path}",
                                headers={**request.headers, **self.proxy.headers})

    def _acquire(self) -> http.client.HTTPConnection | None:
        if self._pid != os.getpid():  # a server in C may fork without running Python's hooks
            self.start_anew()
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            if not has_input(connection.sock):  # a readable idle socket was closed by the gateway
                return connection
            connection.close()

    def _release(self, connection: http.client.HTTPConnection) -> None:
        _watched(connection).on_silence = ignore  # a reference cycle would keep a dropped client's sockets open
        self._idle.append(connection)
        self._close_idle(IDLE_MAX)

    def _new(self, seconds: float) -> http.client.HTTPConnection:
        gateway = self._parts.hostname or "", self._parts.port or PORTS[self._parts.scheme]
        host, port = (self.proxy.host, self.proxy.port) if self.proxy else gateway
        if self._parts.scheme != "https":
            return http.client.HTTPConnection(host, port, timeout=seconds)
        connection = http.client.HTTPSConnection(host, port, timeout=seconds, context=self._trust)
        if self.proxy:
            connection.set_tunnel(*gateway, headers=dict(self.proxy.headers))
        return connection

    def _open(self, seconds: float) -> http.client.HTTPConnection:
        connection = self._new(seconds)
        try:
            connection.connect()
            is_checked = self.refuses_other_users and self._parts.scheme == "http"
            if is_checked and (uid := other_user(connection.sock)) is not None:
                raise OtherUser(uid)
        except BaseException:
            connection.close()
            raise
        return connection

    def _open_in_two_steps(self, on_slow: OnSilence) -> http.client.HTTPConnection:
        """connect() cannot be resumed after a timeout, so the second step starts anew."""
        try:
            return self._open(SLOW_CONNECT_SECONDS)
        except TimeoutError as error:
            if not is_socket_timeout(error):
                raise
        on_slow(SLOW_CONNECT_SECONDS)
        return self._open(self._connect_seconds - SLOW_CONNECT_SECONDS)

    def _connect(self, on_slow: OnSilence) -> http.client.HTTPConnection:
        try:
            connection = self._open_in_two_steps(on_slow)
        except FAULTS as error:
            refusal = re.match(r"Tunnel connection failed: (4\d\d)", str(error))  # the status is only in the message
            raise (ProxyRefused(int(refusal[1])) if refusal else NotSent(error)) from error
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in PROBES.items():
            if hasattr(socket, name):
                connection.sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        connection.sock = WatchedSocket(connection.sock)
        return connection


def _follow_fork() -> None:
    for pool in _pools:
        pool.start_anew()


_pools: weakref.WeakSet[Connections] = weakref.WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_follow_fork)


def read(response: http.client.HTTPResponse, limit: int | None = None) -> bytes:
    """Reads up to limit bytes of the response, or all of it. Returns b"" at its end."""
    try:
        data = response.read(limit)
    except FAULTS as error:
        raise Lost(error) from error
    if not data and response.length:
        raise Lost("the answer broke off")
    return data


def _watched(connection: http.client.HTTPConnection) -> WatchedSocket:
    return cast(WatchedSocket, connection.sock)


def _response(connection: http.client.HTTPConnection) -> http.client.HTTPResponse:
    try:
        return connection.getresponse()
    except FAULTS as error:
        raise Lost(error) from error


def _send(connection: http.client.HTTPConnection, request: Request) -> bool:
    """Returns False if the gateway responds or closes the connection before the whole body is sent."""
    body = request.body
    connection.putrequest(request.method, request.path, skip_accept_encoding=True)
    for name, value in request.headers.items():
        connection.putheader(name, value)
    if body:
        connection.putheader("Content-Type", body.content_type)
    if body or request.method in ("POST", "PUT"):
        connection.putheader("Content-Length", str(body.length if body else 0))
    if body and body.length <= SMALL_BYTES:
        _watched(connection).tail, body = b"".join(map(bytes, body.blocks())), None
    try:
        connection.endheaders()
    except OSError as error:
        raise Lost(error) from error
    is_secure = isinstance(_watched(connection).sock, ssl.SSLSocket)  # not every TLS record is a response
    for number, block in enumerate(body.blocks() if body else ()):
        if number and not is_secure and has_input(connection.sock):
            return False
        try:
            connection.sock.sendall(block)
        except TimeoutError as error:
            raise Lost(error) from error
        except OSError:
            return False  # the response may give the reason
    return True
