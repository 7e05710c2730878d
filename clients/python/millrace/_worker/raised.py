# SPDX-License-Identifier: Apache-2.0
"""Tells the worker how many calls of a job raised an exception: `raised N CAUSE` on the progress descriptor.

If CAUSE begins with MemoryError and the job is below its memory_max, the worker drops the result, and the job runs
again with more memory.
"""
from __future__ import annotations

import errno
import os
import stat
from collections.abc import Sequence
from contextlib import suppress

PROGRESS_FD = 3
CAUSE_BYTES = 200
MEMORY_CAUSE = "MemoryError"


def open_progress() -> int | None:
    """Returns a copy of the descriptor, since a call may close it and reuse its number; None if there is none."""
    with suppress(OSError):
        if stat.S_ISFIFO(os.fstat(PROGRESS_FD).st_mode):
            return os.dup(PROGRESS_FD)
    return None


def _mentions(error: BaseException, words: str) -> bool:
    return any(isinstance(text, str) and words in text for text in error.args)


def is_lack_of_memory(error: BaseException) -> bool:
    """mmap() and PyTorch raise other exceptions than MemoryError. CuPy and RAPIDS raise it for a full GPU."""
    if type(error) is RuntimeError:
        return _mentions(error, "DefaultCPUAllocator: ")
    if isinstance(error, MemoryError):
        return not type(error).__module__.startswith("cupy.") and not _mentions(error, "CUDA ")
    return isinstance(error, OSError) and error.errno == errno.ENOMEM


def cause_of(error: BaseException, is_out_of_memory: bool) -> str:
    """Returns the exception's type and the first line of its message."""
    message = ""
    with suppress(Exception):  # __str__ may be the user's
        message = str(error).strip().partition("\n")[0]
    name = MEMORY_CAUSE if is_out_of_memory else type(error).__qualname__
    return one_line(f"{name}: {message}" if message else name, CAUSE_BYTES)


def one_line(text: str, bytes_max: int) -> str:
    """Replaces what is not printable with spaces, and cuts the text to this length in UTF-8."""
    data = "".join(one if one.isprintable() else " " for one in text[:bytes_max + 1]).encode()
    return data.decode() if len(data) <= bytes_max else data[:bytes_max - 3].decode(errors="ignore") + "..."


def report(progress: int | None, causes: Sequence[str]) -> None:
    """causes: one for each call that raised."""
    if causes and progress is not None:
        cause = next((one for one in reversed(causes) if one.partition(":")[0] == MEMORY_CAUSE), causes[0])
        with suppress(OSError):  # the first line end completes what a call may have written
            os.write(progress, f"\nraised {len(causes)} {cause}\n".encode())
