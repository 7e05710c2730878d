# SPDX-License-Identifier: Apache-2.0
"""MILLRACE_BUCKETS_FILE: who may reach which objects, at the submit and at each signing."""

import hashlib
import json

import pytest

from buckets import BucketFleet
from harness import eventually, refused


@pytest.fixture
def b(fleet, garage, tmp_path):
    return BucketFleet(fleet, garage, tmp_path)


def is_refused(answer, *words):
    return refused(answer, 403, "not-allowed", "MILLRACE_BUCKETS_FILE", *words)


def test_only_listed_prefixes_are_reached(b):
    b.put("in/a", b"a")
    b.put("secret", b"s")
    b.s3.relay.requests.clear()
    for key in "secret", "inner/a", "IN/a", "in/../secret", "in/a/../../secret", "in/.//../secret", "ann/a":
        is_refused(b.post("hash", iterations=1, input=key), "read")
    is_refused(b.post("hash", b"x", iterations=1, output="in/a"), "write")
    is_refused(b.post("hash", iterations=1, input="in/a", output="secret"), "write")
    is_refused(b.post("hash", iterations=1, input="secret", delay=60))
    for bucket in b.bucket + "x", b.bucket[:-1], b.bucket.upper():
        is_refused(b.post("hash", iterations=1, input_object=f"s3://{bucket}/in/a"))
    for address in f"s3://{b.bucket}@host/in/a", f"s3://{b.bucket}:80/in/a", "s3://../in/a", "s3:///in/a":
        refused(b.post("hash", iterations=1, input_object=address), 400, "bad-parameter")
    operands = json.dumps({"A": {"object": b.address("secret")}, "B": [[1]]})
    is_refused(b.post("matrix", operands, headers={"Content-Type": "application/json"}))
    assert b.s3.relay.requests == []


def test_a_gateway_without_the_file_names_the_setting(fleet):
    fleet.start_gateway()
    is_refused(fleet.call("POST", "/jobs/hash?iterations=1&input=s3://b/a"))
    is_refused(fleet.call("GET", "/objects?prefix=s3://b/"))


@pytest.mark.not_core
def test_an_entry_with_keys_is_for_those_keys_alone(b, tmp_path):
    keys = tmp_path / "api-keys"
    keys.write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:{role}\n"
                            for name, role in (("ann", "submit"), ("bob", "submit"), ("root", "admin"))))
    b.gateway = b.start_gateway(MILLRACE_API_KEY_FILE=keys)
    b.start_worker()  # needs no key

    def post(name):
        return b.post("hash", b"x", iterations=1, output="ann/a", gateway=b.gateway,
                      headers={"Authorization": f"Bearer {name}"})

    is_refused(post("bob"), "bob")
    is_refused(post("root"))
    b.completed(post("ann").json()["id"])
    assert b.get("ann/a") == hashlib.sha512(b"x").digest()


@pytest.mark.not_core
def test_an_output_object_does_not_count_against_the_bytes_of_a_key(b, tmp_path):
    keys = tmp_path / "api-keys"
    keys.write_text(f"ann:{hashlib.sha256(b'ann').hexdigest()}:submit:bytes=1M\n")
    limited = b.start_gateway(MILLRACE_API_KEY_FILE=keys)
    b.start_worker()
    for _ in range(2):
        job = eventually(lambda: b.shell("head -c 2000000 /dev/zero", output="out/a", gateway=limited))
        assert b.completed(job)["written"]["size"] == 2_000_000
        eventually(lambda job=job: not b.fleet.servers.store().hexists("quota:bytes:ann", job))


@pytest.mark.not_core
def test_access_is_checked_again_when_a_url_is_signed(b):
    b.put("in/a", b"a")
    reader = b.submit("hash", iterations=1, input="in/a")
    writer = b.submit("hash", b"x", iterations=1, output="out/a")
    b.allow(("out/", "read"))
    eventually(lambda: is_refused(b.post("hash", iterations=1, input="in/a", delay=600)))
    b.start_worker()
    b.failed(reader, "not-allowed", "MILLRACE_BUCKETS_FILE")
    b.failed(writer, "not-allowed", "MILLRACE_BUCKETS_FILE")
    assert b.get("out/a") is None


@pytest.mark.not_core
def test_an_entry_is_revoked_whatever_else_is_wrong_with_the_file(b):
    b.put("in/a", b"a")
    b.allow(("out/", "write"), ("other/", "raed"))
    eventually(lambda: is_refused(b.post("hash", iterations=1, input="in/a", delay=600)))
    assert "entry 2" in b.gateway.events("buckets-refused")[0]["reason"]
    assert b.submit("hash", b"x", iterations=1, output="out/a")
    b.file.unlink()
    eventually(lambda: is_refused(b.post("hash", b"x", iterations=1, output="out/a", delay=600)))


@pytest.mark.not_core
def test_a_broken_file_fails_no_accepted_job(b):
    b.put("in/a", b"a")
    job = b.submit("hash", iterations=1, input="in/a")
    text = b.file.read_text()
    b.file.write_text(text[:-1])
    eventually(lambda: is_refused(b.post("hash", iterations=1, input="in/a", delay=600)))
    b.start_worker()
    eventually(lambda: 'route="/jobs/*/objects",code="503"' in b.fleet.call("GET", "/metrics").text)
    b.file.write_text(text)
    b.completed(job)


