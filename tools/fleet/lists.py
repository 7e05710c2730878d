# SPDX-License-Identifier: Apache-2.0
"""Reads a shared fleet's lists of environments and commands, and adapts them to the machine that joins."""

import json
import os
import shutil
import subprocess
from collections.abc import Callable, Mapping
from typing import Any

from fleet import builder, keys, program_access
from fleet.folder import Refused
from fleet.token_file import Entries, Token

ENVIRONMENTS, COMMANDS = "MILLRACE_ENVIRONMENTS_FILE", "MILLRACE_COMMANDS_FILE"
FIELDS = {"interpreter": str, "uv": str, "folders": list}  # those that are used before a daemon checks the list
VERSION = "import os, sys; print('%d.%d on %s' % (sys.version_info[:2] + os.uname()[4:]))"

Warn = Callable[[str], None]


def read(setting: str, env: Mapping[str, str]) -> Entries:
    """The list that the setting names, or {}."""
    path = env.get(setting, "").strip()
    if not path:
        return {}
    try:
        with open(path, "rb") as file:
            entries = json.loads(keys.decode(file.read()).removeprefix("\ufeff"))
    except (OSError, ValueError) as error:
        raise Refused(f"{setting}: {error}") from None
    if not isinstance(entries, dict) or not all(isinstance(entry, dict) for entry in entries.values()):
        raise Refused(f"{setting}: {path} must be a JSON object of objects")
    for name, entry in entries.items():
        for field, wanted in FIELDS.items():
            if not isinstance(entry.get(field, wanted()), wanted):
                raise Refused(f"{setting}: {path}: the field {field} of {name!r} has the wrong type")
    return entries


def python_of(entry: Mapping[str, Any]) -> str:
    """The version and machine type of an environment's Python; "" for another interpreter, or one that fails."""
    if not os.path.basename(entry.get("interpreter", "")).startswith(("python", "pypy")):
        return ""
    try:
        return subprocess.run([entry["interpreter"], "-ESc", VERSION], capture_output=True, text=True, check=True,
                              timeout=program_access.PROBE_SECONDS, stdin=subprocess.DEVNULL).stdout.strip()
    except (OSError, subprocess.SubprocessError):
        return ""


def environments_here(token: Token, warn: Warn) -> Entries:
    """Leaves out what this machine lacks. The worker passes such jobs on."""
    found = {}
    for name, entry in token.environments.items():
        if "uv" in entry:
            if adapted := builder.adapted(entry, os.environ):
                found[name] = adapted
            else:
                warn("building packages from requirements is left to other workers: uv is missing, also on PATH")
        elif path := _find_python(entry["interpreter"]) if token.pythons[name] else _find(entry["interpreter"]):
            found[name] = {**entry, "interpreter": path}
            if path != entry["interpreter"]:
                warn(f"the environment {name} uses {path}, since this machine lacks {entry['interpreter']}")
        else:
            warn(f"the environment {name} is left to other workers: {entry['interpreter']} is missing, also on PATH")
    return found if any("interpreter" in entry for entry in found.values()) else {}


def compare_pythons(token: Token, environments: Entries, warn: Warn) -> None:
    for name, entry in environments.items():
        here, there = python_of(entry), token.pythons.get(name)
        if here and there and here != there:
            warn(f"the environment {name} has Python {here} here, and {there} on the fleet's machine. Functions and "
                 "packages that need the fleet's Python go to other workers")


def commands_here(token: Token, warn: Warn) -> Entries:
    found = {}
    for name, entry in token.commands.items():
        program, *arguments = entry["argv"]
        if path := _find(program):
            found[name] = {**entry, "argv": [path, *arguments]}
            if os.path.isabs(program) and path != program:
                warn(f"the command {name} uses {path}, since this machine lacks {program}")
        else:
            warn(f"the command {name} is left to other workers: {program} is missing, also on PATH")
    return found


def _find(program: str) -> str:
    path = shutil.which(program) or shutil.which(os.path.basename(program))
    return os.path.abspath(path) if path else ""


def _find_python(program: str) -> str:
    path = _find(program) or _find("python3")
    return path if path in ("", program) else program_access.probe(path)[0] or ""
