# SPDX-License-Identifier: Apache-2.0
"""The S3 client against a scripted server: the answers that AWS documents and the test servers do not give."""

import calendar
import contextlib
import hashlib
import os
import signal
import time
import urllib.parse

import pytest

from certificates import Authority
from harness import eventually
from s3_client import PART, Client
from s3_stand_in import Answer, StandIn, error

KEY = {"AWS_ACCESS_KEY_ID": "AKIDOFTHETEST", "AWS_SECRET_ACCESS_KEY": "secret"}
FOUND = Answer(200, b"data", {"ETag": '"opaque-7"'})
VERSION = {"size": 4, "etag": "opaque-7", "id": ""}
COMPLETED = Answer(200, b'<?xml version="1.0"?>\n  \n <CompleteMultipartUploadResult><ETag>&quot;whole-1&quot;</ETag>'
                        b"</CompleteMultipartUploadResult>", {"x-amz-version-id": "v2"})


@contextlib.contextmanager
def scripted(*answers, environment=None, **options):
    with StandIn(*answers) as server, Client("b", server.url, {**KEY, **(environment or {})}, **options) as client:
        yield server, client


def stored_part(request):
    return Answer(headers={"ETag": f'"{hashlib.md5(request.body).hexdigest()}"'})


def ranges_of(data, etag="e", **more):
    def answer(request):
        if not request.headers["Range"]:
            return Answer(200, data, {"ETag": f'"{etag}"'}, **more)
        first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
        headers = {"ETag": f'"{etag}"', "Content-Range": f"bytes {first}-{last}/{len(data)}"}
        return Answer(206, data[first:last + 1], headers, **more)
    return answer


@pytest.fixture
def upload(tmp_path):
    """The arguments of an upload of one small part."""
    (tmp_path / "up").write_bytes(b"data")
    return {"key": "k", "upload": "u", "path": tmp_path / "up"}


def test_passing_errors_are_repeated():
    passing = [error(503, "SlowDown"), error(500, "InternalError"), error(400, "RequestTimeout"),
               Answer(502, b"<html>"), Answer(200, b"data", FOUND.headers, cut_at=2)]
    with scripted(*passing, FOUND) as (server, client):
        assert client("start", key="k", len=9) == {**VERSION, "bytes": "data"}
    assert len(server.requests) == 6


@pytest.mark.parametrize("answer, code, words", [
    (error(404, "NoSuchKey"), "no-object", "s3://b/k: the object does not exist (404 NoSuchKey)"),
    (error(403, "AccessDenied"), "bucket-denied", "s3:ListBucket"),
    (error(403, "InvalidObjectState"), "bucket-denied", "restore it"),
    (error(301, "PermanentRedirect", headers={"x-amz-bucket-region": "ap-south-1"}), "bucket-denied", "ap-south-1"),
    (Answer(307, headers={"Location": "/elsewhere"}), "bucket-denied", "redirects"),
])
def test_lasting_errors_fail_at_once(answer, code, words):
    with scripted(answer) as (server, client):
        failure = client("start", key="k", len=1)
    assert failure["error"] == code and words in failure["detail"] and len(server.requests) == 1


def test_a_refused_head_names_its_cause():
    with scripted(error(403, "AccessDenied", "no kms:Decrypt")) as (_, client):
        assert "403 AccessDenied: no kms:Decrypt" in client("head", key="k")["detail"]


def test_a_fault_does_not_quote_the_url():
    with scripted(lambda request: error(400, "Odd", request.target.replace("&", " "))) as (_, client):
        assert client("delete", key="k")["detail"] == "s3://b/k: the server refuses the request (400 Odd)"


@pytest.mark.parametrize("answer", [error(503, "SlowDown"), Answer(is_silent=True), Answer(200, b"not S3")])
def test_the_patience_runs_out(answer):
    with scripted(answer, patience_ms=300) as (_, client):
        assert client("list", key="", limit=1)["error"] == "bucket-down"


@pytest.mark.parametrize("answer", [error(503, "SlowDown"), Answer(is_silent=True)])
@pytest.mark.parametrize("size", [1, 5 * PART])
def test_a_cancel_ends_a_call(answer, size):
    with scripted(answer, patience_ms=10**9) as (server, client):
        client.send({"do": "download", "key": "k", "path": os.devnull, "size": size, "etag": "e"})
        eventually(lambda: server.requests)
        client.process.send_signal(signal.SIGUSR1)
        assert client.answer()["error"] == "bucket-down"


@pytest.mark.parametrize("ahead_s", [7200, -7200])
def test_the_servers_clock_is_learned(ahead_s):
    def is_valid(query):
        signed = calendar.timegm(time.strptime(query["X-Amz-Date"], "%Y%m%dT%H%M%SZ"))
        return signed <= time.time() + ahead_s < signed + int(query["X-Amz-Expires"])

    with scripted(lambda request: FOUND if is_valid(request.query) else Answer(403)) as (server, client):
        server.ahead_s = ahead_s
        assert client("head", key="k") == VERSION
        assert is_valid(dict(urllib.parse.parse_qsl(client("sign", key="k")["url"].partition("?")[2])))


