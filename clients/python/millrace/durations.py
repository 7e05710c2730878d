# SPDX-License-Identifier: Apache-2.0
"""Parses the client's own timeouts, in the forms that the gateway accepts (common/amount.h)."""
from __future__ import annotations

import re
from datetime import timedelta
from typing import Union

Duration = Union[float, str, timedelta]

_NUMBER = r"(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]{1,3})?"
_UNITS = {"d|days?": 86400, "h|hrs?|hours?": 3600, "m|mins?|minutes?": 60, "s|secs?|seconds?": 1, "ms": 0.001}
_PARTS = "".join(f"(?:({_NUMBER}) ?(?:{names})(?: (?=.))?)?" for names in _UNITS)


def seconds_of(duration: Duration) -> float:
    """Converts a number, a timedelta, or a string such as "90", "5m" or "1h30m" to seconds."""
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if not isinstance(duration, str):
        return duration
    if re.fullmatch(_NUMBER, duration):
        return float(duration)
    parts = re.fullmatch(_PARTS, duration)
    if not duration or not parts:
        raise ValueError(f"{duration!r} is not a duration; write seconds, or use ms, s, m, h and d as in 5m or 1h30m")
    return sum(float(number) * scale for number, scale in zip(parts.groups(), _UNITS.values()) if number)
