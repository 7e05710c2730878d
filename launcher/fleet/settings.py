# SPDX-License-Identifier: Apache-2.0
"""The daemons' settings in the user's environment."""

import os
import re
import runpy

from fleet import layout
from fleet.folder import Refused

OWN_NAMES = {"MILLRACE_BUILD", "MILLRACE_SCHEMAS", "MILLRACE_TEST_LONG"}  # of these tools, not of the daemons
SECONDS_MAX = 365 * 86400  # no setting takes more


def readers() -> dict[str, str]:
    """For the name of each setting, who reads it: API, WORKER, BOTH or CLIENT."""
    return {name: reader for reader, name, _ in _rows()}


def units() -> dict[str, str]:
    """For the name of each setting of the daemons, its unit, such as "seconds", "path" or "url"."""
    return {name: unit for reader, name, unit in _rows() if reader != "CLIENT"}


def _rows() -> list[tuple[str, str, str]]:
    with open(layout.SETTINGS_TABLE, encoding="utf-8") as file:
        return re.findall(r'^SETTING\((\w+)[^"]*"(MILLRACE_\w+)"[^"]*"[^"]*",\s*"([^"]*)"', file.read(), re.MULTILINE)


def refuse_unknown() -> None:
    """The daemons would refuse such a name too, but only after the servers have started."""
    known = readers().keys() | OWN_NAMES
    gateway = "build/release/millrace-api" if layout.IS_RUN_SCRIPT else "millrace-api"
    for name in os.environ:
        if name.startswith("MILLRACE_") and name not in known:
            raise Refused(f"{name} is not a setting; {gateway} --help lists them")


def inherited() -> dict[str, str]:
    """Our environment without the clients' variables and OpenBLAS's (a forced kernel halves its speed)."""
    dropped = OWN_NAMES | {name for name, reader in readers().items() if reader == "CLIENT"}
    return {name: value for name, value in os.environ.items()
            if not name.startswith(("OPENBLAS_", "GOTO_", "OMP_")) and name not in dropped}


def is_on(name: str) -> bool:
    return os.environ.get(name, "").strip() == "1"


def is_relaxed() -> bool:
    return os.environ.get("MILLRACE_DURABILITY", "").strip().lower() == "relaxed"


def seconds_of(text: str) -> float:
    """The client's parser of durations, loaded without the rest of its package. Raises ValueError."""
    return float(runpy.run_path(os.path.join(layout.PYTHON_CLIENT, "millrace", "durations.py"))["seconds_of"](text))


def seconds(name: str, default: str) -> float:
    """The value of a setting that is a duration. Raises Refused."""
    try:
        value = seconds_of(os.environ.get(name, "").strip() or default)
    except ValueError as error:
        raise Refused(f"{name}: {error}") from None
    return min(value, SECONDS_MAX)


def grace_seconds() -> float:
    """What running jobs get after their worker's SIGTERM."""
    return seconds("MILLRACE_GRACE_SECONDS", "30")
