# SPDX-License-Identifier: Apache-2.0
"""Fetched results are evicted before a full disk or quota refuses an input, an upload or a result. Each job has one
attempt."""

import gzip
import hashlib
import json
import os
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import eventually, refused
from large_products import accepted, completed, put_blob, random_operand, submit_json
from metrics import scrape

BODY = b"x" * 2_000_000  # more than the disk has free after five_products()


@pytest.fixture
def start(standing_servers, make_fleet, tmp_path):
    def start_with(blob_dir, **env):
        standing_servers.empty()
        commands = tmp_path / "commands.json"
        commands.write_text(json.dumps({"zeros": {"argv": ["/usr/bin/head", "-c", "{n}", "/dev/zero"],
                                                  "parameters": {"n": {"pattern": "[0-9]+"}}}}))
        fleet = make_fleet(standing_servers, MILLRACE_ATTEMPTS_MAX=1, MILLRACE_COMMANDS_FILE=commands, **env)
        fleet.blob_dir = os.path.join(blob_dir, "blobs")
        fleet.start_gateway()
        return fleet
    return start_with


@pytest.fixture
def fleet(start, small_disk):
    fleet = start(small_disk)
    fleet.start_worker(MILLRACE_KINDS="hash,matrix,command")
    return fleet


def product(fleet, side=250, **tiling):
    return submit_json(fleet, random_operand(side, 2, 1), random_operand(2, side, 2), **tiling)


def mark(fleet, jobs):
    for job in jobs:
        assert fleet.call("DELETE", f"/jobs/{job}/result?fetched=1").status_code == 204
    return jobs


def five_products(fleet, **tiling):
    """Completes five products, which fill 2.5 MB of the disk's 4 MB. Returns their ids."""
    return [completed(fleet, product(fleet, **tiling))["id"] for _ in range(5)]


def count_evicted(fleet, jobs):
    """Returns how many results were evicted. Asserts that they are the oldest and that the others are intact."""
    # Newest first: the gateway's periodic sweep may evict more, oldest first, between two of these requests.
    answers = [fleet.call("GET", f"/jobs/{job}/result", headers={"Accept": "application/x-npy"})
               for job in reversed(jobs)][::-1]
    gone = sum(answer.status_code == 410 for answer in answers)
    assert [len(answer.content) for answer in answers[gone:]] == [500_128] * (len(jobs) - gone)
    return gone


def in_chunks(body):
    return (body[at:at + 30_000] for at in range(0, len(body), 30_000))


UPLOADS = {
    "with its length": lambda: {"data": BODY},
    "chunked": lambda: {"data": in_chunks(BODY)},
    "compressed": lambda: {"data": gzip.compress(BODY), "headers": {"Content-Encoding": "gzip"}},
    "in a form": lambda: {"files": {"file": ("name", BODY)}},
}


@pytest.mark.not_core(but=["with its length"])
@pytest.mark.parametrize("way", UPLOADS)
def test_an_upload_evicts_as_many_results_as_it_needs(fleet, way):
    jobs = five_products(fleet)
    refused(fleet.call("PUT", "/blobs", **UPLOADS[way]()), 507, "disk-full")
    assert count_evicted(fleet, jobs) == 0, "the results are not marked yet"
    eventually(lambda: os.statvfs(fleet.blob_dir).f_bavail * 4096 > 1_600_000, what="the refused upload is removed")
    mark(fleet, jobs)
    answer = fleet.call("PUT", "/blobs", **UPLOADS[way]())
    assert answer.status_code == 201, answer.text
    assert fleet.call("GET", f"/blobs/{answer.json()['id']}").content == BODY
    most = 4 if way == "with its length" else 5  # data being written may count twice for a moment
    assert 1 <= count_evicted(fleet, jobs) <= most and fleet.events("fetched-dropped")


@pytest.mark.not_core
def test_concurrent_inputs_each_get_space(fleet):
    jobs, body = mark(fleet, five_products(fleet, tile_m=125, tile_n=125)), BODY[:900_000]
    with ThreadPoolExecutor(4) as pool:
        hashes = list(pool.map(lambda _: fleet.submit_hash(body), range(4)))
    for job in hashes:
        completed(fleet, job)
        digest = fleet.result(job, headers={"Accept": "application/octet-stream"}).content
        assert digest == hashlib.sha512(body).digest()
    assert count_evicted(fleet, jobs) >= 4


@pytest.mark.not_core
def test_json_operands_get_space_for_their_binary_size(fleet):
    jobs = mark(fleet, five_products(fleet))
    text = json.dumps({"A": [[1] * 100_000], "B": [[1]] * 100_000}, separators=(",", ":"))  # 1.6 MB as float64
    put_blob(fleet, BODY[:400_000])
    job = completed(fleet, accepted(fleet.call("POST", "/matrix_multiplication", data=text)))["id"]
    assert fleet.result(job).json()["C"] == [[100_000]] and count_evicted(fleet, jobs) >= 1


@pytest.mark.not_core
def test_nothing_is_evicted_for_data_that_would_not_fit_anyway(fleet):
    jobs = mark(fleet, five_products(fleet))
    refused(fleet.call("PUT", "/blobs", data=BODY * 3), 507, "disk-full")
    assert fleet.wait_end(product(fleet, 900))["error"]["code"] == "disk-full"
    assert count_evicted(fleet, jobs) == 0


