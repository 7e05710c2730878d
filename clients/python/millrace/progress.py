# SPDX-License-Identifier: Apache-2.0
"""The optional progress bars of an executor."""
from __future__ import annotations

from typing import Any


def check_tqdm(is_wanted: bool) -> None:
    if is_wanted:
        try:
            import tqdm  # noqa: F401 (only tests that it is installed)
        except ImportError as error:
            raise ImportError("progress=True needs tqdm: apt install python3-tqdm, or pip install tqdm") from error


class Progress:
    def __init__(self, is_wanted: bool, step: str | None = None, thing: str = "packages") -> None:
        """The bar counts calls, or the bytes of this step with the thing."""
        self._bar: Any = None
        if is_wanted:
            from tqdm.auto import tqdm
            units = {"unit": "B", "unit_scale": True, "desc": f"{step} {thing}"} if step else {"unit": "call"}
            self._bar = tqdm(total=0, **units)

    def add(self, count: int = 1) -> None:
        """Adds calls to the total. The bar shows it at its next update."""
        if self._bar is not None:
            self._bar.total += count

    def done(self, count: int) -> None:
        if self._bar is not None:
            self._bar.update(count)

    def move_to(self, done: int, total: int) -> None:
        if self._bar is not None:
            self._bar.total = total
            self._bar.update(done - self._bar.n)

    def close(self) -> None:
        if self._bar is not None:
            self._bar.close()
