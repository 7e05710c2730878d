# SPDX-License-Identifier: Apache-2.0
"""The environment variables of an Executor's jobs. Values may be secrets, so no repr, message or URL has them."""
from __future__ import annotations

from collections.abc import Mapping


class Variables:
    def __init__(self, given: Mapping[str, str]) -> None:
        """Raises TypeError or ValueError. The gateway checks the names further."""
        if not isinstance(given, Mapping):
            raise TypeError(f"variables must be a dict of names and values, not {type(given).__name__}")
        for name, value in given.items():
            if not isinstance(name, str) or not name or "=" in name:
                raise ValueError("each key of variables must be the name of a variable, without `=`")
            if not isinstance(value, str):
                raise TypeError(f"the variable {name} must be a str, not {type(value).__name__}")
            if any(letter == "\0" or "\ud800" <= letter <= "\udfff" for letter in value):
                raise ValueError(f"the variable {name} must be valid Unicode without NUL: encode binary data as text")
        self._given = dict(sorted(given.items()))

    def __repr__(self) -> str:
        return f"<Variables {', '.join(self._given)}>"

    def names(self) -> tuple[str, ...]:
        return tuple(self._given)

    def longest(self) -> str:
        """Returns the name of the variable that takes the most bytes."""
        return max(self._given, key=lambda name: len((name + self._given[name]).encode()))

    def parameter(self) -> list[str] | None:
        """Returns the value of `set` in a batch line."""
        return [f"{name}={value}" for name, value in self._given.items()] or None
