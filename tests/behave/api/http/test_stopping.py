# SPDX-License-Identifier: Apache-2.0
"""A stopping gateway finishes the uploads that make progress."""

import contextlib
import http.client
import json
import socket
import time

import pytest

from harness import eventually

LINE = b'{"kind":"spin","params":{"seconds":0}}\n'
UPLOADS = {  # the request, its body, and the status of the answer
    "input": ("PUT /enqueue?iterations=1", bytes(1_000_000), 202),
    "matrix": ("POST /matrix_multiplication", json.dumps(dict.fromkeys("AB", [[1] * 300] * 300)).encode(), 202),
    "blob": ("PUT /blobs", bytes(1_000_000), 201),
    "group": ("POST /groups", b"{" + b" " * 100 + b"}", 201),
    "batch": ("POST /jobs", LINE * 100, 200),
    "long batch": ("POST /jobs", LINE * 4000, 200),
}


def begin_upload(gateway, request, length):
    """Returns once the gateway has read the head."""
    client = socket.create_connection(("127.0.0.1", int(gateway.url.rsplit(":", 1)[1])), 60)
    client.sendall(f"{request} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n"
                   f"Content-Length: {length}\r\n\r\n".encode())
    assert client.recv(25, socket.MSG_WAITALL) == b"HTTP/1.1 100 Continue\r\n\r\n"
    return client


def begin_stop(gateway):
    gateway.sigterm()
    eventually(lambda: gateway.events("gateway-stops"))


@pytest.mark.not_core(but=["2"])
@pytest.mark.parametrize("pieces", [2, pytest.param(30, marks=pytest.mark.part("long"))])
def test_uploads_of_all_routes_are_finished(fleet, pieces):
    """30 pieces take longer than the 10 s that other requests get."""
    gateway = fleet.start_gateway()
    with contextlib.ExitStack() as stack:
        clients = {name: stack.enter_context(begin_upload(gateway, request, len(body)))
                   for name, (request, body, _) in UPLOADS.items()}
        begin_stop(gateway)
        for number in range(pieces):
            time.sleep(0.5)  # the pace of a slow client
            for name, (_, body, _) in UPLOADS.items():
                clients[name].sendall(body[len(body) * number // pieces:len(body) * (number + 1) // pieces])
        for name, (_, body, status) in UPLOADS.items():
            answer = stack.enter_context(http.client.HTTPResponse(clients[name]))
            answer.begin()
            assert (name, answer.status, answer.read().count(b'"id"')) == (name, status, body.count(LINE) or 1)
    assert gateway.wait() == 0


@pytest.mark.not_core
def test_a_stalled_upload_does_not_keep_the_gateway(fleet):
    gateway = fleet.start_gateway()
    with begin_upload(gateway, "PUT /enqueue?iterations=1", 100) as client:
        client.sendall(b"half")
        begin_stop(gateway)
        assert gateway.wait(15) == 0
