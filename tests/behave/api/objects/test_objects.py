# SPDX-License-Identifier: Apache-2.0
"""Objects in buckets as the input and output of jobs, against Garage and SeaweedFS."""

import hashlib
import io
import json
import os
import random

import numpy
import pytest
from PIL import Image

from buckets import BucketFleet
from harness import eventually, refused
from openapi_contract import Contract

MIB = 1 << 20


@pytest.fixture
def b(fleet, s3, tmp_path):
    return BucketFleet(fleet, s3, tmp_path)


@pytest.fixture
def g(fleet, garage, tmp_path):
    """For what does not depend on the server."""
    return BucketFleet(fleet, garage, tmp_path)


def npy(array):
    file = io.BytesIO()
    numpy.save(file, array)
    return file.getvalue()


def product(b, first, second, **params):
    """An operand is a key in the bucket, or a list of rows."""
    operands = [{"object": b.address(one)} if isinstance(one, str) else one for one in (first, second)]
    return b.post("matrix", json.dumps(dict(zip("AB", operands, strict=True))),
                  headers={"Content-Type": "application/json"}, **params)


@pytest.mark.not_core
def test_each_kind_reads_and_writes_objects_without_a_blob_directory(make_fleet, servers, s3, tmp_path):
    b = BucketFleet(make_fleet(servers, MILLRACE_BLOB_DIR=""), s3, tmp_path)
    worker = b.start_worker()
    picture, large = io.BytesIO(), random.randbytes(40 * MIB + 1)
    Image.new("RGB", (200, 100), "red").save(picture, "JPEG")
    etag = b.put("in/a.jpg", picture.getvalue())
    b.put("in/large", large)
    b.put("in/empty", b"")

    record = b.completed(b.submit("image", ops="fit:50", input="in/a.jpg", output="out/a.jpg"))
    assert Image.open(io.BytesIO(b.get("out/a.jpg"))).size == (50, 25)
    assert s3.call("head_object", Bucket=b.bucket, Key="out/a.jpg")["ContentType"] == "image/jpeg"
    assert record["input_versions"] == {b.address("in/a.jpg"): {"size": len(picture.getvalue()), "etag": etag}}
    assert record["written"] == {"object": b.address("out/a.jpg"), "size": len(b.get("out/a.jpg")),
                                 "etag": s3.etag(b.bucket, "out/a.jpg")}
    assert b.fleet.result(record["id"]).json() == record["written"]
    assert record["params"]["ops"] == "fit:50" and "job.output" not in record["params"]

    b.completed(b.submit("hash", iterations=1, input="in/empty", output="out/digest"))
    assert b.get("out/digest") == hashlib.sha512(b"").digest()
    for key, data in ("in/large", large), ("in/empty", b""):
        b.completed(b.shell('cat "$1"', input=key, output="out/copy"))
        assert b.get("out/copy") == data
    assert b.fleet.pull() == []

    assert b.fleet.result(b.completed(b.shell('wc -c < "$1"', input="in/large"))["id"]).text == f"{len(large)}\n"
    b.completed(b.submit("hash", b"body", iterations=1, output="out/small"))
    assert b.get("out/small") == hashlib.sha512(b"body").digest()
    b.completed(b.submit("spin", seconds=0, output="out/spin"))
    assert json.loads(b.get("out/spin"))["seconds"] == 0

    tall = numpy.arange(1200.0).reshape(600, 2)  # its square is beyond MILLRACE_INLINE_MAX
    b.put("in/tall.npy", npy(tall))
    b.put("in/wide.npy", npy(tall.T.astype("f4")))  # in Fortran order
    b.completed(product(b, "in/tall.npy", "in/wide.npy", output="out/c.npy").json()["id"])
    assert (numpy.load(io.BytesIO(b.get("out/c.npy"))) == tall @ tall.T).all()
    job = b.completed(product(b, [[1, 0]], "in/wide.npy").json()["id"])["id"]
    assert b.fleet.result(job).json()["C"] == [tall[:, 0].tolist()]

    assert s3.uploads(b.bucket) == []
    fds = f"/proc/{worker.pid}/fd"
    eventually(lambda: not [fd for fd in os.scandir(fds) if "millrace-object" in os.path.realpath(fd)])
    eventually(lambda: not b.gateway.clients(), deadline=20, what="the worker closes idle connections")
    for _, _, log in b.fleet.logs():
        assert "X-Amz" not in log and s3.secret not in log


