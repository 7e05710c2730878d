# SPDX-License-Identifier: Apache-2.0
"""Python values as parameters of the gateway: the same in a query and in a line of many jobs."""
from __future__ import annotations

import math
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

from .group import Group
from .job import Job

WHOLE_SECONDS = ("timeout", "deadline", "delay", "job.delay")


def plain(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """The parameters as the gateway reads them. None is left out."""
    return {name: _plain(name, value) for name, value in parameters.items() if value is not None}


def _plain(name: str, value: Any) -> Any:
    """Flags are 1 and 0, jobs and groups are their ids with commas between, a time without a zone is a local one."""
    if isinstance(value, bool):
        return int(value)
    if isinstance(value, datetime):
        return value.astimezone().isoformat(timespec="milliseconds")
    if isinstance(value, timedelta):  # the difference of two times is hardly ever whole
        seconds = value.total_seconds()
        return math.ceil(seconds) if name in WHOLE_SECONDS or seconds.is_integer() else seconds
    several = value if isinstance(value, (list, tuple)) else [value]
    if several and all(isinstance(each, (Group, Job)) for each in several):
        return ",".join(each.id for each in several)
    return value
