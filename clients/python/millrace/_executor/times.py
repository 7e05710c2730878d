# SPDX-License-Identifier: Apache-2.0
"""Gives the collected files of one job the order of times that they had on the worker.

cli/results/files/times.h has the same rule, and gives the reasons.
"""
from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from .._pickles.records import Written
from . import torn

STEP_NS = 1000


class FileTimes:
    def __init__(self) -> None:
        self._files: dict[Path, tuple[Written, int]] = {}  # with the local time of each
        self._latest_ns = 0

    def add(self, path: Path, file: Written, needs_touch: bool) -> None:
        """For a file that was just written, or an equal one that stays."""
        if file.modified_ns:
            with suppress(OSError):
                if needs_touch:
                    os.utime(path)
                self._files[path] = file, path.lstat().st_mtime_ns

    def apply(self) -> None:
        """Sets the times of the added files, unless someone has written them meanwhile."""
        files, self._files = self._files, {}
        start = max(self._latest_ns, min((local for _, local in files.values()), default=0))
        order = sorted({file.modified_ns for file, _ in files.values()})
        times = {on_worker: start + rank * STEP_NS for rank, on_worker in enumerate(order)}
        self._latest_ns = max(times.values(), default=start)
        for path, (file, local) in files.items():
            with suppress(OSError):
                if (status := path.lstat()).st_mtime_ns == local:
                    os.utime(path, ns=(status.st_atime_ns, times[file.modified_ns]))
                    torn.mark(path, file.digest)
