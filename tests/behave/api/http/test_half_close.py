# SPDX-License-Identifier: Apache-2.0
"""A client that shuts down its sending side after its request, as `nc -N` does, is answered (api/http/resume.c)."""

import contextlib
import hashlib
import http.client
import json
import os
import socket

import pytest
from data_jobs import tar_of

KEY = "ann"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments").write_text(json.dumps({"python3": {"interpreter": "/usr/bin/python3"}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(KEY.encode()).hexdigest()}:submit\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.start_gateway(MILLRACE_IDLE_SECONDS=3600)
    return fleet


def connect(fleet):
    return socket.create_connection(("127.0.0.1", int(fleet.gateways[0].url.rsplit(":", 1)[1])), 60)


def request(line, body=b"", is_chunked=False):
    framing = "Transfer-Encoding: chunked" if is_chunked else f"Content-Length: {len(body)}"
    head = f"{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {KEY}\r\n{framing}\r\n\r\n"
    return head.encode() + (b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body) if is_chunked else body)


def read_answer(client):
    with contextlib.closing(http.client.HTTPResponse(client)) as answer:
        answer.begin()
        return answer.status, answer.read()


@pytest.fixture
def ask(fleet):
    """Sends a request and the FIN, and returns the answer. Another connection is open meanwhile, since
    libmicrohttpd treats the oldest one differently."""
    def ask(data):
        with connect(fleet) as client:
            client.sendall(data, socket.MSG_MORE)  # the FIN comes with the last bytes
            client.shutdown(socket.SHUT_WR)
            return read_answer(client)

    with connect(fleet) as other:
        other.sendall(request("GET /healthz"))
        assert read_answer(other)[0] == 200
        yield ask


@pytest.mark.parametrize("query", ["", "?wait=1"])
def test_a_status_is_answered(fleet, ask, query):
    status, body = ask(request(f"GET /jobs/{fleet.submit_hash(b'waits')}{query}"))
    assert (status, json.loads(body)["state"]) == (200, "pending")


def test_a_stream_is_answered(fleet, ask):
    group = fleet.call("POST", "/groups", json={}).json()["id"]
    fleet.call("DELETE", f"/groups/{group}").raise_for_status()
    assert ask(request(f"GET /groups/{group}/results?follow=1")) == (200, b"")


def test_followed_output_does_not_end_before_its_job(fleet):
    job = fleet.submit_hash(b"is cancelled")
    with connect(fleet) as client:
        client.sendall(request(f"GET /jobs/{job}/output?follow=1"), socket.MSG_MORE)
        client.shutdown(socket.SHUT_WR)
        fleet.call("GET", f"/jobs/{job}?wait=1")  # the gateway looks for output four times meanwhile
        assert client.recv(4096, socket.MSG_PEEK).count(b"\r\n\r\n") == 1  # the head, and no last chunk
        fleet.call("DELETE", f"/jobs/{job}").raise_for_status()
        assert read_answer(client) == (200, b"")


@pytest.mark.parametrize("is_chunked", [False, True], ids=["length", "chunked"])
@pytest.mark.parametrize("size", [10, 3_000_000])
def test_a_submit_is_answered(fleet, ask, size, is_chunked):
    status, body = ask(request("POST /jobs/hash?iterations=1", os.urandom(size), is_chunked))
    assert status == 202 and fleet.job(json.loads(body)["id"])["state"] == "pending"


@pytest.mark.parametrize("is_chunked", [False, True], ids=["length", "chunked"])
@pytest.mark.parametrize("size", [10, 3_000_000])
def test_an_upload_is_answered(ask, size, is_chunked):
    status, body = ask(request("PUT /blobs", os.urandom(size), is_chunked))
    assert (status, json.loads(body)["size"]) == (201, size)


def test_a_patch_is_applied(fleet, ask):
    tar = tar_of({"a": os.urandom(9)})
    base = fleet.call("PUT", "/programs", data=tar, headers={"Authorization": f"Bearer {KEY}"}).json()["id"]
    body = ask(request(f"PUT /programs?base={base}", b"0 0 %d\n" % len(tar)))[1]
    assert json.loads(body).get("id") == base, body
