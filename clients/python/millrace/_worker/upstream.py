# SPDX-License-Identifier: Apache-2.0
"""Reads the values of the spawned calls among a call's arguments. The fleet has joined their results to one file."""
from __future__ import annotations

import io
import json
import mmap
import pickle
from collections.abc import Sequence
from typing import Any

from .. import rebuild
from .._pickles.portable import Found


def values(descriptor: int, ids: Sequence[str]) -> dict[str, Any]:
    """Returns them by id. calling.py and named_calling.py describe a result."""
    file = mmap.mmap(descriptor, 0, access=mmap.ACCESS_COPY)
    found: dict[str, Any] = {}
    for id in ids:
        head = json.loads(file.readline())
        ((has_returned, _, places),), body = head["calls"], memoryview(file)[file.tell():]
        if not has_returned:  # 0.6.0 stored such a call as completed
            raise RuntimeError(f"the call {id}, which is an argument of this one, has failed")
        file.seek(head["size"], io.SEEK_CUR)
        ((_, (_, copies), _),), _ = pickle.load(file), pickle.load(file)
        data, *buffers = (body[offset:offset + length] for offset, length in places)
        value = rebuild.Unpickler(io.BytesIO(data), Found(copies), buffers).load()
        found |= value if type(value) is rebuild.Gathered else {id: value}
    return found
