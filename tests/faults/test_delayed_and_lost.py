# SPDX-License-Identifier: Apache-2.0
"""What a client sees of a job whose message is in a delay queue when Redis loses all its data.

Each test removes the message from the broker and republishes it, so that no timer decides when it returns."""

import contextlib
import itertools

import numpy
from harness import eventually, refused


@contextlib.contextmanager
def held_back(fleet, queues, then):
    """Removes one message from any of these queues. On exit, publishes it to the queue `then`, as its expiry would."""
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        turns = itertools.cycle(queues)
        _, properties, body = eventually(lambda: (got := channel.basic_get(next(turns), auto_ack=True))[0] and got,
                                         deadline=30, what="its message")
    yield
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("", then, body, properties)


def empty_redis(fleet):
    """Kills all programs, so that none can replay its last writes, empties Redis, and restarts the gateway."""
    for running in fleet.workers + fleet.gateways:
        running.kill9()
    fleet.servers.store().flushall()
    fleet.gateways[0].start()
    fleet.gateways[0].wait_ready()


def assert_unknown(fleet, job):
    for method in ("GET", "DELETE"):
        refused(fleet.call(method, f"/jobs/{job}"), 404, "not-found", "lost its data", "known again")


def test_a_tiled_product_is_known_again_as_soon_as_one_of_its_tiles_runs(renewed_fleet):
    fleet, store = renewed_fleet, renewed_fleet.servers.store()
    a = numpy.arange(16).reshape(4, 4)
    request = {"json": {"A": a.tolist(), "B": a.tolist()}, "headers": {"Idempotency-Key": "once"}}
    path = "/matrix_multiplication?tile_m=2&tile_n=2&label=mine"
    job = fleet.call("POST", path, **request).json()["id"]
    fleet.gateways[0].stop()  # the tiles stay in the outbox until the worker has stopped
    worker = fleet.start_worker()
    with held_back(fleet, ["millrace.delay.32"], "millrace.matrix"):
        worker.stop()
        fleet.gateways[0].start()
        eventually(lambda: not store.exists("outbox"), what="all tiles are in the broker")
        empty_redis(fleet)
        assert_unknown(fleet, job)
        worker = fleet.start_worker()
        eventually(lambda: worker.events("job-completed"), what="a tile has run")
        record = fleet.job(job)
        assert record and (record["state"], record["label"]) == ("in-progress", "mine")
        refused(fleet.call("GET", f"/jobs/{job}/result"), 409, "wrong-state")
        assert fleet.call("GET", f"/jobs/{job}/why").status_code == 200
    assert fleet.wait_end(job)["state"] == "completed"
    assert fleet.result(job).json()["C"] == (a @ a).tolist()
    assert fleet.call("POST", path, **request).json()["id"] == job
    assert fleet.assert_adds_up()["accepted"] == 5


def test_a_retrying_job_is_unknown_until_a_worker_receives_its_message(renewed_fleet):
    fleet = renewed_fleet
    backoff = {"MILLRACE_BACKOFF_BASE_SECONDS": 256, "MILLRACE_BACKOFF_CAP_SECONDS": 256}
    fleet.start_worker(**backoff)
    job = fleet.submit("spin", seconds=600, timeout=1)
    with held_back(fleet, [f"millrace.delay.{seconds}" for seconds in (128, 256, 512)], "millrace.spin"):
        fleet.workers[0].stop()
        empty_redis(fleet)
        fleet.start_worker(**backoff)
        assert_unknown(fleet, job)
    eventually(lambda: (fleet.job(job) or {}).get("attempt", 0) >= 2, what="its next attempt")
    assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202


def test_a_delayed_job_is_unknown_until_a_gateway_receives_its_message(renewed_fleet):
    fleet = renewed_fleet
    job = fleet.submit("spin", seconds=0, delay=3600)
    starts = fleet.job(job)["not_before"]
    with held_back(fleet, ["millrace.due.512"], "millrace.due"):
        empty_redis(fleet)
        assert_unknown(fleet, job)
    assert fleet.wait_state(job, "pending")["not_before"] == starts
