# SPDX-License-Identifier: Apache-2.0
"""Idle connections keep no probe out of any port."""

import contextlib
import socket
import urllib.parse

import pytest
import requests

from harness import eventually, free_port, patience

CONNECTIONS = 300
HEAD = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n"
SENT = {"nothing": b"", "half a head": HEAD, "no body": HEAD + b"Content-Length: 9\r\n\r\n",
        "a request": HEAD + b"\r\n"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    return make_standing_fleet(standing_servers, MILLRACE_IDLE_SECONDS=3600, MILLRACE_HOLD_SECONDS=0)


@pytest.fixture(scope="module")
def ports(fleet):
    metrics, probe = free_port(), free_port()
    gateway = fleet.start_gateway(MILLRACE_METRICS_PORT=metrics, MILLRACE_CONNECTIONS_MAX=CONNECTIONS - 20)
    fleet.start_worker(MILLRACE_PROBE_PORT=probe, MILLRACE_KINDS="spin")
    return {"main": urllib.parse.urlsplit(gateway.url).port, "metrics": metrics, "worker": probe}


@contextlib.contextmanager
def clients(port, sent, count=CONNECTIONS):
    with contextlib.ExitStack() as stack:
        opened = []
        for _ in range(count):
            opened.append(stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=60)))
            opened[-1].sendall(sent)
        yield opened


def status(port, path):
    return requests.get(f"http://127.0.0.1:{port}{path}", timeout=10 * patience()).status_code


@pytest.mark.parametrize("sent", SENT)
@pytest.mark.parametrize("port", ["metrics", "worker", "main"])
def test_probes_are_answered_behind_idle_connections(ports, port, sent):
    with clients(ports[port], SENT[sent]):
        assert [status(ports[port], path) for path in ("/healthz", "/readyz")] == [200, 200]


@pytest.mark.parametrize("port, closes", [("metrics", True), ("worker", True), ("main", False)])
def test_only_the_main_port_keeps_connections_alive(ports, port, closes):
    answer = requests.get(f"http://127.0.0.1:{ports[port]}/healthz", timeout=60)
    assert (answer.headers.get("Connection") == "close") == closes


def test_uploads_and_waiting_requests_are_not_evicted(fleet, ports):
    job, port = fleet.submit_hash(b"no worker takes it"), ports["main"]
    upload = b"PUT /enqueue?iterations=1 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\na"
    wait = f"GET /jobs/{job}?wait=60 HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()
    with clients(port, upload, 1) as (uploading,), clients(port, wait, 1) as (waiting,), clients(port, b"") as idle:
        assert idle[0].recv(1) == b""
        uploading.sendall(b"b")
        assert uploading.recv(10) == b"HTTP/1.1 2"
        requests.delete(f"http://127.0.0.1:{port}/jobs/{job}", timeout=60).raise_for_status()
        assert waiting.recv(12) == b"HTTP/1.1 200"


def test_probes_are_answered_behind_requests_for_a_redis_that_hangs(standing_servers, ports):
    standing_servers.redis.sigstop()
    try:
        with clients(ports["metrics"], b"GET /scaling HTTP/1.1\r\nHost: localhost\r\n\r\n") as asking:
            assert [status(ports["metrics"], path) for path in ("/healthz", "/readyz")] == [200, 503]
            assert {each.recv(12) for each in asking} == {b"HTTP/1.1 503"}
    finally:
        standing_servers.redis.sigcont()
    eventually(lambda: status(ports["metrics"], "/readyz") == 200)
