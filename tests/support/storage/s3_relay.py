# SPDX-License-Identifier: Apache-2.0
"""An HTTP/1.1 relay from a free loopback port to a server in another network namespace. It changes no byte.

    relay.requests               every Request so far, in the order of arrival
    with relay.hold(wanted) as held:
        held.wait()              the first Request for which wanted(request) was true; it has not reached the server
                                 the end of the block forwards all held requests, even if their clients have gone
    relay.lag_s                  delays each piece of up to 64 KiB, in both directions
    relay.cut()                  closes every connection
"""

import contextlib
import http.client
import socket
import threading
import time
import urllib.parse
from dataclasses import dataclass

from harness import eventually, free_port
from network import inside

PIECE_BYTES = 65536


@dataclass
class Request:
    method: str
    target: str  # as it was sent
    headers: http.client.HTTPMessage

    @property
    def path(self):
        """/BUCKET/KEY, decoded."""
        return urllib.parse.unquote(self.target.partition("?")[0])

    @property
    def query(self):
        return dict(urllib.parse.parse_qsl(self.target.partition("?")[2], keep_blank_values=True))

    @property
    def is_presigned(self):
        return "X-Amz-Signature" in self.query


class Hold:
    def __init__(self, wanted, at_most):
        self.requests = []
        self.released = threading.Event()
        self._wanted, self._at_most = wanted, at_most

    def takes(self, request):
        if len(self.requests) == self._at_most or not self._wanted(request):
            return False
        self.requests.append(request)
        return True

    def wait(self, seconds=30.0):
        return eventually(lambda: self.requests, deadline=seconds, what="a request to hold")[0]


class Relay:
    def __init__(self, machine, server_port):
        self.port = free_port()
        self.requests = []
        self.lag_s = 0
        self._machine, self._server_port = machine, server_port
        self._holds = []
        self._sockets = set()
        self._lock = threading.Lock()
        self._listener = socket.create_server(("127.0.0.1", self.port), backlog=1024)
        threading.Thread(target=self._accept, daemon=True).start()

    @contextlib.contextmanager
    def hold(self, wanted, at_most=None):
        """Holds the requests for which wanted(request) is true, or only the first `at_most` of them."""
        held = Hold(wanted, at_most)
        with self._lock:
            self._holds.append(held)
        try:
            yield held
        finally:
            with self._lock:
                self._holds.remove(held)
            held.released.set()

    def cut(self):
        for one in self._sockets.copy():
            _shut_down(one, socket.SHUT_RDWR)

    def close(self):
        _shut_down(self._listener, socket.SHUT_RDWR)
        self._listener.close()
        self.cut()

    def _accept(self):
        with contextlib.suppress(OSError):  # close() ends the loop
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client):
        with client, contextlib.suppress(OSError), self._connect() as server:
            for one in client, server:
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._sockets.add(one)
            answers = threading.Thread(target=self._forward_answers, args=(server, client), daemon=True)
            answers.start()
            with contextlib.suppress(OSError, http.client.HTTPException), client.makefile("rb") as stream:
                while self._forward_request(stream, server):
                    pass
            _shut_down(server, socket.SHUT_WR)
            answers.join()
            self._sockets -= {client, server}

    def _connect(self):
        with inside(self._machine):
            return socket.create_connection(("127.0.0.1", self._server_port))

    def _forward_answers(self, server, client):
        with contextlib.suppress(OSError):
            while piece := server.recv(PIECE_BYTES):
                self._send(client, piece)
        _shut_down(client, socket.SHUT_RDWR)

    def _forward_request(self, stream, server):
        """Returns False at the end of the stream."""
        lines = [stream.readline()]
        while lines[-1].strip():
            lines.append(stream.readline())
        if not lines[-1] or len(lines) == 1:
            return False
        method, target, _ = lines[0].decode("latin-1").split(" ")
        headers = http.client.HTTPMessage()
        for line in lines[1:-1]:
            name, _, value = line.decode("latin-1").partition(":")
            headers[name] = value.strip()
        self._record_and_hold(Request(method, target, headers))
        self._send(server, b"".join(lines))
        if headers["Transfer-Encoding"] == "chunked":
            self._forward_chunks(stream, server)
        else:
            self._forward_bytes(stream, server, int(headers["Content-Length"] or 0))
        return True

    def _record_and_hold(self, request):
        with self._lock:
            self.requests.append(request)
            holds = [held for held in self._holds if held.takes(request)]
        for held in holds:
            held.released.wait()

    def _forward_chunks(self, stream, server):
        while line := stream.readline():
            self._send(server, line)
            size = int(line.partition(b";")[0], 16)
            self._forward_bytes(stream, server, size + len(b"\r\n"))
            if not size:
                return

    def _forward_bytes(self, stream, server, count):
        while count and (piece := stream.read1(min(count, PIECE_BYTES))):
            self._send(server, piece)
            count -= len(piece)

    def _send(self, to, piece):
        if self.lag_s:
            time.sleep(self.lag_s)
        to.sendall(piece)


def _shut_down(one, how):
    with contextlib.suppress(OSError):
        one.shutdown(how)
