# SPDX-License-Identifier: Apache-2.0
"""A stand-in gateway that plays a list of answers, for the tests of clients."""

import collections
import fcntl
import http.server
import json
import os
import socket
import struct
import termios
import threading

import pytest

from harness import eventually

PROBLEM = "application/problem+json"
ID = "00000000-0000-7000-8000-000000000000"  # any other word would be the name of a group
FLEET_LIMITS = {"program_max": 1 << 26, "data_max": 1 << 30}  # of GET /environments
Call = collections.namedtuple("Call", "command path headers client")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self):
        if self.path == "/readyz":  # a client's probe, which may come whenever an answer is slow
            self.server.probes.append(self.headers)
            self.server.readyz(self)
            return
        if self.path == "/healthz":  # a client asks after a refusal
            self.send(200, json.dumps({"version": self.server.version} if self.server.version else {}))
            return
        if self.server.record and self.path == "/environments":  # the command asks before it submits a program
            self.send(200, json.dumps(FLEET_LIMITS))
            return
        if self.server.record and self.path == f"/jobs/{ID}":
            self.send(200, json.dumps(self.server.record))
            return
        self.server.calls.append(Call(self.command, self.path, self.headers, self.client_address))
        self.server.answers.pop(0)(self)

    do_GET = do_POST = do_PUT = do_DELETE = answer

    def log_message(self, *_):
        pass

    def chunks(self):
        while size := int(self.rfile.readline(), 16):
            yield self.rfile.read(size + 2)[:-2]
        self.rfile.readline()

    def body(self):
        if self.headers["Transfer-Encoding"] == "chunked":
            return b"".join(self.chunks())
        length = int(self.headers.get("Content-Length", 0))
        return self.rfile.read(length)

    def send(self, status, text, content_type="application/json", length=None, **headers):
        data = text if isinstance(text, bytes) else text.encode()
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(data) if length is None else length))
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(data)

    def hang_up(self):
        """With a reset, as a process that dies with unread bytes does it."""
        self.wfile.flush()
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.connection.close()
        self.close_connection = True


class Server(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def handle_error(self, request, client_address):
        pass  # hang_up leaves closed files behind


@pytest.fixture
def gateway():
    server = Server(("127.0.0.1", 0), Handler)
    server.calls, server.answers, server.record, server.version = [], [], None, "99.0.0"
    server.probes, server.readyz = [], says(200, {"ready": True})
    server.released = threading.Event()
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    yield server
    server.released.set()
    server.shutdown()
    server.server_close()


def says(status, doc, **headers):
    def answer(call):
        call.body()
        call.send(status, json.dumps(doc), PROBLEM if status >= 400 else "application/json", **headers)
    return answer


def problem(status, code, detail="a detail", **headers):
    return says(status, {"status": status, "code": code, "detail": detail}, **headers)


def breaks_off(call):
    call.body()
    call.hang_up()


def held(answer):
    """Reads and sends nothing until the test sets `gateway.released`."""
    def hold(call):
        call.server.released.wait()
        answer(call)
    return hold


def proxy_error(**headers):
    return lambda call: call.send(503, "<html>", "text/html", **headers)


# What a client should report, and the answer to its probe.
OUTAGES = {"cannot reach its Redis": says(200, {"ready": True, "warnings": ["store-down"]}),
           "does not answer": held(breaks_off)}
WHOLE = os.urandom(300000)


def part(of, sent, **headers):
    """The first bytes of an answer that was to be longer."""
    def answer(call):
        call.send(200, of[:sent], "application/octet-stream", length=len(of), **headers)
        call.wfile.flush()
        # A reset drops what the client's socket has not taken yet.
        eventually(lambda: fcntl.ioctl(call.connection, termios.TIOCOUTQ, bytes(4)) == bytes(4))
        call.hang_up()
    return answer


def rest(call):
    start = int(call.headers["Range"].removeprefix("bytes=").removesuffix("-"))
    assert call.headers["If-Range"] == '"one"'
    call.send(206, WHOLE[start:], "application/octet-stream", ETag='"one"',
              Content_Range=f"bytes {start}-{len(WHOLE) - 1}/{len(WHOLE)}")
