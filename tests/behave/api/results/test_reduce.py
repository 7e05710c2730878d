# SPDX-License-Identifier: Apache-2.0
"""GET /jobs/ID/result?reduce=N returns a product of any size as at most N x N numbers. The tests store results
directly, in the form in which workers write them."""
import json

import numpy
import psutil
import pytest

from harness import refused
from stored_results import JSON, NPY, new_id, results  # noqa: F401  (a fixture)


def reduced(results, job, side, query="", accept=JSON):
    answer = results.get(job, f"?reduce={side}{query}", accept=accept)
    assert answer.status_code == 200 and answer.headers["Content-Type"] == JSON, answer.text
    return answer.json()


def means(matrix, side):
    """Divides the matrix into at most side x side blocks and returns the mean of each."""
    matrix = matrix.astype(float)
    for axis in (0, 1):
        size = matrix.shape[axis]
        count = min(side, size)
        edges = [i * size // count for i in range(count + 1)]
        widths = numpy.diff(edges).reshape((-1, 1) if axis == 0 else (1, -1))
        matrix = numpy.add.reduceat(matrix, edges[:-1], axis=axis) / widths
    return matrix


@pytest.mark.parametrize("place", ["inline", "single", "group"])
@pytest.mark.parametrize("dtype", ["f8", "f4", "i8", "i4"])
def test_reduce__returns_block_means(results, place, dtype):
    matrix = (numpy.random.default_rng(7).random((70, 53)) * 1000 - 300).astype(dtype)
    job = results.group(matrix, 30, 20) if place == "group" else getattr(results, place)(matrix)
    for side in (1, 2, 7, 53, 60, 256):
        got = reduced(results, job, side)
        assert (got["rows"], got["cols"], got["by"]) == (70, 53, "mean")
        assert numpy.array(got["C"]).shape == (min(side, 70), min(side, 53))
        assert numpy.allclose(got["C"], means(matrix, side), rtol=1e-5)
    part = reduced(results, job, 4, "&rows=10:31&cols=5:")
    assert (part["rows"], part["cols"]) == (21, 48)
    assert numpy.allclose(part["C"], means(matrix[10:31, 5:], 4), rtol=1e-5)


def test_reduce__samples_a_large_product_and_reads_a_bounded_amount(results):
    """Both products are sparse files. Only the number in the middle of one block is written."""
    gateway, read_bytes = psutil.Process(results.fleet.gateways[0].pid), []
    for rows, cols in ((4096, 2048), (400_000, 300_000)):
        job = results.zeros(rows, cols)
        row, col = (2 * 100 + 1) * rows // 512, (2 * 7 + 1) * cols // 512
        with open(results.path(f"{job}-7"), "r+b") as file:
            file.seek(128 + (row * cols + col) * 8)
            file.write(numpy.float64(2.5).tobytes())
        before = gateway.io_counters().read_chars
        got = reduced(results, job, 256)
        read_bytes.append(gateway.io_counters().read_chars - before)
        expected = numpy.zeros((256, 256))
        expected[100, 7] = 2.5
        assert (got["rows"], got["cols"], got["by"]) == (rows, cols, "sample")
        assert (numpy.array(got["C"]) == expected).all()
    assert read_bytes[1] < 2 * read_bytes[0], read_bytes


def test_reduce__works_with_more_tiles_than_can_be_open_at_once(results):
    matrix = numpy.arange(3000 * 1500, dtype="f8").reshape(3000, 1500)  # 34 MiB
    got = reduced(results, results.group(matrix, 300, 100), 150)
    rows, cols = ([(2 * i + 1) * size // 300 for i in range(150)] for size in matrix.shape)
    assert got["by"] == "sample" and numpy.allclose(got["C"], matrix[numpy.ix_(rows, cols)], rtol=1e-5)


def test_reduce__returns_null_for_nan_and_infinity(results):
    job = results.single(numpy.array([[1, numpy.inf, 2], [3, 4, numpy.nan]]))
    assert reduced(results, job, 3)["C"] == [[1, None, 2], [3, 4, None]]


def test_reduce__is_json_only_and_has_its_own_etag(results):
    job = results.single(numpy.ones((9, 9)))
    refused(results.get(job, "?reduce=3", accept=NPY), 406, "not-acceptable", "application/json")
    whole, small = (results.get(job, query, accept=JSON) for query in ("", "?reduce=3"))
    assert whole.headers["ETag"] != small.headers["ETag"]
    again = results.get(job, "?reduce=3", accept=JSON, headers={"If-None-Match": small.headers["ETag"]})
    assert again.status_code == 304
    assert results.get(job, "?reduce=3", accept="*/*").json() == json.loads(small.text)


@pytest.mark.parametrize("query", ["reduce=0", "reduce=257", "reduce=x", "reduce=", "reduce=2&reduce=2"])
def test_reduce__rejects_an_invalid_size_before_looking_at_the_job(results, query):
    refused(results.fleet.call("GET", f"/jobs/{new_id()}/result?{query}"), 400, "bad-parameter", "reduce")


def test_reduce__rejects_a_result_that_is_not_a_matrix(results):
    job = new_id()
    store = results.fleet.servers.store()
    store.hset(f"job:{job}", mapping={"state": "completed", "kind": "hash", "created": 1, "fence": 1, "out": "x" * 64,
                                      "bytes": 64, "type": "application/octet-stream"})
    refused(results.fleet.call("GET", f"/jobs/{job}/result?reduce=9"), 400, "bad-parameter", "reduce")
