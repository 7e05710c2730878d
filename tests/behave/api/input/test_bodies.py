# SPDX-License-Identifier: Apache-2.0
"""Requests as clients and proxies send them: compressed, as forms, as JSON with other media types, with a full URL."""

import gzip
import hashlib
import io
import json
import os
import socket
import threading
import time
import zlib

import numpy
import pytest
import requests

from harness import refused

DATA = b"one line of a file\n" * 50
OCTETS = {"Content-Type": "application/octet-stream"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway(MILLRACE_UPLOAD_MAX=40_000_000)
    fleet.start_worker(MILLRACE_KINDS="hash,matrix")
    return fleet


def raw_deflate(data):
    packer = zlib.compressobj(wbits=-15)
    return packer.compress(data) + packer.flush()


def hash_of(fleet, body, coding):
    headers = {**OCTETS, "Content-Encoding": coding}
    answer = fleet.call("PUT", "/enqueue?iterations=1", data=body, headers=headers)
    assert answer.status_code == 202, answer.text
    assert fleet.wait_end(answer.json()["id"])["state"] == "completed"
    return fleet.result(answer.json()["id"]).json()["value"]


# ---- compressed bodies --------------------------------------------------------------------


@pytest.mark.parametrize("coding, pack", [
    ("gzip", gzip.compress), ("x-gzip", gzip.compress), ("deflate", zlib.compress), ("deflate", raw_deflate),
    ("identity", bytes), ("gzip", lambda data: gzip.compress(data[:100]) + gzip.compress(data[100:]))])
def test_a_compressed_body_is_decompressed(fleet, coding, pack):
    expected = hashlib.sha512(DATA).hexdigest()
    assert hash_of(fleet, pack(DATA), coding) == expected
    assert hash_of(fleet, iter([pack(DATA)[:9], pack(DATA)[9:]]), coding) == expected  # chunked


@pytest.mark.not_core
def test_uploads_and_json_documents_may_be_compressed(fleet):
    large = os.urandom(1000) * 3000
    blob = fleet.call("PUT", "/blobs", data=gzip.compress(large), headers={"Content-Encoding": "gzip"}).json()
    assert blob["size"] == len(large)
    assert fleet.call("GET", f"/blobs/{blob['id']}").content == large
    a = numpy.random.default_rng(1).standard_normal((300, 400))  # large enough for the thread pool
    text = json.dumps({"A": a.tolist(), "B": numpy.eye(400).tolist()}).encode()
    answer = fleet.call("POST", "/matrix_multiplication", data=gzip.compress(text),
                        headers={"Content-Type": "application/json", "Content-Encoding": "gzip"})
    assert answer.status_code == 202, answer.text
    fleet.wait_end(answer.json()["id"])
    assert fleet.result(answer.json()["id"]).json()["C"] == a.tolist()


@pytest.mark.not_core
def test_size_limits_apply_to_the_decompressed_body(fleet):
    packed = gzip.compress(bytes(40_000_001))
    assert len(packed) < 50_000
    for body in packed, iter([packed]):
        answer = fleet.call("PUT", "/blobs", data=body, headers={"Content-Encoding": "gzip"})
        refused(answer, 413, "too-large", "40000000")
    assert fleet.call("PUT", "/blobs", data=gzip.compress(bytes(40_000_000)),
                      headers={"Content-Encoding": "gzip"}).json()["size"] == 40_000_000


def test_an_unsupported_encoding_returns_415_with_accept_encoding(fleet):
    for coding in "br", "zstd", "gzip, gzip":
        answer = fleet.call("PUT", "/enqueue?iterations=1", data=b"x", headers={**OCTETS, "Content-Encoding": coding})
        refused(answer, 415, "bad-media-type", coding)
        assert answer.headers["Accept-Encoding"] == "gzip, deflate"


@pytest.mark.parametrize("body, word", [(DATA, "not the gzip"), (gzip.compress(DATA)[:-3], "cut short"),
                                        (gzip.compress(DATA) + b"x", "cut short"), (gzip.compress(b""), "empty")],
                         ids=["not packed", "cut", "with more", "empty"])  # gzip data has a timestamp
def test_a_corrupt_or_empty_gzip_body_returns_400(fleet, body, word):
    refused(fleet.call("PUT", "/blobs", data=body, headers={"Content-Encoding": "gzip"}), 400, "bad-body", word)


def test_the_gateway_survives_a_disconnect_during_decompression(fleet):
    packed = gzip.compress(bytes(39_000_000))
    for _ in range(3):
        with connect(fleet) as connection:
            connection.sendall(b"PUT /blobs HTTP/1.1\r\nHost: localhost\r\nContent-Encoding: gzip\r\n"
                               b"Content-Length: %d\r\n\r\n" % len(packed) + packed[:-10])
    assert fleet.call("GET", "/healthz").status_code == 200


# ---- forms ----------------------------------------------------------------------------------


@pytest.mark.not_core
def test_a_blob_can_be_uploaded_as_a_multipart_form(fleet):
    large = os.urandom(700_000)
    for data in b"\r\n--x\r\n", large:
        blob = fleet.call("PUT", "/blobs", files={"file": ("name", data)}).json()
        assert blob["size"] == len(data) and fleet.call("GET", f"/blobs/{blob['id']}").content == data
        result = f"{blob['id'][:-4]}0000-1"
        assert fleet.call("PUT", f"/blobs/{result}", files={"file": ("name", data)}).json()["size"] == len(data)
        fleet.call("DELETE", f"/blobs/{result}")
    digest = hashlib.sha256(large).hexdigest()
    assert fleet.call("PUT", f"/blobs?sha256={digest}", files={"file": ("name", large)}).status_code == 201
    packed = requests.Request("PUT", "http://x", files={"file": ("name", DATA)}).prepare()
    headers = {"Content-Type": packed.headers["Content-Type"], "Content-Encoding": "gzip"}
    assert fleet.call("PUT", "/blobs", data=gzip.compress(packed.body), headers=headers).json()["size"] == len(DATA)


def test_a_form_without_exactly_one_complete_file_returns_400(fleet):
    two = {"a": ("a", b"x"), "b": ("b", b"y")}
    refused(fleet.call("PUT", "/blobs", files=two), 400, "bad-body", "more than one file")
    refused(fleet.call("PUT", "/blobs", files={"a": (None, b"x")}), 400, "bad-body", "'a' is no file")
    refused(fleet.call("PUT", "/blobs", files={"a": ("a", b"")}), 400, "bad-body", "empty")
    cut = {"Content-Type": "multipart/form-data; boundary=line"}
    body = b"--line\r\nContent-Disposition: form-data; name=f; filename=n\r\n\r\nx"
    refused(fleet.call("PUT", "/blobs", data=body, headers=cut), 400, "bad-body", "cut short")


# ---- JSON -----------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", ["text/plain;charset=UTF-8", "text/json", "application/octet-stream", "Text/Plain",
                                  "application/vnd.api+json", "application/json; charset=utf-8"])
