# SPDX-License-Identifier: Apache-2.0
"""Finds the versions of loaded packages, in the client and on workers. importlib.metadata takes longer to import than
many jobs run."""
from __future__ import annotations

import functools
import os
import re
import sys
from collections.abc import Iterable
from contextlib import suppress

from .state import is_library, variables_of

# These are sent with the calls, or only wrap them.
UNCOMPARED = {"cloudpickle", "millrace", "millrace_worker", "joblib", *sys.stdlib_module_names}


def installed(modules: Iterable[str]) -> dict[str, str]:
    """Returns the versions of these modules' packages, as far as they are installed and loaded."""
    packages = {_package_of(module) for module in modules if module.partition(".")[0] not in UNCOMPARED}
    return {name: version for name in packages if name and (version := _version(name))}


def are_equal(one: str, other: str) -> bool:
    """2.1 equals 2.1.0 and 2.1.0+cpu."""
    return len({re.sub(r"(\.0)*(\+.*)?$", "", version) for version in (one, other)}) == 1


def are_compatible(one: str, other: str) -> bool:
    """Whether the major versions are equal."""
    return one.partition(".")[0] == other.partition(".")[0]


def _package_of(module: str) -> str | None:
    """Returns the outermost package that is no namespace."""
    parts = module.split(".")
    names = (".".join(parts[:length + 1]) for length in range(len(parts)))
    return next((name for name in names if variables_of(name).get("__file__")), None)


@functools.cache
def _version(package: str) -> str | None:
    if not is_library(package):
        return None
    if isinstance(version := variables_of(package).get("__version__"), str):
        return str(version)
    start, middle, file = variables_of(package)["__file__"].replace(os.sep, "/").rpartition("-packages/")
    with suppress(OSError):
        found = [match for name in os.listdir(start + middle)
                 if (match := re.fullmatch(r"([^-]+)-([^-]+).*\.(dist|egg)-info", name))]
        for match in sorted(found, key=lambda match: match[1].lower() != package.lower()):
            if match[1].lower() == package.lower() or _lists(f"{start}{middle}{match[0]}/RECORD", file):
                return match[2]
    return None


def _lists(record: str, file: str) -> bool:
    with suppress(OSError), open(record, "rb") as lines:
        return b"\n" + os.fsencode(file) + b"," in b"\n" + lines.read()
    return False