@pytest.mark.not_core(but=["garage"])
def test_keys_are_sent_as_they_are(b):
    b.start_worker()
    names = ["a b", "a+b", "100%", "a%2Fb", "café ☕", "q?x=1&y#z", "<&'\">", "=;,@$", "x" * 200]
    for name in names:
        b.put(f"in/{name}", name.encode())
    for name, job in [(name, b.shell('cat "$1"', input=f"in/{name}", output=f"out/{name}")) for name in names]:
        b.completed(job)
        assert b.get(f"out/{name}") == name.encode()
    assert sorted(b.s3.keys(b.bucket, "out/")) == sorted(f"out/{name}" for name in names)


@pytest.mark.not_core
def test_dot_segments_are_not_collapsed(g):
    g.start_worker()
    g.put("in/a/../b", b"literal")
    g.put("in/b", b"collapsed")
    g.completed(g.shell('cat "$1"', input="in/a/../b", output="out/a/../b"))
    assert g.s3.keys(g.bucket, "out/") == ["out/a/../b"] and g.get("out/a/../b") == b"literal"


@pytest.mark.not_core
def test_a_product_in_tiles_downloads_each_operand_once_and_becomes_one_object(b):
    b.start_worker(MILLRACE_SLOTS=2)
    square = numpy.random.default_rng(1).integers(-9, 9, (700, 700))
    b.put("in/a.npy", npy(square))
    b.s3.relay.requests.clear()
    job = product(b, "in/a.npy", "in/a.npy", tile_m=300, tile_n=200, output="out/c.npy").json()["id"]
    record = b.completed(job)
    result = numpy.load(io.BytesIO(b.get("out/c.npy")))
    assert result.dtype == square.dtype and (result == square @ square).all()
    assert record["written"]["size"] == record["result"]["size"] == len(b.get("out/c.npy")) and record["verified"]
    assert len([line for line in b.fleet.events("job-completed") if line.get("parent") == job]) == 12
    assert len([one for one in b.s3.relay.requests if one.method == "GET" and "If-Match" in one.headers]) == 1
    assert len([name for name in b.fleet.servers.store().zrange("spent", 0, -1) if name.startswith(job)]) == 12
    b.fleet.assert_adds_up()


@pytest.mark.not_core
def test_a_job_reads_the_version_of_its_submit_or_fails(b):
    for key in "in/changed", "in/deleted", "in/same":
        b.put(key, b"one")
    changed, deleted, same = (b.shell('cat "$1"', input=f"in/{name}", output=f"out/{name}")
                              for name in ("changed", "deleted", "same"))
    b.put("in/changed", b"two")
    b.s3.delete(b.bucket, "in/deleted")
    b.put("in/same", b"one")
    b.start_worker()
    assert b.failed(changed, "object-changed", b.address("in/changed"), "overwritten")["attempt"] == 1
    b.failed(deleted, "object-changed", "deleted")
    b.completed(same)
    assert b.s3.keys(b.bucket, "out/") == ["out/same"]


@pytest.mark.not_core
def test_in_a_bucket_with_versions_a_job_reads_its_version_after_an_overwrite(fleet, _shared_seaweedfs, tmp_path):
    b = BucketFleet(fleet, _shared_seaweedfs.reset(), tmp_path)
    b.s3.call("put_bucket_versioning", Bucket=b.bucket, VersioningConfiguration={"Status": "Enabled"})
    b.put("in/a", b"one")
    job = b.shell('cat "$1"', input="in/a")
    b.put("in/a", b"three")
    first = b.start_worker(MILLRACE_LEASE_SECONDS=3)
    assert b.fleet.result(b.completed(job)["id"]).content == b"one"

    with b.s3.relay.hold(lambda request: request.method == "GET") as held:
        delayed = b.shell('cat "$1"', input="in/a", delay=1)
        held.wait()
        first.kill9()
    b.s3.delete(b.bucket, "in/a")
    b.start_worker(MILLRACE_LEASE_SECONDS=3)
    assert b.fleet.result(b.completed(delayed)["id"]).content == b"three"


