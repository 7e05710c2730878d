# SPDX-License-Identifier: Apache-2.0
"""Reads a shared fleet's lists of environments and commands, for the token."""

import json
import os
import subprocess
from collections.abc import Mapping
from typing import Any

from fleet.access import keys, program_access
from fleet.access.token_file import Entries
from fleet.folder import Refused

ENVIRONMENTS, COMMANDS = program_access.ENVIRONMENTS, "MILLRACE_COMMANDS_FILE"
FIELDS = {"interpreter": str, "uv": str, "folders": list, "writable": list}  # used before a daemon checks them
VERSION = "import os, sys; print('%d.%d on %s' % (sys.version_info[:2] + os.uname()[4:]))"


def read(setting: str, env: Mapping[str, str]) -> Entries:
    """The list that the setting names, or {}."""
    path = env.get(setting, "").strip()
    if not path:
        return {}
    try:
        with open(path, "rb") as file:
            entries = json.loads(keys.decode(file.read()))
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
                              cwd="/",  # before 3.11, Python would import an os.py from ours
                              timeout=program_access.PROBE_SECONDS, stdin=subprocess.DEVNULL).stdout.strip()
    except (OSError, subprocess.SubprocessError):
        return ""
