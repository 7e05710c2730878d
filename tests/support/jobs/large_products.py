# SPDX-License-Identifier: Apache-2.0
"""Submits products that are too large for a message, and compares their results with NumPy's."""

import io
import json
import os

import numpy

from harness import REPOSITORY

INLINE_MAX = 4096  # so that small matrices travel as large ones do
TERMINAL_SECONDS = 60


def npy(matrix, version=None):
    out = io.BytesIO()
    numpy.lib.format.write_array(out, matrix, version=version)
    return out.getvalue()


def submit(fleet, a, b, **params):
    """A form; a, b: bytes of .npy files, or a document for the part of that name."""
    files = {name: (f"{name}.npy", part, "application/octet-stream") if isinstance(part, bytes)
             else (None, json.dumps(part), "application/json") for name, part in (("A", a), ("B", b))}
    return accepted(fleet.call("POST", "/matrix_multiplication", files=files, params=params))


def submit_json(fleet, a, b, **params):
    return accepted(fleet.call("POST", "/matrix_multiplication", json={"A": a, "B": b}, params=params))


def accepted(answer):
    assert answer.status_code == 202, f"{answer.status_code} {answer.text}"
    return answer.json()["id"]


def put_blob(fleet, content):
    answer = fleet.call("PUT", "/blobs", data=content)
    assert answer.status_code == 201, f"{answer.status_code} {answer.text}"
    return answer.json()["id"]


def completed(fleet, job):
    record = fleet.wait_end(job, deadline=TERMINAL_SECONDS)
    assert record["state"] == "completed", record
    return record


def result(fleet, job, **params):
    """The product as numpy reads it."""
    answer = fleet.result(job, params=params, headers={"Accept": "application/x-npy"})
    return numpy.load(io.BytesIO(answer.content))


def operand(seed, rows, cols, dtype, order):
    dice = numpy.random.default_rng(seed)
    numbers = dice.integers(-1000, 1000, (rows, cols)) if dtype[0] == "i" else dice.standard_normal((rows, cols))
    return numpy.asarray(numbers, dtype=dtype, order=order)


def assert_is_product(c, a, b):
    """By the error bound of a dot product, both sides; integers exactly, in numpy's type for the two."""
    expected_type = numpy.promote_types(a.dtype, b.dtype)
    assert c.dtype == expected_type and c.shape == (a.shape[0], b.shape[1])
    if expected_type.kind == "i":
        assert (c == a.astype(object) @ b.astype(object)).all()
        return
    a, b = a.astype("f8"), b.astype("f8")
    bound = 2 * a.shape[1] * numpy.finfo(expected_type).eps * (abs(a) @ abs(b)) + numpy.finfo(expected_type).tiny
    assert (abs(c - a @ b) <= bound).all()


def code_of(page):
    """The first example in Python of a document."""
    with open(os.path.join(REPOSITORY, page), encoding="utf-8") as file:
        return file.read().split("```python\n")[1].split("```")[0]


def _define(name, page):
    names = {}
    exec(code_of(page), names)
    return names[name]


philox = _define("operand", os.path.join("docs", "reference", "protocol.md"))


def random_operand(rows, cols, seed):
    return {"random": {"rows": rows, "cols": cols, "seed": seed}}


def integers(rows, cols, seed=0):
    """Small ones as float64: their products are exact in any order."""
    return numpy.random.default_rng(seed).integers(-9, 10, (rows, cols)).astype(numpy.float64)


def as_npy(array):
    text = io.BytesIO()
    numpy.save(text, array)
    return text.getvalue()