@pytest.mark.not_core
def test_a_job_that_waits_reads_what_exists_at_its_first_start(g):
    g.put("out/text", b"stale")
    first = g.shell("echo fresh text", output="out/text")
    second = g.shell('cat "$1"', input="out/text", after=first)
    missing = g.shell('cat "$1"', input="out/never", after=first)
    square = product(g, [[1, 2], [3, 4]], [[1, 2], [3, 4]], output="out/square.npy").json()["id"]
    refused(product(g, "out/square.npy", "out/square.npy", after=square), 422, "no-object", "m, k and n")
    fourth = product(g, "out/square.npy", "out/square.npy", after=square, m=2, k=2, n=2, tile_m=1,
                     tile_n=2).json()["id"]
    misshapen = product(g, "out/square.npy", [[1], [2], [3]], after=square, m=2).json()["id"]
    assert g.fleet.job(second)["input_versions"] == {g.address("out/text"): None}
    g.start_worker()
    assert g.fleet.result(g.completed(second)["id"]).text == "fresh text\n"
    assert g.fleet.job(second)["input_versions"][g.address("out/text")]["etag"] == g.fleet.job(first)["written"]["etag"]
    g.failed(missing, "no-object", "out/never")
    assert g.fleet.result(g.completed(fourth)["id"]).json()["C"] == [[199, 290], [435, 634]]
    g.failed(misshapen, "bad-shape", "2 x 2", "is 3")


@pytest.mark.not_core
def test_the_first_start_pins_the_version_for_later_attempts(g):
    g.put("in/a", b"one")
    job = g.shell('cat "$1"', input="in/a", delay=1)
    with g.s3.relay.hold(lambda request: request.method == "GET") as held:
        worker = g.start_worker(MILLRACE_LEASE_SECONDS=3)
        held.wait()
        worker.kill9()
    g.put("in/a", b"two")
    g.start_worker(MILLRACE_LEASE_SECONDS=3)
    g.failed(job, "object-changed")


@pytest.mark.not_core
def test_reuse_follows_the_versions_of_input_and_output(g):
    g.start_worker()

    def run():
        return g.completed(g.submit("hash", iterations=1, input="in/a", output="out/a", reuse=1))["id"]

    g.put("in/a", b"one")
    first = run()
    assert run() == first
    g.put("in/a", b"two")
    second = run()
    assert second != first and g.get("out/a") == hashlib.sha512(b"two").digest()
    g.put("in/a", b"one")  # the first job's input, but its output has been overwritten
    assert run() not in (first, second) and g.get("out/a") == hashlib.sha512(b"one").digest()
    g.s3.delete(g.bucket, "out/a")
    run()
    assert g.get("out/a") == hashlib.sha512(b"one").digest()
    refused(g.post("hash", iterations=1, input="in/a", reuse=1, delay=5), 400, "bad-parameter", "reuse")


@pytest.mark.not_core
def test_a_repeated_request_is_the_same_job_although_that_has_overwritten_its_input(g):
    g.start_worker()
    g.put("out/a", b"one")
    once = {"input": "out/a", "output": "out/a", "iterations": 1, "headers": {"Idempotency-Key": "k"}}
    job = g.completed(g.submit("hash", **once))["id"]
    assert g.submit("hash", **once) == job
    refused(g.post("hash", **once | {"output": "out/b"}), 422, "key-reused")
    line = json.dumps({"kind": "hash", "params": {"iterations": 1, "input_object": g.address("out/a")}})

    def batch():
        return g.fleet.call("POST", "/jobs", data=line + "\n", headers={"Idempotency-Key": "b"}).json()

    listed = g.completed(batch()["id"])["id"]
    g.s3.delete(g.bucket, "out/a")
    assert g.submit("hash", **once) == job and batch()["id"] == listed
    refused(g.post("hash", **once | {"headers": {"Idempotency-Key": "new"}}), 422, "no-object")


@pytest.mark.not_core
def test_a_product_that_has_overwritten_its_operand_can_be_repeated(g):
    g.start_worker()
    g.put("out/a.npy", npy(numpy.ones((2, 3))))
    body = json.dumps({"A": {"object": g.address("out/a.npy")}, "B": [[1], [2], [3]]})
    once = {"output": "out/a.npy", "headers": {"Idempotency-Key": "k", "Content-Type": "application/json"}}
    job = g.completed(g.submit("matrix", body, **once))["id"]
    assert g.submit("matrix", body, **once) == job