def test_json_is_accepted_under_other_media_types(fleet, kind):
    text = ' \n{"A":[[3]],"B":[[2]]}'
    answer = fleet.call("POST", "/matrix_multiplication", data=text, headers={"Content-Type": kind})
    assert answer.status_code == 202, answer.text
    assert fleet.call("GET", f"/jobs/{answer.json()['id']}/result?wait=20").json() == {"C": [[6]]}
    if "octet" not in kind:  # for /jobs/matrix, that media type means raw cells
        assert fleet.call("POST", "/jobs/matrix", data=text, headers={"Content-Type": kind}).status_code == 202


def test_the_name_of_a_group_may_be_sent_as_json(fleet):
    def created_name(body, query="", **headers):
        answer = fleet.call("POST", "/groups" + query, data=body, headers=headers)
        assert answer.status_code == 201, answer.text
        return answer.json()["name"]

    assert created_name(json.dumps({"name": "caf\u00e9"})) == "caf\u00e9"
    assert created_name('\ufeff {"name":"caf\u00e9","colour":1}'.encode()) == "caf\u00e9"
    assert created_name(b'{"name":"two"}', "?name=one") == "one"
    assert created_name(b"{}") == created_name(b"") == created_name(b"name=x") == ""
    refused(fleet.call("POST", "/groups", data=b'{"name":5}'), 400, "bad-json", "name")
    refused(fleet.call("POST", "/groups", data=b'{"name":"x"'), 400, "bad-json")
    refused(fleet.call("POST", "/groups", data=b'{"name":"caf\xe9"}'), 400, "bad-json")
    refused(fleet.call("POST", "/groups", json={"name": "x" * 201}), 400, "bad-parameter", "201")
    refused(fleet.call("POST", "/groups", data=b"{" * 70000), 413, "too-large")


