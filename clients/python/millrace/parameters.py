# SPDX-License-Identifier: Apache-2.0
"""Converts Python values to job parameters, for both query strings and batch lines."""
from __future__ import annotations

import math
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

from .group import Group
from .job import Job

WHOLE_SECONDS = ("timeout", "deadline", "delay", "job.delay")


def plain(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Converts all values, and drops those that are None."""
    return {name: _plain(name, value) for name, value in parameters.items() if value is not None}


def _plain(name: str, value: Any) -> Any:
    """Booleans become 1 or 0; jobs and groups become comma-separated ids. A naive datetime is local time."""
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return int(value)
    if isinstance(value, datetime):
        return value.astimezone().isoformat(timespec="milliseconds")
    if isinstance(value, timedelta):  # round up: a time difference is rarely whole seconds
        seconds = value.total_seconds()
        return math.ceil(seconds) if name in WHOLE_SECONDS or seconds.is_integer() else seconds
    several = value if isinstance(value, (list, tuple)) else [value]
    if several and all(isinstance(each, (Group, Job)) for each in several):
        return ",".join(each.id for each in several)
    return value
