# SPDX-License-Identifier: Apache-2.0
"""Summarises a DataFrame, Series, Index or array of pandas for its fingerprint (state.py).

Slicing one takes several times as long as a whole submit(). So a tight loop reuses the last summary of an object whose
_outline() is the same. A change that the outline misses is seen by a later submit.
"""
from __future__ import annotations

import math
import sys
import time
import weakref
import zlib
from collections.abc import Callable
from typing import Any

BURST_SECONDS, SHARE = 0.1, 20  # summaries may take that long at once, and then 1/20 of the time
ROWS_MIN = 3
KINDS = "DataFrame", "Series", "Index", "ExtensionArray"


def is_table(kind: type) -> bool:
    return any(base.__name__ in KINDS and base.__module__.startswith("pandas") for base in kind.__mro__)


class Summaries:
    """summarise: takes a list and a budget of items."""

    def __init__(self, summarise: Callable[[list[Any], int], Any]) -> None:
        self._summarise = summarise
        self._last: dict[int, tuple[Any, int, weakref.ref[Any]]] = {}  # by id(): the outline, and the summary
        self._paid_until = 0.0  # the time at which the summaries so far will be within their share

    def of(self, table: Any, budget: int) -> int:
        key, form, now = id(table), _outline(table, budget), time.monotonic()
        last = self._last.get(key)
        if not last or last[0] != form or self._paid_until < now + BURST_SECONDS * SHARE:
            start = time.thread_time()
            parts = [self._summarise(part, 2 * len(part)) for part in _sample(table, budget)]
            last = self._last[key] = (form, zlib.crc32(ascii((table.shape, parts)).encode()),
                                      weakref.ref(table, lambda _: self._last.pop(key, None)))
            self._paid_until = max(self._paid_until, now) + SHARE * (time.thread_time() - start)
        return last[1]


def _rows(table: Any, budget: int) -> slice:
    return slice(0, len(table), len(table) // max(budget // (math.prod(table.shape[1:]) or 1), ROWS_MIN) + 1)


def _outline(table: Any, budget: int) -> Any:
    """Is cheap, and follows new labels, replaced columns and the sampled rows of NumPy columns. pandas has no public
    way to its arrays that is as fast."""
    rows, manager = _rows(table, budget), getattr(table, "_mgr", None)
    arrays = [block.values for block in getattr(manager, "blocks", ())]
    return (table.shape, budget, [*map(id, getattr(manager, "axes", ()))],
            [hash(one[..., rows].tobytes()) if hasattr(one, "tobytes") else id(one) for one in arrays])


def _sample(table: Any, budget: int) -> list[list[Any]]:
    """Returns the labels and values of some rows. Their types are left out: they depend on the version of pandas."""
    rows, columns = _rows(table, budget), math.prod(table.shape[1:])
    if not hasattr(table, "iloc"):
        return [_values(table[rows])]
    part = table.iloc[rows] if columns <= budget else table.iloc[rows, ::columns // budget + 1]
    return [_values(one) for one in (*part.axes, part)]


def _values(part: Any) -> list[Any]:
    if part.ndim > 1 and all(dtype.kind in "mM" for dtype in part.dtypes):  # else pandas 1 gives numbers for times
        part = part.astype(object)
    values = part.to_numpy(object).ravel()
    return [None if is_missing else value for value, is_missing in zip(values, sys.modules["pandas"].isna(values))]
