# SPDX-License-Identifier: Apache-2.0
"""clients/python at a gateway that misbehaves: the stand-in of test_cli_gateway.py, whose answers are a list."""
import json
import os
import socket
import threading

import pytest

from python_client import millrace
from test_cli_gateway import WHOLE, breaks_off, gateway, part, problem, rest, says  # noqa: F401 (gateway is a fixture)

JOB = {"id": "a", "kind": "hash", "state": "pending"}
READY = {"id": "a", "kind": "hash", "state": "completed"}


def url_of(gateway):
    return f"http://127.0.0.1:{gateway.server_address[1]}"


@pytest.fixture
def client(gateway):  # noqa: F811
    with millrace.Client(url_of(gateway)) as client:
        yield client


@pytest.fixture
def closed_port():
    """A port where nobody listens, for as long as the test runs."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


def test_a_connection_is_kept_for_the_next_call(gateway, client):  # noqa: F811
    gateway.answers = [says(202, JOB), says(200, READY), problem(404, "not-found"), says(200, READY)]
    client.submit("hash", b"x").wait()
    with pytest.raises(millrace.Refused):
        client.job("b")
    client.job("a")
    assert len({call.client for call in gateway.calls}) == 1


def test_a_kept_connection_that_the_gateway_has_closed_does_no_harm(gateway):  # noqa: F811
    closed = threading.Semaphore(0)

    def last(call):
        says(200, READY)(call)
        call.connection.shutdown(socket.SHUT_RDWR)
        closed.release()

    gateway.answers = [last, says(200, {"jobs": []}), last, says(200, READY)]
    with millrace.Client(url_of(gateway), patience=0) as client:  # an attempt that fails is not repeated
        client.job("a")
        assert closed.acquire(timeout=60)
        client.call("POST", "/jobs/a/retry")  # may not arrive twice, so it has a connection of its own
        client.job("b")
        assert closed.acquire(timeout=60)
        client.job("c")  # both kept connections are closed
    assert [(call.command, call.path) for call in gateway.calls] == [
        ("GET", "/jobs/a"), ("POST", "/jobs/a/retry"), ("GET", "/jobs/b"), ("GET", "/jobs/c")]
    first, second, third, fourth = (call.client for call in gateway.calls)
    assert first != second == third != fourth


def test_a_repeated_submit_has_the_same_key_and_body(gateway, client, tmp_path):  # noqa: F811
    (tmp_path / "input").write_bytes(WHOLE)
    bodies = []

    def kept(answer):
        def keep_and_answer(call):
            bodies.append(type(call).body(call))
            call.body = bytes  # it was read
            answer(call)
        return keep_and_answer
    gateway.answers = [*map(kept, [problem(503, "outcome-unknown", Retry_After="0"),
                                   problem(429, "busy", Retry_After="0"), breaks_off, says(202, JOB)])]
    assert client.submit("hash", tmp_path / "input", iterations=1).id == "a"
    keys = {call.headers["Idempotency-Key"] for call in gateway.calls}
    assert bodies == [WHOLE] * 4 and len(keys) == 1 and None not in keys


def test_retry_after_is_honoured(gateway, client, monkeypatch):  # noqa: F811
    pauses = []
    monkeypatch.setattr("millrace.gateways.time.sleep", pauses.append)
    gateway.answers = [problem(503, "busy", Retry_After="7"), problem(429, "busy", Retry_After="5"), says(200, JOB)]
    client.job("a")
    assert pauses == [7, 5]


def test_a_pause_longer_than_ones_patience_is_not_begun(gateway, client):  # noqa: F811
    gateway.answers = [problem(503, "busy", "too many", Retry_After="3600")]
    with pytest.raises(millrace.GatewayAway, match="503 busy: too many Submit fewer jobs at a time"):
        client.job("a")


def test_what_may_have_been_done_is_not_done_again(gateway, client):  # noqa: F811
    gateway.answers = [breaks_off]
    with pytest.raises(ConnectionError):
        client.call("POST", "/pullCompleted", top=5)
    assert len(gateway.calls) == 1


def test_a_gateway_that_is_not_there_is_named(closed_port):
    with pytest.raises(millrace.GatewayAway, match=f"{closed_port}: Connection refused. Does a fleet run there?"):
        millrace.Client(f"http://127.0.0.1:{closed_port}", patience=0).job("a")


def test_the_next_gateway_is_asked_and_stays(gateway, closed_port):  # noqa: F811
    client = millrace.Client(f"http://127.0.0.1:{closed_port},{url_of(gateway)}", patience=0)
    gateway.answers = [says(200, JOB), says(200, READY)]
    assert client.job("a").wait().state == "completed"


def test_what_is_no_gateway_is_told(gateway, client):  # noqa: F811
    gateway.answers = [lambda call: call.send(404, "<html>", "text/html")]
    with pytest.raises(millrace.Refused, match="404 unknown: .* does not answer as a gateway does"):
        client.job("a")


def test_a_download_goes_on_where_it_broke_off(gateway, client, tmp_path):  # noqa: F811
    gateway.answers = [says(200, JOB), says(200, READY), part(WHOLE, 200000, ETag='"one"'), rest]
    client.job("a").save(tmp_path / "r")
    assert (tmp_path / "r").read_bytes() == WHOLE and os.listdir(tmp_path) == ["r"]


def test_a_download_that_changed_meanwhile_is_made_from_its_start(gateway, client, tmp_path):  # noqa: F811
    for headers in {"ETag": '"one"'}, {}:
        gateway.answers = [part(WHOLE, 200000, **headers), lambda call: call.send(200, WHOLE[::-1][:250000])]
        client.fetch("/blobs/a", tmp_path / "r")
        assert (tmp_path / "r").read_bytes() == WHOLE[::-1][:250000]


def test_a_download_that_fails_leaves_the_old_file(gateway, tmp_path):  # noqa: F811
    (tmp_path / "r").write_text("old")
    gateway.answers = [part(WHOLE, 200000)]
    with pytest.raises(millrace.GatewayAway, match="IncompleteRead|broke off|reset"):
        millrace.Client(url_of(gateway), patience=0).fetch("/blobs/a", tmp_path / "r")
    assert os.listdir(tmp_path) == ["r"] and (tmp_path / "r").read_text() == "old"


def test_a_refusal_is_read_although_the_body_was_not_sent_to_its_end(gateway, client, tmp_path):  # noqa: F811
    with open(tmp_path / "large", "wb") as file:
        file.truncate(200 << 20)

    def refuse(call):
        call.rfile.read(1 << 20)
        call.send(413, json.dumps({"code": "too-large", "detail": "no more than that"}), Connection="close")
        call.wfile.flush()
        call.connection.shutdown(socket.SHUT_WR)
        call.close_connection = True  # with bytes unread: the client gets a reset
    gateway.answers = [refuse] * 100  # when the reset overtakes the reason, it is asked again
    with pytest.raises(millrace.Refused, match="413 too-large: no more than that"):
        client.submit("hash", tmp_path / "large", iterations=1)


def test_a_file_that_shrinks_while_it_is_sent_is_a_fault_on_this_side(gateway, client, tmp_path):  # noqa: F811
    path = tmp_path / "shrinks"
    path.write_bytes(b"x" * 10)
    with open(path, "rb") as file:
        body = millrace.client.body_of(file)
        os.truncate(path, 5)
        gateway.answers = [lambda call: call.rfile.read(10)]
        with pytest.raises(ValueError, match="became shorter while it was sent"):
            client.submit("hash", body, iterations=1)