@pytest.mark.not_core
def test_only_the_claim_gets_urls_and_only_for_its_own_objects(b):
    b.put("in/a", b"a")
    b.start_worker()
    job = b.shell('sleep 600 < "$1"', input="in/a")
    b.fleet.wait_state(job, "in-progress")
    fence, copy = b.fleet.servers.store().hmget(f"job:{job}", "fence", "copy")

    def ask(**body):
        claim = {"fence": fence, "copy": copy}
        return b.fleet.call("POST", f"/jobs/{job}/objects", json={"action": "get", **claim, **body})

    assert f"/{b.bucket}/in/a?" in ask(object=b.address("out/other")).json()["url"]
    for wrong in {"copy": ""}, {"copy": "0" * 32}, {"fence": "1"}:
        refused(ask(**wrong), 409, "wrong-state")
    refused(ask(input=1), 400, "bad-parameter")
    refused(ask(action="begin"), 400, "bad-parameter", "no output")
    refused(ask(action="delete"), 400, "bad-json")
    assert copy not in json.dumps(b.fleet.job(job))
    b.fleet.call("DELETE", f"/jobs/{job}")
    refused(ask(), 409, "wrong-state")


@pytest.mark.not_core
def test_credentials_that_the_server_refuses_fail_at_once(fleet, s3, tmp_path):
    b = BucketFleet(fleet, s3, tmp_path, AWS_SECRET_ACCESS_KEY="0" * 64)
    b.put("in/a", b"a")
    b.start_worker()
    refused(b.post("hash", iterations=1, input="in/a"), 403, "bucket-denied", b.address("in/a"))
    assert b.failed(b.submit("hash", b"x", iterations=1, output="out/a"), "bucket-denied")["attempt"] == 1


@pytest.mark.not_core
def test_an_output_is_created_with_the_encryption_of_its_entry(b):
    header = "x-amz-server-side-encryption"
    members = {"plain": {}, "aes": {"encryption": "AES256"}, "kms": {"encryption": "aws:kms", "kms_key": "alias/a"}}
    b.file.write_text(json.dumps([b.s3.entry(b.address(f"{name}/"), "write", **more)
                                  for name, more in members.items()]))
    eventually(lambda: b.fleet.call("GET", f"/objects?prefix={b.address('kms/')}").ok)
    b.start_worker()
    for name, more in members.items():
        b.s3.relay.requests.clear()
        b.completed(b.shell("echo a", b"x", output=f"{name}/a"))
        b.completed(b.shell("true", b"x", output=f"{name}/empty"))  # Garage needs a PutObject for it
        writes = [one for one in b.s3.relay.requests if one.method in ("PUT", "POST")]
        sent = {(one.method, one.headers[header], one.headers[header + "-aws-kms-key-id"])
                for one in writes if "uploadId" not in one.query}
        assert sent == {(method, more.get("encryption"), more.get("kms_key")) for method in ("PUT", "POST")}
        assert not any(header in one.headers for one in writes if "uploadId" in one.query)
        assert b.get(f"{name}/a") == b"a\n"


ENTRY = {"prefix": "s3://data/", "access": "read", "credentials": "environment", "region": "x",
         "endpoint": "http://127.0.0.1:9"}


@pytest.mark.not_core(but=["document7-end with a slash"])
@pytest.mark.parametrize("document, words", [
    (ENTRY, "JSON list"),
    ([ENTRY, ENTRY | {"key": ["ann"]}], "entry 2: unknown member 'key'"),
    ([ENTRY | {"keys": "ann"}], "a list of names"),
    ([ENTRY | {"access": "rw"}], "read or write"),
    ([ENTRY | {"encryption": "kms"}], "AES256, aws:kms or"),
    ([ENTRY | {"kms_key": "alias/a"}], "aws:kms"),
    ([ENTRY | {"encryption": "aws:kms", "kms_key": "alias/a\n"}], "without blanks"),
    ([ENTRY | {"prefix": "s3://data/ann"}], "end with a slash"),
    ([ENTRY | {"prefix": "data/"}], "s3://BUCKET/KEY"),
    ([ENTRY | {"credentials": "magic"}], "environment"),
    ([{"prefix": "s3://data/", "access": "read"}], "credentials"),
    ([ENTRY | {"prefix": "s3://fleet/"}], "overlaps MILLRACE_BLOB_BUCKET"),
    ([ENTRY | {"prefix": "s3://fleet/blobs/ab/"}], "overlaps MILLRACE_BLOB_BUCKET"),
])
def test_a_gateway_does_not_start_with_an_invalid_file(fleet, tmp_path, document, words):
    (tmp_path / "buckets.json").write_text(json.dumps(document))
    blob_store = {"MILLRACE_BLOB_BUCKET": "s3://fleet/blobs/", "MILLRACE_BLOB_BUCKET_REGION": "x",
                  "MILLRACE_BLOB_BUCKET_ENDPOINT": ENTRY["endpoint"], "MILLRACE_BLOB_BUCKET_CREDENTIALS": "environment"}
    gateway = fleet.start_gateway(wait=False, MILLRACE_BUCKETS_FILE=tmp_path / "buckets.json", AWS_ACCESS_KEY_ID="a",
                                  AWS_SECRET_ACCESS_KEY="b", **blob_store if "overlaps" in words else {})
    gateway.wait()
    assert gateway.returncode and "MILLRACE_BUCKETS_FILE" in gateway.log() and words in gateway.log()
