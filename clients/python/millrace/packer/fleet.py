# SPDX-License-Identifier: Apache-2.0
"""Compares a virtual environment with what GET /environments reports: interpreters, platforms and limits."""
from __future__ import annotations

import json
import os
import sys
import sysconfig
from typing import Any

from . import BUILD_INSTEAD, Refusal
from .glibc import version_of

PYTHON = "{}.{}".format(*sys.version_info)
LIMITS = [  # the archive's field, the fleet's field, the setting, what is counted
    ("files", "files_max", "MILLRACE_PACKAGES_FILES_MAX", "files"),
    ("bytes", "unpacked_max", "MILLRACE_PACKAGES_UNPACKED_MAX", "bytes when unpacked"),
    ("size", "size_max", "MILLRACE_PACKAGES_MAX", "bytes when packed"),
]

Json = dict[str, Any]


def own_platform() -> dict[str, str]:
    """Returns the fields of the manifest that describe this interpreter."""
    return {"python": PYTHON, "machine": os.uname().machine, "abi": sysconfig.get_config_var("SOABI")}


def parse(body: bytes) -> Json:
    """Returns the body of GET /environments, if this machine can send packages to that fleet."""
    try:
        document: Json = json.loads(body)
        document["environments"], document["packages"]
    except (ValueError, LookupError, TypeError):
        raise Refusal("the answer to GET /environments is not that of a gateway: check the URL") from None
    if sys.platform != "linux":
        raise Refusal(f"these packages are installed for {sys.platform}, and the fleet runs Linux; {BUILD_INSTEAD}")
    return document


def choose(document: Json, name: str | None, glibc: str | None) -> str:
    """Returns the first environment that can run the packages. glibc: the oldest that they run with.

    An environment that no worker has reported on yet is the last choice. Its workers check the archive themselves.
    """
    listed = document["environments"]
    if name is None:
        allowed = [one for one in listed if one.get("allowed", True)] or listed  # the gateway explains its refusal
        candidates = [one for one in allowed if _is_python(one)]
        if not candidates:
            raise Refusal("the fleet has no environment with Python that this key may use: see docs/guide/programs.md "
                          "for how to add one")
    else:
        candidates = [one for one in listed if one["name"] == name]
        if not candidates:
            names = ", ".join(one["name"] for one in listed) or "none"
            raise Refusal(f"the fleet has no environment {name!r}, only {names}")
        if not _is_python(candidates[0]):
            raise Refusal(f"packages need an environment with Python, and {name!r} has {candidates[0]['interpreter']}: "
                          "name another environment, or none")
    obstacles = [_obstacle(one, glibc) for one in candidates]
    fitting = [one for one, obstacle in zip(candidates, obstacles) if not obstacle]
    if not fitting:
        reasons = "; ".join(f"{one['name']!r} {obstacle}" for one, obstacle in zip(candidates, obstacles))
        raise Refusal(f"no environment can run these packages: {reasons}. Install them for a Python and a system that "
                      f"the fleet has, or {BUILD_INSTEAD}")
    chosen: str = min(fitting, key=lambda one: not one.get("platform", {}).get("abi"))["name"]
    return chosen


def check_limits(document: Json, archive: Json) -> None:
    """archive: the fields of LIMITS that are known."""
    for field, limit_field, setting, unit in LIMITS:
        amount, limit = archive.get(field, 0), document["packages"][limit_field]
        if amount > limit:
            raise Refusal(f"the packages have at least {amount:,} {unit}, and the fleet accepts {limit:,}: uninstall "
                          f"those that the jobs do not need, or have the operator raise {setting}")


def _is_python(environment: Json) -> bool:
    return "python" in environment.get("versions", {}) or "python" in os.path.basename(environment["interpreter"])


def _obstacle(environment: Json, glibc: str | None) -> str | None:
    """Returns why the environment cannot run the packages, as a predicate; None if no reason is known."""
    if variants := environment.get("variants"):
        obstacles = [_obstacle(variant, glibc) for variant in variants]
        return obstacles[0] if all(obstacles) else None
    here, there = own_platform(), environment.get("platform", {})
    python = ".".join(environment.get("versions", {}).get("python", PYTHON).split(".")[:2])
    if python != PYTHON:
        return f"has Python {python}, not {PYTHON}"
    if there.get("machine", here["machine"]) != here["machine"]:
        return f"runs on {there['machine']}, not {here['machine']}"
    if there.get("abi", here["abi"]) != here["abi"]:
        return f"has the ABI {there['abi']}, not {here['abi']}"
    if glibc and there.get("glibc") and version_of(there["glibc"]) < version_of(glibc):
        return f"has glibc {there['glibc']}, and they need {glibc}"
    return None
