# SPDX-License-Identifier: Apache-2.0
"""Matrices beyond a message, through a whole fleet: numpy says what every way in, cut and way out must give."""
import itertools
import json

import numpy
import pytest

from large_products import (INLINE_MAX, accepted, assert_is_product, completed, npy, operand, philox, put_blob,
                            random_operand, result, submit, submit_json)

DTYPES = ("f8", "f4", "i8", "i4")
ORDERS = ("C", "F")


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers, MILLRACE_INLINE_MAX=INLINE_MAX)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    return fleet


# ---- ways in, ways out ------------------------------------------------------------


def result_json(fleet, job, **params):
    return fleet.result(job, params=params, headers={"Accept": "application/json"}).json()["C"]


# ---- random operands: docs/reference/protocol.md shows how a client computes them, and is taken by its word ----


# ---- dtypes, orders, shapes ----------------------------------------------------------


@pytest.mark.parametrize("of_a,of_b", itertools.product(DTYPES, DTYPES))
def test_every_pair_of_types_in_every_order_gives_numpys_product(fleet, of_a, of_b):
    jobs = []
    for order_a, order_b in itertools.product(ORDERS, ORDERS):
        for m, k, n in ((3, 4, 2), (40, 33, 27)):  # within a message, and beyond
            a, b = operand(m, m, k, of_a, order_a), operand(n, k, n, of_b, order_b)
            jobs.append((a, b, submit(fleet, npy(a), npy(b))))
    for a, b, job in jobs:
        completed(fleet, job)
        assert_is_product(result(fleet, job), a, b)


@pytest.mark.parametrize("m,k,n", [(1, 1, 1), (1, 5000, 1), (700, 1, 3), (1, 3, 900), (129, 257, 65), (500, 400, 300)])
def test_any_shapes_that_chain_are_multiplied(fleet, m, k, n):
    a, b = operand(1, m, k, "f8", "C"), operand(2, k, n, "f8", "F")
    by_form, by_json = submit(fleet, npy(a), npy(b)), submit_json(fleet, a.tolist(), b.tolist())
    for job in (by_form, by_json):
        completed(fleet, job)
        assert_is_product(result(fleet, job), a, b)
        assert_is_product(numpy.array(result_json(fleet, job)), a, b)


@pytest.mark.parametrize("version", [(1, 0), (2, 0), (3, 0)])
def test_every_version_of_the_npy_format_is_read(fleet, version):
    a = operand(1, 60, 50, "f8", "C")
    job = submit(fleet, npy(a, version), npy(a.T.copy(), version))
    completed(fleet, job)
    assert_is_product(result(fleet, job), a, a.T)


def test_a_json_document_of_two_matrices_of_2000_is_multiplied(fleet):
    a = operand(1, 2000, 2000, "f8", "C")
    rows = [json.dumps(row) for row in a.tolist()]  # B has them in the other order, since making the text takes seconds
    body = f'{{"A":[{",".join(rows)}],"B":[{",".join(reversed(rows))}]}}'
    job = accepted(fleet.call("POST", "/matrix_multiplication", data=body, headers={"Content-Type": "application/json"}))
    record = completed(fleet, job)
    assert record["result"]["size"] == 128 + 8 * 2000 ** 2
    assert_is_product(result(fleet, job), a, a[::-1])


# ---- by reference, made where they are used, mixed ------------------------------------


def test_blobs_are_operands_as_often_as_one_likes(fleet):
    a = operand(1, 90, 90, "f8", "F")
    blob = put_blob(fleet, npy(a))
    square = submit_json(fleet, {"blob": blob}, {"blob": blob})
    again = submit_json(fleet, {"blob": blob}, numpy.eye(90).tolist())
    for job, b in ((square, a), (again, numpy.eye(90))):
        completed(fleet, job)
        assert_is_product(result(fleet, job), a, b)


def test_random_operands_are_those_of_the_definition(fleet):
    seeds = 7, 2 ** 53 + 1
    job = submit_json(fleet, random_operand(70, 300, seeds[0]), random_operand(300, 80, seeds[1]))
    completed(fleet, job)
    assert_is_product(result(fleet, job), philox(70, 300, seeds[0]), philox(300, 80, seeds[1]))


