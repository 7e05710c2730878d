# SPDX-License-Identifier: Apache-2.0
"""MILLRACE_BLOB_BUCKET: two gateways and their workers share no directory."""

import base64
import hashlib
import io
import json
import os
import re
import tarfile
import uuid
from concurrent.futures import ThreadPoolExecutor

import numpy
import pytest
import requests
from output_jobs import is_archived
from large_products import as_npy, integers
from package_uploads import archive

from blob_bucket_fleet import PREFIX, TRAILER_BYTES, BlobBucketFleet, files_of
from callers import KeyFile
from harness import eventually, refused
from openapi_contract import Contract
from proxy import Proxy

MIB = 1 << 20
NPY = {"Accept": "application/x-npy"}


@pytest.fixture
def make_site(standing_servers, make_fleet, tmp_path):
    """Only programs need a key."""
    standing_servers.empty()
    keys, environments = KeyFile(tmp_path / "keys"), tmp_path / "environments.json"
    keys.write(keys.line("ann", "submit"), keys.line("bob", "submit"))
    environments.write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))

    def make(server, gateways=2, **env):
        if "MILLRACE_API_KEY_FILE" not in env:
            env["MILLRACE_PROGRAM_KEY_FILE"] = keys.path
        site = BlobBucketFleet(make_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=environments), server, **env)
        for _ in range(gateways):
            site.start_gateway()
        return site
    return make


def key(name="ann"):
    return {"Authorization": f"Bearer key-of-{name}"}


def made(fleet, method, path, gateway=None, sender="ann", **more):
    answer = fleet.call(method, path, gateway, headers=key(sender), **more)
    assert answer.status_code in (200, 201, 202), answer.text
    return answer.json()["id"]


def run(fleet, line, query="", **more):
    return made(fleet, "POST", f"/jobs/run?{query}", params={"arg": ["sh", "-c", line]}, **more)


def completed(fleet, job):
    record = fleet.wait_end(job, 90)
    assert record["state"] == "completed", record
    return job


def result(fleet, job, **more):
    """Through the last gateway."""
    return fleet.result(completed(fleet, job), fleet.gateways[-1], **more).content


def received(fleet, blob):
    """How many bytes of the blob a download brings."""
    try:
        answer = fleet.call("GET", f"/blobs/{blob}")
    except requests.RequestException:  # only newer versions notice a body that is cut short
        return 0
    return len(answer.content) if answer.ok else 0


