# SPDX-License-Identifier: Apache-2.0
"""Memory for large values. Page faults take most of the time of a large copy, so on Linux it asks for huge pages."""
from __future__ import annotations

import mmap
from contextlib import suppress

HUGE_BYTES = 4 * 1024 ** 2  # a mapping of this size contains a huge page, wherever it starts


class PrivatePages(mmap.mmap):
    """Unlike a user's mapping, it is shared with no file or process."""


def allocate(size: int) -> memoryview:
    """Returns writable zeros. Raises MemoryError."""
    return _huge_pages(size) or memoryview(bytearray(size))


def frozen(data: bytes | memoryview) -> bytes | memoryview:
    """Returns the same bytes, hashable and unaffected by later changes of data."""
    if isinstance(data, bytes) or not (copy := _huge_pages(len(data))):
        return bytes(data)
    copy[:] = data
    return copy.toreadonly()


def _huge_pages(size: int) -> memoryview | None:
    if size >= HUGE_BYTES and hasattr(mmap, "MADV_HUGEPAGE"):
        with suppress(OSError):  # the kernel has no huge pages, or no memory
            pages = PrivatePages(-1, size, flags=mmap.MAP_PRIVATE)  # by default, a forked child would share them
            pages.madvise(mmap.MADV_HUGEPAGE)
            return memoryview(pages)
    return None