def test_a_cell_of_a_random_operand_can_be_seen_through_the_identity(fleet):
    job = submit_json(fleet, random_operand(40, 40, 3), numpy.eye(40).tolist())
    completed(fleet, job)
    assert (result(fleet, job) == philox(40, 40, 3)).all()


def test_forms_of_operands_may_be_mixed(fleet):
    a, b = operand(1, 50, 60, "f8", "C"), operand(2, 60, 70, "f4", "F")
    blob, random = put_blob(fleet, npy(b)), philox(60, 70, 5)
    jobs = [(submit(fleet, npy(a), {"blob": blob}), b),
            (submit_json(fleet, a.tolist(), {"blob": blob}), b),
            (submit_json(fleet, a.tolist(), random_operand(60, 70, 5)), random),
            (submit(fleet, npy(a), random_operand(60, 70, 5)), random)]
    for job, right in jobs:
        completed(fleet, job)
        assert_is_product(result(fleet, job), a, right)


# ---- cut into tiles --------------------------------------------------------------------


@pytest.mark.parametrize("tile_m,tile_n", [(64, 64), (50, 200), (1000, 33), (151, 97)])
def test_a_product_in_tiles_is_the_product(fleet, tile_m, tile_n):
    a, b = operand(1, 150, 120, "f8", "C"), operand(2, 120, 96, "f8", "F")
    job = submit(fleet, npy(a), npy(b), tile_m=tile_m, tile_n=tile_n)
    record = completed(fleet, job)
    tiles = -(-150 // tile_m) * -(-96 // tile_n)
    if tiles > 1:
        assert record["tiles"] == {"total": tiles, "done": tiles}
    assert_is_product(result(fleet, job), a, b)
    assert_is_product(numpy.array(result_json(fleet, job)), a, b)


def test_tiles_of_random_operands_and_of_integers_are_right(fleet):
    a, b = operand(1, 90, 70, "i8", "F"), operand(2, 70, 110, "i4", "C")
    whole = submit(fleet, npy(a), npy(b), tile_m=32, tile_n=40)
    random = submit_json(fleet, random_operand(90, 70, 1), random_operand(70, 110, 2), tile_m=40, tile_n=32)
    completed(fleet, whole)
    assert_is_product(result(fleet, whole), a, b)
    completed(fleet, random)
    assert_is_product(result(fleet, random), philox(90, 70, 1), philox(70, 110, 2))


# ---- windows and ranges ------------------------------------------------------------------


@pytest.mark.parametrize("cut", [{}, {"tile_m": 37, "tile_n": 41}], ids=["whole", "tiled"])
def test_windows_are_slices_of_the_product(fleet, cut):
    a, b = operand(1, 120, 30, "f8", "C"), operand(2, 30, 110, "f8", "C")
    job = submit(fleet, npy(a), npy(b), **cut)
    completed(fleet, job)
    whole = result(fleet, job)
    for rows, cols in (("0:1", "0:1"), ("5:6", "0:110"), ("0:120", "109:110"), ("30:80", "40:45"), ("119:120", None),
                       (None, "7:99"), ("36:38", "40:42"), ("100:", ":3"), (":", "9:")):
        params = {key: text for key, text in (("rows", rows), ("cols", cols)) if text}
        slices = tuple(slice(*(int(end) if end else None for end in text.split(":"))) if text else slice(None) for text in (rows, cols))
        assert (result(fleet, job, **params) == whole[slices]).all()
        assert (numpy.array(result_json(fleet, job, **params)) == whole[slices]).all()


@pytest.mark.parametrize("window", ["5", "5:5", "6:5", "-1:4", "0:121", "a:b", "1:2:3", ""])
def test_a_window_that_is_none_is_refused(fleet, window):
    a = operand(1, 120, 30, "f8", "C")
    job = submit(fleet, npy(a), npy(a.T.copy()))
    completed(fleet, job)
    answer = fleet.call("GET", f"/jobs/{job}/result", params={"rows": window})
    assert answer.status_code == 400, answer.text
    assert "rows" in answer.json()["detail"]


@pytest.mark.parametrize("cut", [{}, {"tile_m": 37, "tile_n": 41}], ids=["whole", "tiled"])
def test_ranges_of_the_file_are_its_bytes(fleet, cut):
    a, b = operand(1, 120, 30, "f8", "C"), operand(2, 30, 110, "f8", "C")
    job = submit(fleet, npy(a), npy(b), **cut)
    completed(fleet, job)
    headers = {"Accept": "application/x-npy"}
    whole = fleet.result(job, headers=headers).content
    head = fleet.call("HEAD", f"/jobs/{job}/result", headers=headers)
    assert head.status_code == 200 and int(head.headers["Content-Length"]) == len(whole) == 128 + 8 * 120 * 110
    assert head.headers["Content-Type"] == "application/x-npy" and head.content == b""
    for first, last in ((0, 0), (0, 127), (100, 5000), (len(whole) - 9, len(whole) - 1), (777, 99_999)):
        answer = fleet.call("GET", f"/jobs/{job}/result", headers={**headers, "Range": f"bytes={first}-{last}"})
        assert answer.status_code == 206 and answer.content == whole[first:last + 1]
        assert answer.headers["Content-Range"] == f"bytes {first}-{last}/{len(whole)}"


# ---- numbers at the edge --------------------------------------------------------------------


@pytest.mark.parametrize("dtype", ["i8", "i4"])
def test_integers_that_overflow_fail_the_job_and_say_so(fleet, dtype):
    most = numpy.iinfo(dtype).max
    exact, beyond = numpy.array([[most]], dtype), numpy.array([[most, 1]], dtype)
    one, ones = numpy.array([[1]], dtype), numpy.array([[1], [1]], dtype)
    fits, overflows = submit(fleet, npy(exact), npy(one)), submit(fleet, npy(beyond), npy(ones))
    completed(fleet, fits)
    assert result(fleet, fits) == [[most]]
    record = fleet.wait_end(overflows)
    assert record["state"] == "failed" and record["error"]["code"] == "overflow" and record["attempt"] == 1
    assert "int" in record["error"]["detail"], record


def test_a_sum_that_overflows_on_the_way_and_comes_back_is_exact(fleet):
    a = numpy.array([[2 ** 62, 2 ** 62, -2 ** 62]], "i8")
    job = submit(fleet, npy(a), npy(numpy.ones((3, 1), "i8")))
    completed(fleet, job)
    assert result(fleet, job) == [[2 ** 62]]


def test_nan_and_infinity_come_through_npy_files(fleet):
    a = operand(1, 60, 60, "f8", "C")
    a[3, 4], a[10, 0] = numpy.nan, numpy.inf
    job = submit(fleet, npy(a), npy(numpy.eye(60) + 0.5))
    completed(fleet, job)
    c, expected = result(fleet, job), a @ (numpy.eye(60) + 0.5)
    assert (numpy.isnan(c) == numpy.isnan(expected)).all() and numpy.isnan(c[3]).all()
    finite = numpy.isfinite(expected)
    assert (numpy.isinf(c) == numpy.isinf(expected)).all()
    assert numpy.allclose(c[finite], expected[finite], rtol=1e-12, atol=1e-12)


def test_nan_is_refused_in_json(fleet):
    answer = fleet.call("POST", "/matrix_multiplication", data='{"A":[[NaN]],"B":[[1]]}')
    assert answer.status_code == 400


# ---- verified --------------------------------------------------------------------------------


def test_every_record_says_how_its_product_was_verified(fleet):
    small, large = operand(1, 2, 2, "f8", "C"), operand(1, 90, 90, "f8", "C")
    for job in (submit_json(fleet, small.tolist(), small.tolist()), submit(fleet, npy(large), npy(large)),
                submit(fleet, npy(large), npy(large), tile_m=40, tile_n=40)):
        verified = completed(fleet, job)["verified"]
        assert set(verified) == {"method", "probes", "bound"} and verified["probes"] >= 1, verified
