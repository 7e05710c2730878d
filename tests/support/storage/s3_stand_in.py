# SPDX-License-Identifier: Apache-2.0
"""A scripted HTTP server on loopback, for what only AWS does: its S3 errors, STS and the metadata services.

    with StandIn(answer, answer, ..) as server:     the answers in order; the last one is repeated
        server.url, server.requests

An answer is an Answer, or a function that makes one from the Request. It checks no signature.
"""

import contextlib
import email.utils
import http.server
import ssl
import threading
import time
from dataclasses import dataclass, field

from s3_relay import Request


@dataclass
class Answer:
    status: int = 200
    body: bytes = b""
    headers: dict = field(default_factory=dict)
    cut_at: int | None = None  # the connection ends after this many bytes of the body
    is_silent: bool = False  # nothing is sent until the server closes


def error(status, code, message="", **more):
    return Answer(status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode(), **more)


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.server.connections += 1
        with contextlib.suppress(OSError):
            super().handle()

    def respond(self):
        request = Request(self.command, self.path, self.headers)
        request.body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        answer = self.server.answer_to(request)
        self.close_connection = answer.is_silent or answer.cut_at is not None
        if answer.is_silent:
            self.server.closed.wait()
            return
        self.send_response_only(answer.status)
        date = email.utils.formatdate(time.time() + self.server.ahead_s, usegmt=True)
        for name, value in {"Date": date, "Content-Length": len(answer.body), **answer.headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(answer.body[:answer.cut_at])

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = respond


class StandIn(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, *answers, certificate=None):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.answers, self.requests = list(answers), []
        self.connections = 0
        self.ahead_s = 0  # of its clock
        self.closed = threading.Event()
        self._lock = threading.Lock()
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate.path, certificate.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.closed.set()
        self.shutdown()
        self.server_close()

    def answer_to(self, request):
        with self._lock:
            self.requests.append(request)
            answer = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        return answer(request) if callable(answer) else answer