def test_an_expired_url_is_signed_anew_but_not_forever(tmp_path):
    expired = error(403, "AccessDenied", "Request has expired")
    with scripted(expired, FOUND, expired) as (_, client):
        assert client("download", key="k", path=tmp_path / "down", **VERSION) == {}
        assert client("download", key="k", path=tmp_path / "down", **VERSION)["error"] == "bucket-denied"


def test_small_objects_cost_one_request_each_on_one_connection():
    with scripted(FOUND) as (server, client):
        for _ in range(20):
            assert client("download", key="k", path=os.devnull, **{**VERSION, "id": "v+1"}) == {}
    assert (len(server.requests), server.connections) == (20, 1)
    assert (server.requests[0].headers["If-Match"], server.requests[0].query["versionId"]) == ('"opaque-7"', "v+1")


def test_a_download_resumes_where_it_broke(tmp_path):
    data = os.urandom(3000)
    with scripted(ranges_of(data, cut_at=1000)) as (server, client):
        assert client("download", key="k", path=tmp_path / "down", size=3000, etag="e") == {}
    assert (tmp_path / "down").read_bytes() == data
    assert [one.headers["Range"] for one in server.requests] == [None, "bytes=1000-2999", "bytes=2000-2999"]


@pytest.mark.parametrize("rest, code", [
    (ranges_of(bytes(3000), etag="other"), "object-changed"),
    (ranges_of(bytes(3001)), "object-changed"),
    (error(412, "PreconditionFailed"), "object-changed"),
    (Answer(200, bytes(3000), {"ETag": '"e"'}), "bucket-denied"),
    (Answer(206, bytes(2000), {"ETag": '"e"', "Content-Range": "bytes 0-1999/3000"}), "bucket-denied"),
])
def test_each_answer_of_a_download_is_checked(rest, code):
    with scripted(ranges_of(bytes(3000), cut_at=1000), rest) as (_, client):
        assert client("download", key="k", path=os.devnull, size=3000, etag="e")["error"] == code


def test_an_empty_object_is_checked_too():
    with scripted(ranges_of(b"", etag="other")) as (_, client):
        assert client("download", key="k", path=os.devnull, size=0, etag="e")["error"] == "object-changed"


def test_one_failed_range_stops_the_others():
    with scripted(Answer(is_silent=True), error(404, "NoSuchKey"), Answer(is_silent=True), patience_ms=10**9) as both:
        assert both[1]("download", key="k", path=os.devnull, size=9 * PART, etag="e")["error"] == "no-object"


def test_a_full_disk_is_named():
    with scripted(FOUND) as (_, client):
        assert client("download", key="k", path="/dev/full", **VERSION)["error"] == "disk-full"


def test_the_start_of_an_object_from_a_server_that_ignores_ranges():
    with scripted(FOUND) as (_, client):
        assert client("start", key="k", len=2) == {**VERSION, "bytes": "da"}


def test_an_error_inside_a_200_is_an_error(upload):
    late = Answer(200, b"  \n " + error(200, "InternalError").body)
    with scripted(stored_part, late, Answer(200, b"   "), COMPLETED, stored_part, error(200, "InvalidPart")) as both:
        assert both[1]("upload", **upload) == {"size": 4, "etag": "whole-1", "id": "v2"}
        assert "InvalidPart" in both[1]("upload", **upload)["detail"]


@pytest.mark.parametrize("answers, puts, etag", [
    ([error(500, "InternalError"), stored_part], 2, hashlib.md5(b"data").hexdigest()),
    ([Answer(headers={"ETag": "0" * 32}), stored_part], 2, hashlib.md5(b"data").hexdigest()),
    ([Answer(headers={"ETag": "0" * 32})] * 2, 2, "0" * 32),
    ([Answer(headers={"ETag": "0" * 32, "x-amz-server-side-encryption": "aws:kms"})], 1, "0" * 32),
    ([Answer(headers={"ETag": '"a<b"'})], 1, "a&#60;b"),
], ids=["failed", "damaged", "like-md5", "kms", "opaque"])
def test_a_part_is_repeated_if_it_failed_or_arrived_damaged(upload, answers, puts, etag):
    with scripted(*answers, COMPLETED) as (server, client):
        assert client("upload", **upload)["etag"] == "whole-1"
    *parts, completion = server.requests
    assert [one.body for one in parts] == [b"data"] * puts and f'"{etag}"'.encode() in completion.body
    assert "Content-MD5" not in parts[0].headers  # AWS refuses it unless it is signed


def test_a_private_ca(tmp_path):
    certificate = Authority(tmp_path).issue("server")
    with StandIn(FOUND, certificate=certificate) as server:
        with Client("b", server.url, KEY, patience_ms=10**9) as client:
            assert "AWS_CA_BUNDLE" in client("head", key="k")["detail"]
        with Client("b", server.url, {**KEY, "AWS_CA_BUNDLE": str(certificate.authority)}) as client:
            assert client("head", key="k") == VERSION


def test_a_bucket_is_reached_through_the_proxy():
    with StandIn(FOUND) as proxy, scripted(Answer(404), environment={"http_proxy": proxy.url}) as (server, client):
        assert client("head", key="a/./b") == VERSION
    assert proxy.requests[0].path == f"{server.url}/b/a/./b"