@pytest.mark.not_core(but=["garage"])
def test_uploads_are_the_same_at_every_gateway(make_site, s3):
    site = make_site(s3)
    fleet, other = site.fleet, site.fleet.gateways[1]
    for size in 1, 300_000, 20 * MIB:  # the last in parts
        data = os.urandom(size)
        blob = made(fleet, "PUT", "/blobs", data=data)
        assert site.stored(blob)[:-TRAILER_BYTES] == data
        assert fleet.call("GET", f"/blobs/{blob}", other).content == data
        part = fleet.call("GET", f"/blobs/{blob}", other, headers={"Range": f"bytes={size // 2}-{size // 2 + 99}"})
        assert (part.status_code, part.content) == (206, data[size // 2:][:100])
        assert fleet.call("GET", f"/blobs?prefix={blob}", other).json() == {"blobs": [{"id": blob, "size": size}]}
        assert fleet.call("DELETE", f"/blobs/{blob}").status_code == 204
        for method in "GET", "DELETE":
            refused(fleet.call(method, f"/blobs/{blob}", other), 404, "not-found")
        refused(fleet.call("POST", "/jobs/matrix", other, json={"A": {"blob": blob}, "B": [[1]]}), 422, "no-blob")
    name = f"{uuid.uuid4()}-1"
    assert [fleet.call("PUT", f"/blobs/{name}", gateway, data=data).status_code
            for gateway, data in ((None, b"one"), (other, b"one"), (other, b"two"))] == [201, 201, 409]
    assert site.names() == [name] and s3.uploads(site.bucket) == []
    assert [files_of(gateway) for gateway in fleet.gateways] == [[], []]


@pytest.mark.not_core
def test_tiles_windows_and_ranges(make_site, s3):
    site = make_site(s3)
    fleet, other = site.fleet, site.fleet.gateways[1]
    site.start_worker()
    site.start_worker()
    a, b = integers(400, 300), integers(300, 500, 1)
    product, operand = a @ b, {"blob": made(fleet, "PUT", "/blobs", data=as_npy(b))}
    tiled = made(fleet, "POST", "/jobs/matrix?tile_m=150&tile_n=100", other,
                 files={"A": ("A.npy", as_npy(a)), "B": (None, json.dumps(operand))})
    whole = made(fleet, "POST", "/jobs/matrix", json={"A": a.tolist(), "B": operand})
    for job in tiled, whole:
        file = result(fleet, job, headers=NPY)
        assert (numpy.load(io.BytesIO(file)) == product).all()
        assert fleet.result(job).json()["C"] == product.tolist()
        window = fleet.result(job, params={"rows": "140:160", "cols": "95:205"})
        assert window.json()["C"] == product[140:160, 95:205].tolist()
        assert fleet.result(job, params={"reduce": 1}).json()["C"] == [[pytest.approx(product.mean(), rel=1e-5)]]
        part = fleet.call("GET", f"/jobs/{job}/result", headers=NPY | {"Range": "bytes=700000-799999"})
        assert part.content == file[700000:800000]
    s3.relay.requests.clear()
    fleet.result(tiled, params={"rows": "0:1", "cols": "0:1"})
    assert len({one.path for one in s3.relay.requests if tiled in one.path}) == 1
    s3.delete(site.bucket, PREFIX + site.names(tiled)[0])
    refused(fleet.call("GET", f"/jobs/{tiled}/result"), 410, "result-gone")


@pytest.mark.not_core(but=["garage"])
def test_workers_move_the_bytes_themselves_and_nobody_logs_a_url(make_site, s3):
    site = make_site(s3, MILLRACE_LOG="debug")
    fleet, proxy, seen = site.fleet, Proxy(int(site.fleet.gateways[0].url.rpartition(":")[2])), []
    proxy.edit = proxy.edit_request = lambda data: seen.append(len(data)) or data
    site.start_worker(MILLRACE_BLOB_URL=proxy.url(fleet.gateways[0].url), MILLRACE_LOG="debug")
    for size in 300_000, 20 * MIB:
        data = os.urandom(size)
        job = run(fleet, "cat", data=data)
        assert result(fleet, job) == data and "X-Amz" not in json.dumps(fleet.job(job))
    proxy.close()
    assert 0 < sum(seen) < 50_000 and s3.uploads(site.bucket) == []
    assert not any("X-Amz" in log or s3.key_id in log for _, _, log in fleet.logs())


@pytest.mark.not_core
def test_programs_checkpoints_and_output(make_site, s3):
    site = make_site(s3)
    fleet, other = site.fleet, site.fleet.gateways[1]
    site.start_worker()
    site.start_worker()
    script = b"""#!/bin/sh
        cd "$MILLRACE_STATE"; n=$(ls | wc -l); echo "run $n" >&2; [ $n = 3 ] && exec ls; touch $n; exit 85"""
    program = made(fleet, "PUT", "/programs?name=count", data=script)
    assert fleet.call("PUT", "/programs?name=count", other, headers=key(), data=script).status_code == 200
    assert fleet.call("GET", f"/programs/{program}", other).status_code == 200
    job = made(fleet, "POST", f"/jobs/run?program={program}&arg=./count", other)
    assert result(fleet, job) == b"0\n1\n2\n"
    eventually(lambda: is_archived(fleet, job), deadline=30)
    assert all(b"run 3\n" in fleet.call("GET", f"/jobs/{job}/output", gateway).content for gateway in fleet.gateways)
    eventually(lambda: not site.names(job), deadline=30, what="the checkpoints are deleted")

    s3.relay.requests.clear()
    line = {"kind": "run", "params": {"program": program, "arg": ["./count"], "delay": 3000}, "array": "1-200"}
    lines = fleet.call("POST", "/jobs", other, headers=key(), data=json.dumps(line) + "\n").text.splitlines()
    assert len([one for one in lines if "id" in json.loads(one)]) == 200, lines[0]
    assert len([one for one in s3.relay.requests if program[:8] in one.path]) < 50

    name, = (name for name in site.names(program[:8]) if "!" not in name)
    s3.delete(site.bucket, PREFIX + name)
    refused(fleet.call("GET", f"/programs/{program}", other), 404, "not-found")
    refused(fleet.call("POST", f"/jobs/run?program={program}&arg=./count", other, headers=key()), 422, "no-blob")


@pytest.mark.not_core
def test_results_as_inputs_as_packages_and_in_a_group(make_site, s3):
    site = make_site(s3)
    fleet, other = site.fleet, site.fleet.gateways[1]
    site.start_worker()
    group = made(fleet, "POST", "/groups")
    parts = [os.urandom(10_001), os.urandom(2 * MIB + 1), b"small", archive({"share/noise": os.urandom(MIB)})]
    jobs = [completed(fleet, run(fleet, "cat", f"group={group}", data=data)) for data in parts]
    total = made(fleet, "POST", f"/jobs/hash?iterations=1&result_of={','.join(jobs)}", other)
    assert json.loads(result(fleet, total))["value"] == hashlib.sha512(b"".join(parts)).hexdigest()
    job = run(fleet, "cd {in}; cat a b", f"result={jobs[0]}/a&result={jobs[2]}/b")
    assert result(fleet, job) == parts[0] + parts[2]
    blob = made(fleet, "PUT", "/blobs", data=parts[0])
    line = json.dumps({"kind": "hash", "params": {"iterations": 1}, "blob": blob})
    job = fleet.call("POST", "/jobs", other, data=line + "\n").json()["id"]
    assert json.loads(result(fleet, job))["value"] == hashlib.sha512(parts[0]).hexdigest()

    lines = [json.loads(line) for line in fleet.call("GET", f"/groups/{group}/results", other).text.splitlines()]
    assert [base64.b64decode(line["base64"], validate=True) for line in lines] == parts
    packed = fleet.call("GET", f"/groups/{group}/results?accept=application/x-tar").content
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        assert [tar.extractfile(job).read() for job in jobs] == parts

    packages = hashlib.sha256(parts[3]).hexdigest()
    for gateway, status in (None, 201), (other, 200):
        s3.relay.requests.clear()
        answer = fleet.call("PUT", f"/packages?result={jobs[3]}", gateway, headers=key())
        assert (answer.status_code, answer.json()["id"]) == (status, packages)
    assert len([one for one in s3.relay.requests if jobs[3] in one.path]) == 2  # the trailer and the manifest
    assert [site.stored(name)[:-TRAILER_BYTES] for name in site.names(packages[:8]) if "!" not in name] == [parts[3]]

    assert fleet.call("DELETE", f"/jobs/{jobs[1]}/result").status_code == 204
    eventually(lambda: not site.names(jobs[1]), deadline=30, what="the sweep deletes the result")


@pytest.mark.not_core
def test_keys_reach_only_their_own_programs_and_only_workers_get_urls(make_site, garage, tmp_path):
    keys = KeyFile(tmp_path / "all-keys")
    keys.write(keys.line("ann", "submit"), keys.line("bob", "submit"), keys.line("hosts", "worker"))
    fleet = make_site(garage, MILLRACE_API_KEY_FILE=keys.path).fleet
    other, program = fleet.gateways[1], made(fleet, "PUT", "/programs?name=a", data=b"true")

    def statuses(sender):
        return [fleet.call(method, path, other, headers=key(sender)).status_code
                for method, path in (("GET", f"/programs/{program}"), ("POST", f"/jobs/run?program={program}&arg=./a"))]
    assert (statuses("ann"), statuses("bob")) == ([200, 202], [404, 422])
    assert fleet.call("PUT", "/programs?name=a", headers=key("bob"), data=b"true").status_code == 201
    assert statuses("bob") == [200, 202]

    contract = Contract(fleet.call("GET", "/openapi.json", headers=key()).json())

    def urls(name, sender="hosts", **body):
        answer = fleet.call("POST", f"/blobs/{name}/urls", headers=key(sender), json=body)
        return contract.check("POST", "/blobs/{id}/urls", answer)
    blob = made(fleet, "PUT", "/blobs", data=b"bytes")
    refused(urls(blob, "ann", step="read"), 403, "not-allowed")
    assert requests.get(urls(blob, step="read").json()["url"], timeout=30).content.startswith(b"bytes")
    for step in {"step": "part", "part": 1, "upload": "x"}, {"step": "delete"}:
        refused(urls(blob, **step), 400, "bad-parameter", "no name of a result")
    refused(urls(f"{blob}-1", step="begin", size=1 << 50, parts=1), 413, "too-large")
    assert urls(f"{blob}-1", step="abort", upload=urls(f"{blob}-1", step="begin", size=1, parts=2).json()["upload"]).ok
    refused(urls(f"{blob}-1", step="complete", upload="x", etags=[1]), 400, "bad-parameter")
    assert urls(f"{blob}-1", step="read").json() == {}


def step(fleet, name, **body):
    return fleet.call("POST", f"/blobs/{name}/urls", json=body)


@pytest.mark.not_core
def test_a_worker_can_neither_replace_nor_delete_a_result(make_site, garage):
    site = make_site(garage, gateways=1)
    fleet, operand = site.fleet, integers(300, 300).tolist()
    job = run(fleet, "seq 99999")
    tiled = made(fleet, "POST", "/jobs/matrix?tile_m=150&tile_n=150", json={"A": operand, "B": operand})
    site.start_worker()
    name, tile = site.names(completed(fleet, job))[0], site.names(completed(fleet, tiled))[0]
    stored = site.stored(name)
    garage.delete(site.bucket, PREFIX + name)
    begun = step(fleet, name, step="begin", size=1, parts=2).json()  # before the result exists
    etag = requests.put(begun["url"], data=b"x", timeout=30).headers["ETag"].strip('"')
    site.store(name, stored)
    assert step(fleet, name, step="complete", upload=begun["upload"], etags=[etag]).ok
    assert "url" not in step(fleet, name, step="begin", size=1, parts=1).json()
    refused(step(fleet, name, step="part", part=1), 400, "bad-parameter")
    for one in name, tile:
        refused(step(fleet, one, step="delete"), 409, "wrong-state", "no checkpoint")
    assert site.stored(name) == stored and site.stored(tile) and garage.uploads(site.bucket) == []


@pytest.mark.not_core
def test_a_worker_repeats_an_upload_that_broke_off(make_site, garage):
    site = make_site(garage, gateways=1)
    site.start_worker()
    with garage.relay.hold(lambda request: request.method == "PUT", at_most=1) as held:
        job = run(site.fleet, f"head -c {MIB} /dev/zero")
        held.wait()
        garage.relay.cut()
    assert result(site.fleet, job) == bytes(MIB) and site.fleet.job(job)["attempt"] == 1


def test_a_blob_that_is_swept_during_a_submit_is_refused(make_site, garage):
    site = make_site(garage, gateways=1)
    blob = made(site.fleet, "PUT", "/blobs", data=b"x")
    with ThreadPoolExecutor() as pool:
        with garage.relay.hold(lambda request: request.path.endswith("!used")) as held:
            answer = pool.submit(site.fleet.call, "POST", f"/jobs/run?arg=true&blob={blob}/x", headers=key())
            held.wait()
            garage.delete(site.bucket, PREFIX + blob)
        refused(answer.result(), 422, "no-blob")


@pytest.mark.not_core
def test_a_frozen_bucket_is_503_and_stalls_no_other_job(make_site, garage):
    site = make_site(garage, gateways=1)
    fleet = site.fleet
    site.start_worker(MILLRACE_SLOTS=2)
    group, program = made(fleet, "POST", "/groups"), made(fleet, "PUT", "/programs?name=a", data=b"true")
    job = completed(fleet, run(fleet, "echo said >&2; seq 99999", f"group={group}"))
    blob, = site.names(job)
    eventually(lambda: is_archived(fleet, job), deadline=30)
    calls = [("GET", f"/jobs/{job}/result"), ("GET", f"/jobs/{job}/output"), ("GET", f"/blobs/{blob}"),
             ("DELETE", f"/blobs/{blob}"), ("GET", f"/blobs?prefix={job}"), ("GET", f"/programs/{program}"),
             ("POST", f"/jobs/run?program={program}&arg=./a"), ("POST", f"/jobs/run?arg=true&result={job}/x"),
             ("PUT", f"/packages?result={job}"), ("PUT", "/blobs")] * 8  # more than the gateway has threads
    garage.sigstop()
    waiting = run(fleet, "seq 99999")
    with ThreadPoolExecutor(len(calls) + 1) as pool:
        lines = pool.submit(fleet.call, "GET", f"/groups/{group}/results")
        answers = [pool.submit(fleet.call, *call, headers=key(), data=b"x" * (call[1] == "/blobs")) for call in calls]
        assert fleet.wait_end(fleet.submit_hash(b"small"))["state"] == "completed"
        assert not all(answer.done() for answer in answers)
        for answer in answers:
            refused(answer.result(), 503, "bucket-down", "MILLRACE_BLOB_BUCKET")
        assert isinstance(lines.exception(), requests.RequestException)
    garage.sigcont()
    assert result(fleet, waiting) == result(fleet, job) and fleet.job(waiting)["attempt"] == 1


@pytest.mark.not_core
def test_a_gateway_stops_while_requests_wait_for_the_bucket(make_site, garage):
    fleet = make_site(garage, gateways=1).fleet
    blob = made(fleet, "PUT", "/blobs", data=bytes(MIB))

    def moves_bytes(request):
        return request.method == "PUT" or "=0-" in request.headers.get("Range", "")
    with ThreadPoolExecutor() as pool, garage.relay.hold(moves_bytes) as held:
        download, upload = pool.submit(received, fleet, blob), pool.submit(fleet.call, "PUT", "/blobs", data=b"x")
        eventually(lambda: len(held.requests) >= 2)
        fleet.gateways[0].sigterm()
        assert fleet.gateways[0].wait(30) == 0
        assert download.result() < MIB
        refused(upload.result(), 503, "bucket-down")


@pytest.mark.not_core
def test_a_missing_bucket_or_a_refused_key_is_not_a_missing_blob(make_site, s3):
    site = make_site(s3, gateways=0)
    for wrong in {"MILLRACE_BLOB_BUCKET": "s3://no-such-bucket"}, {"AWS_SECRET_ACCESS_KEY": "0" * 64}:
        gateway = site.start_gateway(**wrong)
        refused(site.fleet.call("GET", f"/blobs/{uuid.uuid4()}", gateway), 503, "bucket-down")
    assert "403" in eventually(lambda: gateway.events("blobs-away"))[0]["reason"]


@pytest.mark.not_core
def test_damaged_bytes_reach_neither_a_job_nor_a_client(make_site, garage):
    site = make_site(garage, gateways=1)
    fleet = site.fleet
    site.start_worker()
    for size in 1000, MIB:
        blob = made(fleet, "PUT", "/blobs", data=bytes(size))
        site.store(blob, b"\1" + site.stored(blob)[1:])
        record = fleet.wait_end(run(fleet, "cat {in}/x", f"blob={blob}/x&attempts=1"))
        assert record["state"] == "failed" and "damaged" in json.dumps(record["error"])
        assert received(fleet, blob) < size


@pytest.mark.not_core
def test_the_quota_counts_the_bucket_and_fetched_results_make_room(make_site, garage):
    site = make_site(garage, gateways=1, MILLRACE_BLOB_QUOTA=8 * MIB)
    fleet = site.fleet
    site.start_worker()
    large, name = f"head -c {5 * MIB} /dev/zero", f"{uuid.uuid4()}-1"
    for _ in range(3):  # as a worker that cannot reach the bucket
        assert step(fleet, name, step="begin", size=5 * MIB, parts=1).ok
    first = completed(fleet, run(fleet, large))
    refused(fleet.call("PUT", "/blobs", data=bytes(5 * MIB)), 507, "disk-full")
    assert fleet.wait_end(run(fleet, large, "attempts=1"))["error"]["code"] == "disk-full"
    assert fleet.call("DELETE", f"/jobs/{first}/result?fetched=1").status_code == 204
    completed(fleet, run(fleet, large))
    assert site.names(first) == []


@pytest.mark.not_core
def test_the_sweep_deletes_old_blobs_and_abandoned_uploads_and_nothing_else(make_site, s3):
    site = make_site(s3, gateways=1)
    fleet, bucket = site.fleet, site.bucket
    old, renewed, needed = (made(fleet, "PUT", "/blobs", data=b"x") for _ in range(3))
    run(fleet, "true", f"blob={needed}/x")
    site.store(f"{renewed}!used", b"")
    site.store(f"{uuid.uuid4()}!used", b"")
    foreign = [str(uuid.uuid4()), "notes.txt", f"more/{uuid.uuid4()}", f"{uuid.uuid4()}!other"]
    for name in foreign:
        site.store(name, bytes(1000))
    uploads = [PREFIX + "notes.txt", str(uuid.uuid4()), PREFIX + str(uuid.uuid4())]
    for name in uploads:
        upload = s3.call("create_multipart_upload", Bucket=bucket, Key=name)["UploadId"]
        s3.call("upload_part", Bucket=bucket, Key=name, UploadId=upload, PartNumber=1, Body=b"x")
    store = fleet.servers.store()
    store.set("epoch", 1000)  # in a new epoch every blob counts as needed

    def age(listing):
        """Everything but the one renewal was written in the year 2001."""
        def one(entry):
            is_renewal = renewed.encode() in entry[0] and b"used" in entry[0]
            return entry[0] if is_renewal else re.sub(rb">20\d\d-(?=\d\d-\d\dT)", b">2001-", entry[0])
        return re.sub(rb"<(Contents|Upload|Part)>.*?</\1>", one, listing)
    proxy = Proxy(s3.relay.port)
    proxy.edit = age
    sweeper = site.start_gateway(MILLRACE_BLOB_BUCKET_ENDPOINT=proxy.url(s3.endpoint))
    eventually(lambda: sweeper.events("blobs-swept"), deadline=30)
    proxy.close()
    assert old not in site.names()
    assert sorted(site.names()) == sorted([renewed, f"{renewed}!used", needed, f"{needed}!used", *foreign])
    assert sorted(s3.uploads(bucket)) == sorted(uploads[:2])


@pytest.mark.not_core
def test_a_fleet_that_switches_keeps_reading_its_directory(make_site, garage, tmp_path):
    site = make_site(garage, gateways=0)
    fleet, data = site.fleet, os.urandom(MIB)
    before = fleet.start_gateway(MILLRACE_PROGRAM_KEY_FILE=tmp_path / "keys"), fleet.start_worker()
    blob = made(fleet, "PUT", "/blobs", data=data)
    program = made(fleet, "PUT", "/programs?name=a", data=b"#!/bin/sh\ncat")
    job = completed(fleet, run(fleet, "cat", data=data))
    for running in before:
        running.stop()
    fleet.gateways.clear()
    fleet.workers.clear()
    for name in files_of(before[0]):  # unused for longer than a cache keeps a copy
        os.utime(f"{fleet.blob_dir}/{name[34:36]}/{name}", (0, 0))
    gateway = site.start_gateway(MILLRACE_BLOB_DIR=fleet.blob_dir, MILLRACE_BLOB_TTL_SECONDS=31536000)
    sharing = site.start_worker(MILLRACE_BLOB_DIR=fleet.blob_dir)
    copied = run(fleet, "cat", data=data)
    assert result(fleet, copied) == data and site.names(copied)
    sharing.stop()
    site.start_worker()
    assert result(fleet, job) == fleet.call("GET", f"/blobs/{blob}").content == data
    assert result(fleet, made(fleet, "POST", f"/jobs/run?program={program}&arg=./a", data=data)) == data
    assert result(fleet, run(fleet, "cat {in}/x", f"blob={blob}/x")) == data
    assert fleet.call("DELETE", f"/jobs/{job}/result").status_code == 204
    eventually(lambda: not any(name.startswith(job) for name in files_of(gateway)), deadline=30)


@pytest.mark.not_core
def test_a_client_moves_its_program_to_the_bucket_where_it_outlasts_the_older_copy(make_site, garage, tmp_path):
    site = make_site(garage, gateways=0)
    fleet, script = site.fleet, b"#!/bin/sh\necho moved"
    before = fleet.start_gateway(MILLRACE_PROGRAM_KEY_FILE=tmp_path / "keys")
    program = made(fleet, "PUT", "/programs?name=a", data=script)
    before.stop()
    fleet.gateways.clear()
    gateway = site.start_gateway(MILLRACE_BLOB_DIR=fleet.blob_dir)
    refused(fleet.call("GET", f"/programs/{program}"), 404, "not-found")
    assert fleet.call("POST", f"/jobs/retry?kind=run&program={program}", headers=key()).ok
    assert made(fleet, "PUT", "/programs?name=a", data=script) == program
    gateway.stop()
    fleet.gateways.clear()
    for name in files_of(before):
        os.utime(f"{fleet.blob_dir}/{name[34:36]}/{name}", (0, 0))
    fleet.servers.store().set("epoch", 1000)  # in a new epoch every blob counts as needed
    sweeper = site.start_gateway(MILLRACE_BLOB_DIR=fleet.blob_dir)
    eventually(lambda: sweeper.events("blobs-swept"), deadline=30)
    assert not any(name.endswith(".sum") for name in files_of(sweeper))
    site.start_worker()
    assert result(fleet, made(fleet, "POST", f"/jobs/run?program={program}&arg=./a")) == b"moved\n"


@pytest.mark.not_core(but=["BLOB_BUCKET-blobs"])
@pytest.mark.parametrize("name, value", [("BLOB_BUCKET", "blobs"), ("BLOB_BUCKET_REGION", ""), ("BLOB_DIR", ""),
                                         ("BLOB_BUCKET_CREDENTIALS", ""), ("BLOB_BUCKET_CREDENTIALS", "any")])
def test_a_wrong_setting_is_named_at_the_start(make_site, garage, name, value):
    gateway = make_site(garage, gateways=0).start_gateway(wait=False, **{f"MILLRACE_{name}": value})
    assert gateway.wait() != 0 and f"MILLRACE_{name}" in gateway.log()


@pytest.mark.not_core
def test_a_worker_keeps_its_cache_within_the_limit(make_site, garage):
    site = make_site(garage, gateways=1)
    worker = site.start_worker(MILLRACE_BLOB_CACHE_MAX="2500K", MILLRACE_SLOTS=1)
    for size in MIB, MIB, MIB, 3 * MIB, MIB, MIB:
        data = os.urandom(size)
        job = site.fleet.submit("hash", data, iterations=1)
        site.fleet.wait_end(job)
        assert site.fleet.result(job).json()["value"] == hashlib.sha512(data).hexdigest()
    assert len(files_of(worker)) == 2