@pytest.mark.not_core
def test_a_kept_process_gets_each_jobs_own_object(g):
    g.start_worker()
    serve = ("import os, socket\n"
             "jobs = socket.socket(fileno=int(os.environ['MILLRACE_JOBS_FD']))\n"
             "while fds := socket.recv_fds(jobs, 65536, 253)[1]:\n"
             "    data = os.read(fds[0], 99)\n"
             "    jobs.sendall(b'%d\\n' % len(data) + data)")
    for name in "one", "two":
        g.put(f"in/{name}", name.encode())
        g.completed(g.submit("run", arg=["/usr/bin/python3", "-c", serve], process="p", input=f"in/{name}",
                             output=f"out/{name}"))
        assert g.get(f"out/{name}") == name.encode()


@pytest.mark.not_core
def test_a_schedule_reads_the_object_of_each_run(g):
    g.start_worker()
    params = {"iterations": 1, "input_object": g.address("in/later"), "output_object": g.address("out/a")}
    made = g.fleet.call("POST", "/schedules", json={"cron": "0 0 1 1 *", "job": {"kind": "hash", "params": params}})
    for data in b"one", b"two":
        g.put("in/later", data)
        g.completed(g.fleet.call("POST", f"/schedules/{made.json()['id']}/run").json()["id"])
        assert g.get("out/a") == hashlib.sha512(data).digest()


@pytest.mark.not_core
def test_a_batch_names_objects_by_the_long_names_and_its_group_lists_them(g):
    g.start_worker()
    for number in 1, 2:
        g.put(f"in/{number}", bytes(number))
    group = g.fleet.call("POST", "/groups").json()["id"]
    objects = {"input_object": g.address("in/{index}"), "output_object": g.address("out/{index}")}
    lines = [{"kind": "hash", "array": "1-2", "params": {"iterations": 1, **objects}},
             {"kind": "hash", "params": {"iterations": 1}, "input": g.address("in/1")}]
    answer = g.fleet.call("POST", f"/groups/{group}/jobs", data="".join(json.dumps(line) + "\n" for line in lines))
    jobs = [g.completed(json.loads(line)["id"]) for line in answer.text.splitlines()]
    assert [g.get(f"out/{n}") for n in (1, 2)] == [hashlib.sha512(bytes(n)).digest() for n in (1, 2)]
    assert hashlib.sha512(g.address("in/1").encode()).hexdigest() in g.fleet.result(jobs[2]["id"]).text
    g.fleet.call("POST", f"/groups/{group}/close")
    results = [json.loads(line) for line in g.fleet.call("GET", f"/groups/{group}/results").text.splitlines()]
    assert {one["written"]["object"] for one in results if "written" in one} == {g.address("out/1"), g.address("out/2")}

    writer = jobs[0]["id"]
    g.failed(g.submit("hash", iterations=1, result_of=writer), "after-failed", g.address("out/1"), "input")
    refused(g.post("run", arg="true", result=f"{writer}/x"), 400, "bad-parameter", g.address("out/1"))
    assert g.fleet.call("DELETE", f"/jobs/{writer}/result").status_code == 204
    assert g.fleet.result(writer).json() == jobs[0]["written"] and g.get("out/1")


@pytest.mark.not_core
def test_the_longest_options_fit_a_message(g):
    g.start_worker()
    key = '"' * 400  # doubled by JSON; Garage refuses much longer ones
    g.put(f"in/{key}", b"one")
    g.completed(g.submit("hash", iterations=1, input=f"in/{key}", output=f"out/{key}", label="z" * 128,
                         values=json.dumps({"v": "y" * 4080})))
    assert g.get(f"out/{key}") == hashlib.sha512(b"one").digest()


