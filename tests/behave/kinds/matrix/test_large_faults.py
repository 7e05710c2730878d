# SPDX-License-Identifier: Apache-2.0
"""Matrices too large for a message, under faults: a wrong element, a full disk, a gateway restart."""
import io
import os

import numpy
import pytest

from harness import BUILD, eventually
from large_products import (INLINE_MAX, accepted, assert_is_product, completed, npy, operand, philox, put_blob,
                            random_operand, result, submit, submit_json)
from timing import release, start_holding_worker


@pytest.fixture
def servers(standing_servers):
    """Emptied for each test. The queues that earlier tests declared remain."""
    standing_servers.empty()
    return standing_servers


@pytest.mark.parametrize("side", [8, 90])
def test_a_product_with_one_wrong_element_fails_verification_and_is_retried(make_fleet, servers, side):
    """The executor of this test flips one element of the first product that it computes."""
    fleet = make_fleet(servers, MILLRACE_INLINE_MAX=INLINE_MAX)
    fleet.start_gateway()
    worker = start_holding_worker(fleet, MILLRACE_EXEC=os.path.join(BUILD, "millrace-exec-flip"),
                                  MILLRACE_BACKOFF_BASE_SECONDS=1)
    a = operand(1, side, side, "f8", "C")
    job = submit(fleet, npy(a), npy(a), deadline=3600)  # not in a bundle, whose jobs are never in progress
    fleet.wait_state(job, "in-progress")
    assert fleet.call("POST", "/kinds/matrix/pause").ok  # otherwise the state retrying lasts only one second
    release(worker)
    retrying = fleet.wait_state(job, "retrying")
    assert retrying["error"]["code"] == "not-verified" and retrying["attempt"] == 1
    assert fleet.call("POST", "/kinds/matrix/resume").ok
    record = completed(fleet, job)
    assert record["attempt"] == 2
    assert_is_product(result(fleet, job), a, a)
    eventually(lambda: "millrace_unverified_products_total 1" in fleet.call("GET", "/metrics").text,
               what="the worker's next heartbeat")


@pytest.mark.not_core
@pytest.mark.parametrize("tiling", [{}, {"tile_m": 250, "tile_n": 250}], ids=["whole", "in tiles"])
def test_a_product_is_retried_if_the_disk_is_full(make_fleet, servers, small_disk, tiling):
    """Meanwhile the worker still runs jobs that need no disk."""
    fleet = make_fleet(servers, MILLRACE_INLINE_MAX=INLINE_MAX, MILLRACE_ATTEMPTS_MAX=10)
    fleet.blob_dir = os.path.join(small_disk, "blobs")
    fleet.start_gateway()
    worker = fleet.start_worker(MILLRACE_BACKOFF_BASE_SECONDS=1)
    executors = worker.executors()
    ballast = os.path.join(small_disk, "ballast")
    with open(ballast, "wb") as file:
        file.write(b"x" * 2_900_000)  # leaves space for two tiles of 0.5 MB, but not for the product
    a, b = philox(500, 300, 1), philox(300, 500, 2)
    job = submit_json(fleet, random_operand(500, 300, 1), random_operand(300, 500, 2), **tiling)
    retrying = eventually(lambda: fleet.call("GET", "/jobs", params={"state": "retrying"}).json()["jobs"])
    assert retrying[0]["error"]["code"] == "disk-full" and "no room" in retrying[0]["error"]["detail"]
    assert (retrying[0]["id"] == job) == (not tiling)
    completed(fleet, submit_json(fleet, [[2]], [[3]]))
    eventually(lambda: os.listdir(os.path.join(fleet.blob_dir, "tmp")) == [], what="the partial result is removed")
    os.unlink(ballast)
    completed(fleet, job)
    assert_is_product(result(fleet, job), a, b)
    assert worker.executors() == executors


# ---- blobs outlive a gateway --------------------------------------------------------------------


def test_a_restarted_and_a_second_gateway_see_the_same_blobs(make_fleet, servers):
    fleet = make_fleet(servers, MILLRACE_INLINE_MAX=INLINE_MAX)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    a = operand(1, 90, 90, "f8", "C")
    blob = put_blob(fleet, npy(a))
    first = submit_json(fleet, {"blob": blob}, {"blob": blob})
    completed(fleet, first)
    fleet.gateways[0].stop()
    fleet.gateways[0].start()
    fleet.gateways[0].wait_ready()
    second = fleet.start_gateway()
    for gateway in (fleet.gateways[0], second):
        assert fleet.call("GET", f"/blobs/{blob}", gateway).content == npy(a)
        answer = fleet.result(first, gateway, headers={"Accept": "application/x-npy"})
        assert_is_product(numpy.load(io.BytesIO(answer.content)), a, a)
        again = fleet.call("POST", "/matrix_multiplication", gateway, json={"A": {"blob": blob}, "B": {"blob": blob}})
        completed(fleet, accepted(again))
