# SPDX-License-Identifier: Apache-2.0
"""The optional progress bar of an executor."""
from __future__ import annotations

from typing import Any


class Progress:
    def __init__(self, is_wanted: bool) -> None:
        self._bar: Any = None
        if is_wanted:
            try:
                from tqdm.auto import tqdm
            except ImportError as error:
                raise ImportError("progress=True needs tqdm: apt install python3-tqdm, or pip install tqdm") from error
            self._bar = tqdm(total=0, unit="call")

    def add(self, count: int = 1) -> None:
        """Adds calls to the total. The bar shows it at its next update."""
        if self._bar is not None:
            self._bar.total += count

    def done(self, count: int) -> None:
        if self._bar is not None:
            self._bar.update(count)

    def close(self) -> None:
        if self._bar is not None:
            self._bar.close()