@pytest.mark.not_core
def test_mistakes_are_refused_at_the_submit(b):
    b.put("in/a", b"not NumPy")
    b.put("in/empty", b"")
    b.put("in/m.npy", npy(numpy.ones((2, 3))))
    refused(b.post("hash", iterations=1, input="in/missing"), 422, "no-object", b.address("in/missing"))
    refused(b.post("hash", iterations=1, input="in/"), 400, "bad-parameter", "prefix")
    refused(b.post("hash", b"x", iterations=1, input="in/a"), 400, "bad-body", "no body")
    refused(b.post("hash", iter([b"x"]), iterations=1, input="in/a"), 400, "bad-body", "no body")
    refused(b.post("hash", iterations=1, input="in/a", input_object=b.address("in/a")), 400, "bad-parameter", "twice")
    refused(b.post("hash", iterations=1, input_object="https://example.org/a"), 400, "bad-parameter", "s3://BUCKET/KEY")
    refused(b.fleet.call("POST", "/jobs/image?ops=fit:9&input=photos/a.jpg"), 400, "bad-parameter", "s3://BUCKET/KEY")
    refused(b.post("image", ops="fit:9", input="in/empty"), 400, "bad-body", "the input object is empty")
    refused(b.post("spin", seconds=0, input="in/a"), 400, "bad-body", "no input object")
    refused(b.post("matrix", input="in/m.npy"), 400, "bad-body", '"object"')
    refused(product(b, "in/a", [[1]]), 400, "bad-body", "operand A", b.address("in/a"))
    refused(product(b, "in/a\tb", [[1]]), 400, "bad-parameter")
    refused(product(b, [[1]], "in/empty"), 400, "bad-body", "operand B")
    refused(product(b, "in/m.npy", "in/m.npy"), 400, "bad-shape", "operand B", "2 x 3")
    assert b.fleet.stats()["jobs"]["accepted"] == 0


@pytest.mark.not_core
def test_a_listing_comes_in_pages(b):
    keys = sorted(["in/a b", "in/a+b", "in/100%", "in/café", "in/sub/x", "in/<&>"], key=str.encode)
    etags = {key: b.put(key, key.encode()) for key in [*keys, "out/other"]}
    found, query = [], {"prefix": b.address("in/"), "limit": 4}
    while True:
        page = b.fleet.call("GET", "/objects", params=query).json()
        found += [(one["key"], one["size"], one["etag"]) for one in page["objects"]]
        assert page["access"] == "read" and len(page["objects"]) <= 4
        if not page["next"]:
            break
        query["after"] = page["next"]
    assert sorted(found) == sorted((key, len(key.encode()), etags[key]) for key in keys)
    assert b.fleet.call("GET", "/objects", params={"prefix": b.address("out/")}).json()["access"] == "write"
    refused(b.fleet.call("GET", "/objects", params={"prefix": b.address("")}), 403, "not-allowed",
            "MILLRACE_BUCKETS_FILE")


@pytest.mark.not_core
def test_a_worker_without_a_gateway_says_what_to_set(g):
    g.start_worker(MILLRACE_GATEWAY_URL="")
    g.failed(g.submit("hash", b"x", iterations=1, output="out/a", attempts=1), "io", "MILLRACE_GATEWAY_URL")


@pytest.mark.not_core
def test_an_object_beyond_the_disk_of_tmpdir_fails_with_the_remedy(g, small_disk):
    g.start_worker(TMPDIR=small_disk)
    g.put("in/large", bytes(8 * MIB))
    g.failed(g.submit("hash", iterations=1, input="in/large", attempts=1), "disk-full", "TMPDIR")
    eventually(lambda: os.statvfs(small_disk).f_bavail * os.statvfs(small_disk).f_frsize > 3 * MIB)


@pytest.mark.not_core
def test_answers_about_objects_fit_the_openapi_document(g):
    contract = Contract(g.fleet.call("GET", "/openapi.json").json())

    def call(method, path, job="", **more):
        return contract.check(method, path, g.fleet.call(method, path.replace("{id}", job), **more))

    g.start_worker()
    g.put("in/a", b"one")
    job = g.completed(g.submit("hash", iterations=1, input="in/a", output="out/a"))["id"]
    assert "written" in call("GET", "/jobs/{id}", job).json()
    assert call("GET", "/objects", params={"prefix": g.address("in/")}).json()["objects"]
    assert call("GET", "/objects", params={"prefix": g.address("")}).status_code == 403
    assert call("POST", "/jobs/{id}/objects", job, json={"action": "pin"}).status_code == 409
    contract.check_body("POST", "/jobs/matrix", "application/json", {"A": {"object": g.address("in/a")}, "B": [[1]]})


@pytest.mark.not_core
def test_the_digest_of_a_job_with_an_output_object_is_the_one_that_releases_have_stored(g):
    job = g.submit("hash", b"x", headers={"Idempotency-Key": "once"}, iterations=1, output="out/a")
    parts = "hash", '{"job.output":1,"iterations":1}', f'{{"output_object":"{g.address("out/a")}"}}', "x"
    assert g.fleet.servers.store().hget(f"job:{job}", "digest") == hashlib.sha256("\0".join(parts).encode()).hexdigest()
