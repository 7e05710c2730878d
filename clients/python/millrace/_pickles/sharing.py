# SPDX-License-Identifier: Apache-2.0
"""Preserves two properties of global variables that a fork keeps and pickle loses: that NumPy views share one array,
and the identity of numpy.nan and math.nan, on which `nan in LIST` depends.

Both are rare and can be detected only after pickling, so such definitions are pickled a second time.
"""
from __future__ import annotations

import functools
import math
import pickle
import sys
import types
import weakref
from collections import defaultdict
from collections.abc import Callable, Collection
from itertools import combinations, pairwise
from typing import Any

from .. import rebuild
from . import hazards
from .definitions import DefinitionPickler
from .pickling import PLAIN, is_definition
from .state import SAMPLE_ITEMS, is_library

NAN = pickle.BINFLOAT + bytes.fromhex("7ff8000000000000")
SPARE_BYTES = 1024 ** 2  # a base array is sent if it exceeds twice its views' size by no more than this
OVERLAP_WORK = 1000  # steps after which NumPy gives up, and says that two arrays may overlap

Views = dict[int, tuple[Any, Any]]  # by id(): the view, which keeps the id valid, and its base array


class ViewPickler(DefinitionPickler):
    """Writes these views as references to their base arrays."""

    def __init__(self, file: Any, buffer_callback: Callable[[pickle.PickleBuffer], bool],
                 own_modules: Collection[str], views: Views) -> None:
        super().__init__(file, buffer_callback, own_modules)
        self._views = views

    def reducer_override(self, thing: Any) -> Any:
        if id(thing) not in self._views:
            return super().reducer_override(thing)
        base = self._views[id(thing)][1]
        offset = _address(thing) - _address(base)
        return rebuild.view, (base, thing.shape, thing.dtype, offset, thing.strides, thing.flags.writeable)


class NanPickler(ViewPickler):
    """Is much slower for large containers, because pickle calls persistent_id() for every item."""

    @functools.cached_property
    def _nans(self) -> dict[int, str]:
        return {id(getattr(sys.modules.get("numpy"), "nan", math.nan)): "numpy", id(math.nan): "math"}

    def persistent_id(self, thing: Any) -> str | None:
        """Returns the module whose nan this is. No other pickle hook is called for floats."""
        return self._nans.get(id(thing))


class OwnArraysPickler(DefinitionPickler):
    """Only lists the arrays that are not inside a library's object."""

    def __init__(self) -> None:
        super().__init__(types.SimpleNamespace(write=id), lambda _: False, ())

    def reducer_override(self, thing: Any) -> Any:
        if _is_of_library(type(thing).__module__) and not is_definition(thing):
            return tuple, ()
        return super().reducer_override(thing)


class ViewFinder:
    """Finds the views that overlap another array of the definitions, wherever the program keeps them.

    Arrays inside a library's object are left out: pandas shares memory between frames that must not see each other's
    changes. Telling them apart takes another pass, so they are remembered. is_strict: refuses views that come apart.
    """

    def __init__(self, is_strict: bool) -> None:
        self._is_strict = is_strict
        self._apart: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()

    def find(self, pickler: DefinitionPickler, write: Callable[[DefinitionPickler], None]) -> Views:
        """pickler: has written the definitions. write: has another pickler write them."""
        families = shared = _overlapping(pickler.arrays)
        if all(id(one) in self._apart for family in shared for one in family):
            return {}
        if any(_is_of_library(kind.__module__) for kind in pickler.kinds()):
            write(own := OwnArraysPickler())
            families = _overlapping(own.arrays)
            ids = {id(one) for family in families for one in family}
            self._apart.update((id(one), one) for family in shared for one in family if id(one) not in ids)
        views: Views = {}
        for arrays in families:
            if (base := _base_for(arrays)) is not None:
                views.update((id(one), (one, base)) for one in arrays if one is not base)
            elif self._is_strict and any(one.flags.writeable for one in arrays):
                raise hazards.difference(
                    "NumPy arrays in global variables share memory, but would reach the fleet as separate copies: a "
                    "change to one would not show in the other. Take the views inside the function, or make them with "
                    ".copy() if they are only read.")
        return views


@functools.cache
def _is_of_library(module: str) -> bool:
    """NumPy and the standard library do not count."""
    package = str(module).partition(".")[0]
    return package not in ("numpy", "millrace", *sys.stdlib_module_names) and is_library(str(module))


def _overlapping(arrays: list[Any]) -> list[list[Any]]:
    """Groups the arrays by the owner of their memory, and returns the groups in which two overlap."""
    families = defaultdict(list)
    for view in arrays:
        if view.base is not None and view.size and (owner := owner_of(view)) is not view:
            families[id(owner)].append(view)
    for owner in [one for one in arrays if id(one) in families]:
        families[id(owner)].append(owner)
    return [family for family in families.values() if len(family) > 1 and _has_overlap(family)]


def _has_overlap(arrays: list[Any]) -> bool:
    """Sorted by address, only neighbours need to be compared. But that sees only bounds, and the columns of a table
    lie within each other's, so a few arrays are also compared exactly."""
    may_share = sys.modules["numpy"].may_share_memory
    return (any(may_share(*pair) for pair in pairwise(sorted(arrays, key=_address)))
            and (len(arrays) > SAMPLE_ITEMS or any(may_share(*pair, OVERLAP_WORK) for pair in combinations(arrays, 2))))


def _base_for(arrays: list[Any]) -> Any:
    """Returns the part of their owner that these arrays span, or None if they cannot be sent as its views."""
    base = owner_of(arrays[0])
    ends: list[int] = []
    for one in arrays:
        start = _address(one) - _address(base)
        spans = [stride * (length - 1) for stride, length in zip(one.strides, one.shape)]
        ends += start + sum(min(span, 0) for span in spans), start + sum(max(span, 0) for span in spans) + one.itemsize
    low, high = min(ends), max(ends)
    if not base.flags.forc or high - low > 2 * sum(one.nbytes for one in arrays) + SPARE_BYTES:
        return None
    if low < 0 or high > base.nbytes:  # as_strided() allows it
        return None
    if high - low < base.nbytes:
        base = base.ravel("K")[low // base.itemsize:math.ceil(high / base.itemsize)]
    # Another object may refer to a view, which would be made while its base is still empty.
    is_plain = not base.dtype.hasobject or base.dtype == object and set(map(type, base.flat)) <= set(PLAIN)
    return base if is_plain else None


def _address(array: Any) -> int:
    return int(array.__array_interface__["data"][0])


def owner_of(array: Any) -> Any:
    """Returns the array that owns a view's memory, or the array itself if it is not a view."""
    base = array.base
    if type(base).__name__ == "DummyArray":  # as_strided() and sliding_window_view() put it in between
        base = base.base
    return owner_of(base) if type(base) is type(array) else array
