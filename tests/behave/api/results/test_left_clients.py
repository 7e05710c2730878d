# SPDX-License-Identifier: Apache-2.0
"""A pull takes nothing for a client that has left, and still answers one that has only closed its side."""

import contextlib
import http.client
import json
import socket
import ssl
import time

import pytest

from certificates import Authority
from harness import eventually

GIVING_UP_SECONDS = 0.5  # the gateway takes a close within 0.2 s of the request for a part of it
ADMITS_ALL = {"MILLRACE_INSECURE": 1}  # a socket that is closed before its accept has no owner, and would get 401


def complete_two(fleet):
    fleet.start_worker()
    return {fleet.wait_end(fleet.submit_hash(data))["id"] for data in (b"x", b"y")}


def connect(gateway):
    return socket.create_connection(("127.0.0.1", int(gateway.url.rsplit(":", 1)[1])), 60)


def send_pull(client, headers=""):
    client.sendall(f"POST /pullCompleted?top=1 HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n".encode())
    return client


def read_answer(client):
    with contextlib.closing(http.client.HTTPResponse(client)) as answer:
        answer.begin()
        return answer.status, json.loads(answer.read())


def await_refused_pulls(fleet, count, gateway=None):
    line = f'route="/pullCompleted",code="503"}} {count}\n'
    eventually(lambda: line in fleet.call("GET", "/metrics", gateway).text, what=line)


def test_a_pull_that_waits_after_a_restart_of_redis_takes_nothing_once_its_client_has_left(servers, fleet):
    gateway = fleet.start_gateway(MILLRACE_HOLD_SECONDS=45, **ADMITS_ALL)
    jobs = complete_two(fleet)
    servers.store().set("settling", 1, ex=600)
    for headers in "", "Idempotency-Key: never-repeated\r\n":
        send_pull(connect(gateway), headers).close()
    with send_pull(connect(gateway)) as staying:
        await_refused_pulls(fleet, 2)
        servers.store().delete("settling")
        status, first = read_answer(staying)
    assert status == 200 and sorted(each["id"] for each in first + fleet.pull()) == sorted(jobs)


def test_a_gateway_that_stood_still_tells_a_client_that_gave_up_from_one_that_closed_its_side(fleet):
    gateway = fleet.start_gateway(**ADMITS_ALL)
    jobs = complete_two(fleet)
    gateway.sigstop()
    with connect(gateway) as reading:
        reading.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # the request and the close leave together
        send_pull(reading).shutdown(socket.SHUT_WR)
        with send_pull(connect(gateway)):
            time.sleep(GIVING_UP_SECONDS)
        gateway.sigcont()
        status, first = read_answer(reading)
    await_refused_pulls(fleet, 1)
    assert status == 200 and len(first) == 1 and {each["id"] for each in first + fleet.pull()} == jobs


@pytest.mark.not_core
def test_a_pull_takes_nothing_for_a_client_that_has_left_over_tls(servers, fleet, tmp_path, monkeypatch):
    authority = Authority(tmp_path)
    certificate = authority.issue("gateway")
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", authority.path)
    gateway = fleet.start_gateway(MILLRACE_TLS_CERT_FILE=certificate.path, MILLRACE_TLS_KEY_FILE=certificate.key,
                                  MILLRACE_HOLD_SECONDS=45, **ADMITS_ALL)
    jobs = complete_two(fleet)
    trust = ssl.create_default_context(cafile=authority.path)

    def leave(client):
        client.setblocking(False)
        with client, contextlib.suppress(ssl.SSLWantReadError):
            client.unwrap()  # sends close_notify, as curl does

    client = trust.wrap_socket(connect(gateway), server_hostname="127.0.0.1")
    client.sendall(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert read_answer(client)[0] == 200
    gateway.sigstop()
    leave(send_pull(client))
    time.sleep(GIVING_UP_SECONDS)
    gateway.sigcont()
    await_refused_pulls(fleet, 1)

    servers.store().set("settling", 1, ex=600)
    leave(send_pull(trust.wrap_socket(connect(gateway), server_hostname="127.0.0.1")))
    await_refused_pulls(fleet, 2)
    servers.store().delete("settling")
    assert {each["id"] for each in fleet.pull()} == jobs
