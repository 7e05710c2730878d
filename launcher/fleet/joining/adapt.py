# SPDX-License-Identifier: Apache-2.0
"""Adapts the token's settings and its lists of environments and commands to the machine that joins."""

import os
import shutil
from collections.abc import Callable

from fleet import settings
from fleet.access import builder, program_access
from fleet.access.lists import python_of
from fleet.access.token_file import Entries, Token

Warn = Callable[[str], None]


def settings_here(token: Token, warn: Warn) -> dict[str, str]:
    """Leaves out the settings of a newer version, with which the worker would not start."""
    known = settings.readers()
    for name in sorted(token.settings.keys() - known.keys()):
        warn(f"the fleet's setting {name} has no effect here, since this version lacks it; upgrade this machine")
    return {name: value for name, value in token.settings.items() if name in known}


def environments_here(token: Token, warn: Warn) -> Entries:
    """Leaves out what this machine lacks. The worker passes such jobs on."""
    found = {}
    for name, entry in token.environments.items():
        if "uv" in entry:
            if adapted := builder.adapted(entry, os.environ):
                found[name] = adapted
            else:
                warn("building packages from requirements is left to other workers: uv is missing, also on PATH")
        elif missing := [folder for folder in entry.get("writable", ()) if not os.path.isdir(folder)]:
            warn(f"the environment {name} is left to other workers: its writable folder {missing[0]} is missing")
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
            warn(f"the environment {name} has Python {here} here, and {there} on the fleet's machine. Functions, "
                 "packages and sweeps that are tied to the fleet's Python go to other workers")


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
