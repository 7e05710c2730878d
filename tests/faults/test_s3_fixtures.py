# SPDX-License-Identifier: Apache-2.0
"""What the tests of buckets assume about their S3 servers and the relay (tests/support/storage/s3.py)."""

import os
from concurrent.futures import ThreadPoolExecutor

import requests


def signed(s3, method, bucket, key):
    """A presigned URL that leads through the relay. The signature covers the Host header."""
    url = s3.call("generate_presigned_url", ClientMethod=method, Params={"Bucket": bucket, "Key": key})
    host = s3.inner_endpoint.removeprefix("http://")
    return {"url": url.replace(s3.inner_endpoint, s3.endpoint), "headers": {"Host": host}, "timeout": 60}


def test_a_request_needs_a_valid_signature(s3):
    bucket = s3.bucket()
    s3.put(bucket, "a", b"data")
    request = signed(s3, "get_object", bucket, "a")
    assert requests.get(**request).content == b"data"
    assert requests.get(**{**request, "url": request["url"].replace("/a?", "/b?")}).status_code == 403
    assert requests.get(f"{s3.endpoint}/{bucket}/a", timeout=60).status_code == 403
    assert [(one.path, one.is_presigned) for one in s3.relay.requests] == [
        (f"/{bucket}/a", True), (f"/{bucket}/b", True), (f"/{bucket}/a", False)]


def test_a_held_request_reaches_the_server_after_its_release(garage):
    bucket, data = garage.bucket(), os.urandom(3_000_000)
    with ThreadPoolExecutor() as pool:
        with garage.relay.hold(lambda request: request.method == "PUT") as held:
            answer = pool.submit(requests.put, data=data, **signed(garage, "put_object", bucket, "a b"))
            assert held.wait().path == f"/{bucket}/a b"
            assert garage.get(bucket, "a b") is None
        assert answer.result().status_code == 200
    assert garage.get(bucket, "a b") == data


def test_a_killed_server_keeps_what_it_acknowledged(s3):
    bucket, objects = s3.bucket(), {f"key-{size}": os.urandom(size) for size in (0, 10, 100_000, 6_000_000)}
    s3.call("create_multipart_upload", Bucket=bucket, Key="open")
    for key, data in objects.items():
        s3.put(bucket, key, data)
    s3.restart()
    assert {key: s3.get(bucket, key) for key in s3.keys(bucket)} == objects
    assert s3.uploads(bucket) == ["open"]