# ---- names and ids --------------------------------------------------------------------------


def test_a_parameter_that_is_not_utf_8_is_named_in_the_error(fleet):
    refused(fleet.call("POST", "/groups?name=caf%E9"), 400, "bad-parameter", "name is not UTF-8", "byte 4")
    assert fleet.call("POST", "/groups?name=caf%C3%A9").json()["name"] == "caf\u00e9"


def test_ids_are_case_insensitive(fleet):
    group = fleet.call("POST", "/groups").json()["id"].upper()
    job = fleet.submit_hash(b"x", 1)
    answer = fleet.call("PUT", f"/enqueue?iterations=1&group={group}", data=b"x")
    assert answer.status_code == 202, answer.text
    assert fleet.call("GET", f"/groups/{group}").json()["jobs"]["accepted"] == 1
    assert len(fleet.call("GET", f"/jobs?group={group}").json()["jobs"]) == 1
    assert fleet.wait_end(job.upper())["id"] == job
    assert fleet.result(job.upper()).json()["value"]
    a = io.BytesIO()
    numpy.save(a, numpy.ones((1, 1)))
    blob = fleet.call("PUT", "/blobs", data=a.getvalue()).json()["id"].upper()
    assert fleet.call("GET", f"/blobs/{blob}").content == a.getvalue()
    assert len(fleet.call("GET", f"/blobs?prefix={blob}").json()["blobs"]) == 1
    product = fleet.call("POST", "/matrix_multiplication", json={"A": {"blob": blob}, "B": [[2]]}).json()["id"]
    assert fleet.call("GET", f"/jobs/{product}/result?wait=20").json() == {"C": [[2]]}


# ---- proxies ----------------------------------------------------------------------------------


def connect(fleet):
    return socket.create_connection(("127.0.0.1", int(fleet.gateways[0].url.rsplit(":", 1)[1])), timeout=90)


def status_line(connection, target, host="localhost"):
    connection.sendall(f"GET {target} HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
    return connection.recv(65536).split(b"\r\n")[0].decode()


def test_the_request_target_may_be_an_absolute_url(fleet):
    job = fleet.submit_hash(b"x", 1)
    with connect(fleet) as connection:
        assert status_line(connection, f"http://localhost/jobs/{job}?wait=0") == "HTTP/1.1 200 OK"
        assert status_line(connection, f"HTTPS://127.0.0.1:1/jobs/{job}", "other.example") == "HTTP/1.1 200 OK"
        assert status_line(connection, "http://localhost") == "HTTP/1.1 404 Not Found"
        assert status_line(connection, "http://other.example/stats").startswith("HTTP/1.1 403")


@pytest.mark.part("long")
def test_timeouts_suit_proxies_that_give_up_after_a_minute(fleet):
    """Long polls are capped, and idle connections stay open for more than a minute. `./run bench reactions` checks that
    long polls end within the minute."""
    durations = []

    def wait(path):
        started = time.monotonic()
        assert fleet.call("GET", path, timeout=300).status_code == 200
        durations.append(time.monotonic() - started)

    group = fleet.call("POST", "/groups").json()["id"]
    job = fleet.submit("spin", seconds=1)  # no worker runs this kind
    threads = [threading.Thread(target=wait, args=[f"/{path}?wait=600"]) for path in (f"jobs/{job}", f"groups/{group}")]
    with connect(fleet) as connection:
        assert status_line(connection, "/healthz") == "HTTP/1.1 200 OK"
        for thread in threads:
            thread.start()
        idle_since = time.monotonic()
        assert status_line(connection, "/healthz") == "HTTP/1.1 200 OK"
        connection.settimeout(300)
        while connection.recv(4096):  # until the gateway closes it
            pass
        assert time.monotonic() - idle_since > 70
    for thread in threads:
        thread.join()
    assert len(durations) == 2 and min(durations) > 50
