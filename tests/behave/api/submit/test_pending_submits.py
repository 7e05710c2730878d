# SPDX-License-Identifier: Apache-2.0
"""Submits that wait for the broker's confirm, while their clients disconnect or send more requests."""

import socket
import struct
import time
import urllib.parse

import pytest

from harness import eventually, thread_states

SUBMIT = b"POST /jobs/hash?iterations=1 HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1\r\n\r\nx"
HEALTH = b"GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n%s\r\n"


@pytest.fixture
def fleet(servers, make_fleet):
    fleet = make_fleet(servers)
    fleet.start_gateway()
    fleet.start_worker()
    fleet.wait_state(fleet.submit_hash(b"first"), "completed")
    servers.rabbitmq.sigstop()
    yield fleet
    servers.rabbitmq.sigcont()


def send(fleet, request):
    url = urllib.parse.urlsplit(fleet.gateways[0].url)
    client = socket.create_connection((url.hostname, url.port), timeout=20)
    client.sendall(request)
    return client


def statuses(client, count):
    received = b""
    while received.count(b"HTTP/1.1 ") < count:
        piece = client.recv(65536)
        assert piece, received
        received += piece
    return [int(answer[:3]) for answer in received.split(b"HTTP/1.1 ")[1:]]


def test_submit_of_a_reset_connection_completes_and_does_not_block_shutdown(servers, fleet):
    for i in range(60):
        with send(fleet, SUBMIT) as client:
            time.sleep(i % 6 / 1000)  # the reset arrives before the request is read, or while the submit waits
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    servers.rabbitmq.sigcont()

    def are_done():
        jobs = fleet.assert_adds_up()
        return 1 < jobs["accepted"] == jobs["completed"]
    eventually(are_done, deadline=30)
    fleet.gateways[0].sigterm()
    assert fleet.gateways[0].wait() == 0


@pytest.mark.not_core
def test_half_closed_connection_gets_its_response(servers, fleet):
    with send(fleet, SUBMIT) as client:
        client.shutdown(socket.SHUT_WR)
        servers.rabbitmq.sigcont()
        assert statuses(client, 1) == [202]


def test_waiting_submit_keeps_pipeline_order_and_blocks_no_other_connection(servers, fleet):
    long_head = HEALTH % (b"X-Filler: " + b"x" * 20_000 + b"\r\n")
    with send(fleet, SUBMIT + HEALTH % b"" + SUBMIT) as waiting, send(fleet, long_head + HEALTH % b"" * 30) as other:
        assert statuses(other, 31) == [200] * 31
        servers.rabbitmq.sigcont()
        assert statuses(waiting, 3) == [202, 200, 202]


@pytest.mark.not_core
@pytest.mark.parametrize("other", [b"", SUBMIT[:-1]], ids=["alone", "beside half a request"])
def test_gateway_does_not_spin_while_a_submit_waits(fleet, other):
    with send(fleet, other), send(fleet, SUBMIT) as waiting:
        assert fleet.call("GET", "/healthz").status_code == 200  # by now the gateway has read both requests
        eventually(lambda: set(thread_states(fleet.gateways[0].pid)) == {"S"})
        with pytest.raises(BlockingIOError):
            waiting.setblocking(False)
            waiting.recv(1)