@pytest.mark.not_core
@pytest.mark.parametrize("tiling", [{}, {"tile_m": 250, "tile_n": 250}], ids=["whole", "in tiles"])
def test_a_product_gets_its_space_before_it_runs(fleet, tiling):
    jobs = mark(fleet, five_products(fleet))
    completed(fleet, product(fleet, 500, **tiling))
    assert 1 <= count_evicted(fleet, jobs) <= 4 and not fleet.events("job-handed-back")


@pytest.mark.not_core
def test_a_result_of_unknown_size_is_recomputed_without_using_up_an_attempt(fleet):
    jobs = mark(fleet, five_products(fleet))
    record = completed(fleet, fleet.submit("command", command="zeros", n=3_000_000))
    assert record["attempt"] == 1 and fleet.result(record["id"]).content == bytes(3_000_000)
    assert count_evicted(fleet, jobs) >= 3


@pytest.mark.not_core
def test_a_result_of_unknown_size_that_never_fits_fails(fleet):
    jobs = mark(fleet, five_products(fleet))
    assert fleet.wait_end(fleet.submit("command", command="zeros", n=6_000_000))["error"]["code"] == "disk-full"
    assert count_evicted(fleet, jobs) == 5


@pytest.mark.not_core
def test_a_result_uploaded_by_a_remote_worker_gets_space(start, small_disk, tmp_path):
    fleet = start(small_disk)
    fleet.start_worker(MILLRACE_KINDS="matrix", MILLRACE_BLOB_DIR=tmp_path / "cache",
                       MILLRACE_BLOB_URL=fleet.gateways[0].url)
    jobs = mark(fleet, five_products(fleet))
    completed(fleet, product(fleet, 500))
    assert 1 <= count_evicted(fleet, jobs) <= 4


@pytest.mark.not_core
def test_an_input_joined_from_results_gets_space(fleet):
    jobs = five_products(fleet)
    mark(fleet, jobs[:3])
    completed(fleet, fleet.submit("hash", iterations=1, result_of=",".join(jobs[3:] * 2)))
    assert 1 <= count_evicted(fleet, jobs) <= 3


@pytest.mark.not_core
def test_a_result_that_a_pending_job_needs_is_not_evicted(fleet):
    jobs = mark(fleet, five_products(fleet))
    blob, = fleet.call("GET", f"/blobs?prefix={jobs[0]}").json()["blobs"]
    assert fleet.call("POST", "/kinds/matrix/pause").ok
    reader = submit_json(fleet, {"blob": blob["id"]}, random_operand(250, 2, 3))
    put_blob(fleet, BODY + BODY[:1_000_000])
    assert count_evicted(fleet, jobs[:1]) == 0 and count_evicted(fleet, jobs[1:]) == 4
    assert fleet.call("POST", "/kinds/matrix/resume").ok
    completed(fleet, reader)


@pytest.mark.not_core
def test_eviction_restores_the_reserve_when_another_program_fills_the_disk(fleet, small_disk):
    jobs = mark(fleet, five_products(fleet))
    with open(os.path.join(small_disk, "ballast"), "wb") as file:
        file.write(BODY[:1_400_000])
    eventually(lambda: count_evicted(fleet, jobs) == 2, deadline=20, every=0.2)


@pytest.mark.not_core
def test_an_upload_that_waits_for_a_frozen_redis_is_answered(fleet):
    jobs = mark(fleet, five_products(fleet))
    fleet.servers.redis.sigstop()
    try:
        refused(fleet.call("PUT", "/blobs", data=BODY), 507, "disk-full")
    finally:
        fleet.servers.redis.sigcont()
    fleet.gateways[0].wait_ready()
    eventually(lambda: fleet.call("PUT", "/blobs", data=BODY).status_code == 201, every=0.5, deadline=20)
    assert 1 <= count_evicted(fleet, jobs) <= 4


@pytest.mark.not_core
def test_a_gateway_stops_cleanly_while_an_upload_waits_for_space(fleet):
    mark(fleet, five_products(fleet))
    gateway = fleet.gateways[0]
    fleet.servers.redis.sigstop()
    try:
        with socket.create_connection(("127.0.0.1", int(gateway.url.rsplit(":", 1)[1]))) as client:
            client.sendall(b"PUT /blobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000000\r\n\r\nxxxx")
            assert fleet.call("GET", "/healthz").ok  # by now the gateway has read the upload's headers
            gateway.sigterm()
            assert gateway.wait(30) == 0
    finally:
        fleet.servers.redis.sigcont()


@pytest.mark.not_core
def test_the_blob_quota_evicts_like_a_full_disk(start, tmp_path):
    """The worker uploads its results through the gateway, so the gateway counts them at once.

    A blob that is written during a sweep may count twice until the next. An empty blob shows the end of the first."""
    (tmp_path / "blobs/00").mkdir(parents=True)
    (tmp_path / "blobs/00/00000000-0000-7000-8000-000000000000").touch()
    fleet = start(tmp_path, MILLRACE_BLOB_QUOTA="4M")
    eventually(lambda: scrape(fleet, "millrace_blobs").get("") == 1, what="the first sweep")
    fleet.start_worker(MILLRACE_KINDS="matrix", MILLRACE_BLOB_DIR=tmp_path / "cache",
                       MILLRACE_BLOB_URL=fleet.gateways[0].url)
    jobs = five_products(fleet)
    refused(fleet.call("PUT", "/blobs", data=BODY), 507, "disk-full")
    mark(fleet, jobs)
    put_blob(fleet, BODY)
    assert count_evicted(fleet, jobs) == 3
