# SPDX-License-Identifier: Apache-2.0
"""The S3 client against Garage and SeaweedFS."""

import gzip
import os
import time

import pytest

from s3_client import PART, Client

KEYS = ["a b", "a+b", "a%20b", "100%", "é/日本", "a&b=c?d#e", "<'\">", "~!*(),;:@$", "tab\there", "a..b/..c"]


@pytest.fixture
def bucket(s3):
    return s3.bucket()


@pytest.fixture
def client(s3, bucket):
    with Client(bucket, s3.endpoint, s3.environment) as opened:
        yield opened


@pytest.mark.not_core(but=["garage-0"])
@pytest.mark.parametrize("size", [0, 200_000, 2 * PART + 1])
def test_an_object_goes_up_and_comes_down(s3, bucket, client, tmp_path, size):
    data = os.urandom(size)
    (tmp_path / "up").write_bytes(data)
    written = client("upload", key="k", path=tmp_path / "up")
    assert s3.get(bucket, "k") == data and not s3.uploads(bucket), written
    version = client("head", key="k")
    assert version == {"size": size, "etag": s3.etag(bucket, "k"), "id": version["id"]}
    assert written["etag"] == version["etag"]
    assert client("download", key="k", path=tmp_path / "down", **version) == {}
    assert (tmp_path / "down").read_bytes() == data


@pytest.mark.not_core
def test_keys_are_sent_and_listed_as_they_are(s3, bucket, client, tmp_path):
    for key in KEYS:
        (tmp_path / "up").write_text(key, encoding="utf-8")
        assert "error" not in client("upload", key=f"p +%/{key}", path=tmp_path / "up")
        assert s3.get(bucket, f"p +%/{key}") == key.encode()
        assert client("start", key=f"p +%/{key}", len=100)["bytes"] == key
    s3.put(bucket, "q", b"outside the prefix")
    entries, token = [], ""
    while True:
        page = client("list", key="p +%/", token=token, limit=2)
        assert len(page["entries"]) <= 2
        entries += page["entries"]
        if not (token := page["next"]):
            break
    assert sorted((one["key"], one["size"]) for one in entries) == sorted(
        (f"p +%/{key}", len(key.encode())) for key in KEYS)
    assert entries[0]["etag"] == s3.etag(bucket, entries[0]["key"])
    assert abs(entries[0]["modified_ms"] / 1000 - time.time()) < 3600


@pytest.mark.not_core
@pytest.mark.parametrize("key", ["open/../secret", "open/..\\secret"])
def test_dots_in_a_key_never_reach_another_object(s3, bucket, client, tmp_path, key):
    """Garage keeps such a key. SeaweedFS would resolve it, so the client refuses it."""
    s3.put(bucket, "secret", b"secret")
    (tmp_path / "up").write_text("mine")
    code = "no-object" if s3.PROGRAM == "garage" else "bucket-denied"
    assert client("start", key=key, len=10)["error"] == code
    assert client("download", key=key, path=os.devnull, size=6, etag=s3.etag(bucket, "secret"))["error"] == code
    assert not client("list", key=key[:-1], limit=10).get("entries")
    client("delete", key=key)
    client("upload", key=key, path=tmp_path / "up")
    assert s3.get(bucket, "secret") == b"secret"
    assert s3.keys(bucket) == ([key, "secret"] if s3.PROGRAM == "garage" else ["secret"])


@pytest.mark.not_core(but=["garage"])
def test_dots_are_refused_also_in_an_empty_bucket(s3, client):
    assert ("error" in client("begin", key="a/../../b")) == (s3.PROGRAM != "garage")


@pytest.mark.not_core(but=["garage"])
def test_the_start_of_an_object(s3, bucket, client):
    s3.put(bucket, "k", b"0123456789")
    s3.put(bucket, "empty", b"")
    for key, wanted, start, size in [("k", 4, "0123", 10), ("k", 99, "0123456789", 10), ("empty", 4, "", 0)]:
        answer = client("start", key=key, len=wanted)
        assert (answer["bytes"], answer["size"], answer["etag"]) == (start, size, s3.etag(bucket, key))


@pytest.mark.not_core(but=["garage"])
def test_a_compressed_object_arrives_as_stored(s3, bucket, client, tmp_path):
    data = gzip.compress(b"text " * 10_000)
    s3.call("put_object", Bucket=bucket, Key="k", Body=data, ContentEncoding="gzip", ContentType="text/plain")
    assert client("download", key="k", path=tmp_path / "down", **client("head", key="k")) == {}
    assert (tmp_path / "down").read_bytes() == data


@pytest.mark.not_core
def test_a_replaced_or_deleted_object_is_not_downloaded(s3, bucket, client, tmp_path):
    s3.put(bucket, "k", b"old")
    version = {**client("head", key="k"), "id": ""}
    s3.put(bucket, "k", b"new")
    assert client("download", key="k", path=tmp_path / "down", **version)["error"] == "object-changed"
    assert client("delete", key="k") == client("delete", key="k") == {}
    answer = client("download", key="k", path=tmp_path / "down", **version)
    assert answer["error"] in ("no-object", "object-changed")  # SeaweedFS checks If-Match first
    assert client("head", key="k")["error"] == "no-object"


@pytest.mark.not_core(but=["garage-0", "garage-3145728"])
@pytest.mark.parametrize("size", [0, 3 << 20])
def test_an_aborted_upload_writes_nothing(s3, bucket, client, tmp_path, size):
    (tmp_path / "up").write_bytes(os.urandom(size))
    upload = client("begin", key="k")["upload"]
    assert s3.uploads(bucket) == ["k"]
    assert client("abort", key="k", upload=upload) == client("abort", key="k", upload=upload) == {}
    assert client("upload", key="k", upload=upload, path=tmp_path / "up")["error"] == "no-object"
    assert s3.get(bucket, "k") is None and not s3.uploads(bucket)


@pytest.mark.not_core(but=["garage-AWS_ACCESS_KEY_ID", "garage-AWS_SECRET_ACCESS_KEY"])
@pytest.mark.parametrize("variable", ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"])
def test_wrong_credentials_are_denied_and_not_quoted(s3, bucket, variable):
    wrong = {**s3.environment, variable: s3.environment[variable][:-4] + "0000"}
    with Client(bucket, s3.endpoint, wrong) as client:
        for answer in client("head", key="k"), client("begin", key="k"):
            assert answer["error"] == "bucket-denied" and f"s3://{bucket}/k" in answer["detail"]
            assert not any(value in answer["detail"] for value in wrong.values())


@pytest.mark.not_core(but=["garage"])
def test_a_missing_bucket_is_named(s3):
    with Client("nowhere", s3.endpoint, s3.environment) as client:
        answer = client("list", key="", limit=1)
    assert answer["error"] == "no-object" and "the bucket does not exist" in answer["detail"]


def test_the_right_region_is_named(garage):
    with Client(garage.bucket(), garage.endpoint, garage.environment, region="us-east-1") as client:
        assert f"is in the region {garage.region}" in client("head", key="k")["detail"]
