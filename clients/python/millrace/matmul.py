# SPDX-License-Identifier: Apache-2.0
"""a @ b for NumPy arrays. Small operands are sent in the request; large ones are uploaded first, as blobs."""
from __future__ import annotations

import io
import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import numpy
import numpy.typing

from ._http.body import Body
from ._http.patience import cleanup
from .errors import MillraceError

if TYPE_CHECKING:
    from .client import Client

Array = numpy.typing.NDArray[Any]

INLINE_BYTES = 1024 * 1024
TYPES = {  # by kind and size: the smallest of the fleet's types that holds each number
    **dict.fromkeys(("b1", "i1", "i2", "i4", "u1", "u2"), "<i4"), **dict.fromkeys(("i8", "u4", "u8"), "<i8"),
    **dict.fromkeys(("f2", "f4"), "<f4"), "f8": "<f8"}


def matmul(client: Client, a: Array | str, b: Array | str, timeout: float | None) -> Array:
    if isinstance(a, str) or isinstance(b, str):
        return _product_of_blobs(client, a if isinstance(a, str) else _matrix(a, (1, -1)),
                                 b if isinstance(b, str) else _matrix(b, (-1, 1)), timeout)
    left, right = _matrix(a, (1, -1)), _matrix(b, (-1, 1))
    if left.shape[1] != right.shape[0]:
        raise ValueError(f"{a.shape} @ {b.shape}: {left.shape[1]} columns do not fit {right.shape[0]} rows")
    if not left.size or not right.size:
        return a @ b  # nothing to compute
    if left.nbytes + right.nbytes <= INLINE_BYTES:
        product = _product(client, {"A": b"".join(_npy(left)), "B": b"".join(_npy(right))}, timeout)
    else:
        product = _product_of_blobs(client, left, right, timeout)
    scalar_or_array: Array = product.reshape(a.shape[:-1] + b.shape[1:])[()]
    return scalar_or_array


def _product_of_blobs(client: Client, left: Array | str, right: Array | str, timeout: float | None) -> Array:
    """Uploads the arrays. A str is the address of an object."""
    blobs: list[str] = []
    operands = {}
    try:
        for name, matrix in ("A", left), ("B", right):
            if isinstance(matrix, str):
                operands[name] = {"object": matrix}
            else:
                blobs.append(client.upload(Body("application/octet-stream", *_npy(matrix))))
                operands[name] = {"blob": blobs[-1]}
        return _product(client, operands, timeout)
    finally:
        with cleanup(is_urgent=sys.exc_info()[1] is not None):
            for blob in blobs:
                with suppress(MillraceError):  # the fleet deletes it later anyway
                    client.delete_blob(blob)


def _product(client: Client, operands: Mapping[str, Any], timeout: float | None) -> Array:
    job = client.submit("matrix", operands)
    try:
        product = job.array(timeout)
    except BaseException:
        with suppress(MillraceError), cleanup(is_urgent=True, remedy=f"`millrace cancel {job.id}` ends the product"):
            job.cancel()  # the caller never learns the job's id
        raise
    with suppress(MillraceError):
        job.delete_result()
    return product


def _matrix(array: Array, shape_of_vector: tuple[int, int]) -> Array:
    """Converts to a contiguous two-dimensional array of a dtype that the fleet supports."""
    if array.ndim not in (1, 2):
        raise ValueError(f"an operand has one or two dimensions, not {array.ndim}")
    kept = TYPES.get(array.dtype.str[1:])
    if not kept:
        raise TypeError(f"the fleet does not support {array.dtype}; try astype(float)")
    if array.dtype.str[1:] == "u8" and array.size and int(array.max()) >= 2 ** 63:
        raise OverflowError("a number is larger than int64 holds; astype(float) rounds it")
    matrix = array.astype(kept, copy=False)
    matrix = matrix.reshape(shape_of_vector) if array.ndim == 1 else matrix
    return matrix if matrix.flags.f_contiguous else numpy.ascontiguousarray(matrix)


def _npy(matrix: Array) -> tuple[bytes, memoryview]:
    """Returns the header and the data of a .npy file, without copying the data."""
    head = io.BytesIO()
    numpy.lib.format.write_array_header_1_0(head, numpy.lib.format.header_data_from_array_1_0(matrix))
    return head.getvalue(), (matrix if matrix.flags.c_contiguous else matrix.T).data.cast("B")
