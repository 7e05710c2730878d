# SPDX-License-Identifier: Apache-2.0
"""Preserves two properties of global variables that a fork keeps and pickle loses: that NumPy views share one array,
and the identity of numpy.nan and math.nan, on which `nan in LIST` depends.

Both are rare and can be detected only after pickling, so such definitions are pickled a second time.
"""
from __future__ import annotations

import math
import pickle
import sys
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from itertools import combinations
from typing import Any

from .. import rebuild
from . import hazards
from .definitions import DefinitionPickler
from .state import SAMPLE_ITEMS

NAN = pickle.BINFLOAT + bytes.fromhex("7ff8000000000000")
SPARE_BYTES = 1024 ** 2  # a base array is sent if it exceeds twice its views' size by no more than this


class SharingPickler(DefinitionPickler):
    """views: the result of shared_views()."""

    def __init__(self, file: Any, buffer_callback: Callable[[pickle.PickleBuffer], bool],
                 own_modules: Collection[str], views: dict[int, Any]) -> None:
        super().__init__(file, buffer_callback, own_modules)
        self._views = views
        self._nans = {id(getattr(sys.modules.get("numpy"), "nan", math.nan)): "numpy", id(math.nan): "math"}

    def persistent_id(self, thing: Any) -> str | None:
        """Returns the module whose nan this is. No other pickle hook is called for floats."""
        return self._nans.get(id(thing))

    def reducer_override(self, thing: Any) -> Any:
        if (owner := self._views.get(id(thing))) is None:
            return super().reducer_override(thing)
        offset = thing.__array_interface__["data"][0] - owner.__array_interface__["data"][0]
        return rebuild.view, (owner, thing.shape, thing.dtype, offset, thing.strides, thing.flags.writeable)


def shared_views(variables: Iterable[Any]) -> dict[int, Any]:
    """Maps the id() of each view that overlaps another array in these variables to the array that owns its memory.

    Other objects are not searched: pandas shares memory between frames that must not see each other's changes.
    """
    if not hasattr(numpy := sys.modules.get("numpy"), "ndarray"):
        return {}
    kind, may_share = getattr(numpy, "ndarray"), getattr(numpy, "may_share_memory")
    families: dict[int, dict[int, Any]] = defaultdict(dict)
    for array in (one for value in variables for one in _items(value) if type(one) is kind):
        families[id(owner_of(array))][id(array)] = array
    views = {}
    for family in families.values():
        arrays = list(family.values())
        if any(may_share(*pair) for pair in combinations(arrays, 2)):
            owner = owner_of(arrays[0])
            if (owner.flags.forc and not owner.dtype.hasobject
                    and owner.nbytes <= 2 * sum(one.nbytes for one in arrays) + SPARE_BYTES):
                views.update({key: owner for key in family if key != id(owner)})
            elif any(one.flags.writeable for one in arrays):
                hazards.warn("NumPy arrays in global variables share memory, but reach the fleet as separate copies: a "
                             "change to one does not show in the other. Take the views inside the function, or make "
                             "them with .copy() if they are only read.")
    return views


def _items(value: Any) -> Iterable[Any]:
    if type(value) in (list, tuple, dict) and len(value) <= SAMPLE_ITEMS:
        return list(value.values() if type(value) is dict else value)
    return [value]


def owner_of(array: Any) -> Any:
    """Returns the array that owns a view's memory, or the array itself if it is not a view."""
    while type(array.base) is type(array):
        array = array.base
    return array
