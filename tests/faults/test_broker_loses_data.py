# SPDX-License-Identifier: Apache-2.0
"""RabbitMQ loses its messages while the fleet is in use. Every accepted job still completes, in real time."""

import concurrent.futures
import contextlib
import hashlib
import random
import threading

import numpy
import pytest
import run_jobs
from cli import Client
from lost_jobs import MINUTE, pass_time
from python_client import millrace
from queue_tools import audit, purge

from harness import BUNDLES, empty_broker, eventually

SIZES = (10, 1000, 16 << 10, (16 << 10) + 1, 256 << 10)
SECONDS = 180


@contextlib.contextmanager
def traffic(fleet):
    """Submits a hash and a run each second, and checks at the end that they have completed."""
    stop, jobs = threading.Event(), []

    def send():
        while not stop.wait(1):
            jobs.extend((fleet.submit_hash(b"traffic"), run_jobs.submit(fleet, "true").json()["id"]))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sending = pool.submit(send)
        try:
            yield
        finally:
            stop.set()
    sending.result()
    assert {fleet.wait_end(job, SECONDS)["state"] for job in jobs} == {"completed"}


def submit_bundled(fleet, inputs):
    jobs = {}
    with fleet.servers.amqp() as connection:
        def has_bundles():
            jobs.update({fleet.submit_hash(data): data for data in inputs})
            return connection.channel().queue_declare(BUNDLES[0], passive=True).method.message_count
        eventually(has_bundles, 30, every=1)
    return jobs


@pytest.mark.parametrize("loss", ["purge", "empty disk"])
def test_all_jobs_complete_under_traffic_and_beside_a_retrying_job(bare_servers, make_fleet, tmp_path, loss):
    fleet = run_jobs.start_gateway(bare_servers, make_fleet, tmp_path)
    url, slow = fleet.gateways[0].url, {"MILLRACE_BACKOFF_BASE_SECONDS": 512, "MILLRACE_BACKOFF_CAP_SECONDS": 512}
    client, worker = Client(url, MILLRACE_API_KEY="one"), fleet.start_worker()
    with millrace.Executor(url=url, key="one") as executor:
        assert executor.submit(pow, 2, 2).result(SECONDS) == 4
        worker.stop()
        call = executor.submit(pow, 2, 10)
        eventually(lambda: fleet.stats()["jobs"]["pending"], 30)
        hashes = submit_bundled(fleet, [random.Random(size).randbytes(size) for size in SIZES])
        matrices = [numpy.arange(size * size).reshape(size, size) % 7 for size in (2, 60, 200)]
        products = {fleet.submit_matrix(a, a): a @ a for a in matrices}
        hashes[fleet.submit("hash", b"after", iterations=1, after=next(iter(products)))] = b"after"
        hashes[fleet.submit("hash", b"delayed", iterations=1, delay=10)] = b"delayed"
        client.run("sweep", "--name", "lost", "--detach", "--array", "1-5", "--", "echo", cwd=tmp_path)
        if loss == "purge":
            empty_broker(bare_servers, is_used=True)
        else:
            bare_servers.renew_broker()
        fleet.start_worker(MILLRACE_SLOTS=2, **slow)
        retrying = fleet.submit("spin", seconds=60, timeout=1)
        with traffic(fleet):
            fleet.wait_state(retrying, "retrying", deadline=60)
            assert call.result(SECONDS) == 1024
            for job in (*hashes, *products):
                assert fleet.wait_end(job, SECONDS)["state"] == "completed"
            assert client.out("results", "lost", "--wait").split() == list("12345")
    for job, data in hashes.items():
        assert fleet.result(job).json()["value"] == hashlib.sha512(data).hexdigest()
    for job, product in products.items():
        assert fleet.result(job, headers={"Accept": "application/json"}).json()["C"] == product.tolist()
    assert set(products) <= {line["job_id"] for line in fleet.events("message-lost")}
    assert not fleet.events("store-script-failed")
    eventually(lambda: audit(fleet)["ok"], 30)


@pytest.mark.part("long")
def test_a_lane_without_a_leader_hides_no_lost_message(private_servers, make_fleet):
    fleet, broker = make_fleet(private_servers), private_servers.rabbitmq
    fleet.start_gateway()
    jobs = {"hash": fleet.submit_hash(b"x"), "matrix": fleet.submit_matrix([[1]], [[1]])}
    queues = len(broker.quorum_folders())
    with broker.crashing_before_it_saves_names():
        private_servers.store().hset("lanes:hash", "top", 1)
        eventually(lambda: len(broker.quorum_folders()) == queues + 2, what="a lane, and its queue for bundles")
    broker.start()
    broker.wait_ready()
    for kind in jobs:
        purge(private_servers, kind)
        pass_time(private_servers.store(), MINUTE, kind)
    eventually(lambda: {line["job_id"] for line in fleet.events("message-lost")} == {*jobs.values()}, SECONDS, every=1)
