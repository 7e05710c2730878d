# SPDX-License-Identifier: Apache-2.0
"""Refuses to keep a fleet's secrets where sent programs can read them.

Landlock cannot hide a file below a folder that it allows, so the secrets must be outside all such folders.
"""

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

from fleet import layout
from fleet.access.token_file import Entries
from fleet.folder import Refused


def refuse_readable(secrets: Mapping[str, str], environments: Entries, *data: str) -> None:
    """secrets: for each path, which need not exist yet, the remedy. data: the fleet's folder, if it is here."""
    if not environments:
        return
    _refuse_writable(environments, [*data, layout.PROGRAMS, os.path.dirname(layout.__file__), layout.PYTHON_CLIENT])
    readable = [path for path in _readable(environments) if os.path.exists(path)]
    for secret, remedy in secrets.items():
        real = Path(os.path.realpath(secret))
        for place in filter(os.path.exists, (real, *real.parents)):
            if any(map(place.samefile, readable)):
                raise Refused(f"sent programs could read the fleet's secrets in {real}: their sandbox shows {place}, "
                              f"as part of the system, of an interpreter or of an environment's folders; {remedy}, or "
                              "take that folder out of the environment")


def _refuse_writable(environments: Entries, own: list[str]) -> None:
    """An interpreter counts as the fleet's own, because a warm one runs outside the sandbox."""
    folders = [Path(os.path.realpath(path)) for entry in environments.values() for path in entry.get("writable", [])]
    shown = _readable({name: {"interpreter": entry["interpreter"]} for name, entry in environments.items()
                       if "interpreter" in entry}) if folders else []
    for folder in folders:
        for place in (Path(os.path.realpath(path)) for path in (*own, *shown) if path):
            if place.is_relative_to(folder) or folder.is_relative_to(place):
                raise Refused(f"sent programs could change the fleet's data or programs in {place}, because {folder} "
                              "is writable; name a folder that has only their own data")


def readable_in_home(environments: Entries) -> list[str]:
    """The real paths below this user's home that programs can read, or one that contains it."""
    home = Path(os.path.expanduser("~"))
    if not environments or home == home.parent:
        return []
    found, real_home = set(), home.resolve()
    for path in map(Path, filter(os.path.exists, _readable(environments))):
        real = path.resolve()
        if path.is_relative_to(home) or real.is_relative_to(real_home) or real_home.is_relative_to(real):
            found.add(real)
    return sorted(str(path) for path in found if found.isdisjoint(path.parents))


def _readable(environments: Entries) -> list[str]:
    interpreters = [entry["interpreter"] for entry in environments.values() if "interpreter" in entry]
    executor = os.environ.get("MILLRACE_EXEC_COMMAND") or layout.program("millrace-exec-command")
    done = subprocess.run([executor, "--readable", *interpreters], capture_output=True, check=False)
    if done.returncode:
        raise Refused(f"{executor} --readable has failed: {done.stderr.decode(errors='replace').strip()}")
    paths = os.fsdecode(done.stdout).split("\0")
    for entry in environments.values():
        paths += map(str, entry.get("folders", []) + entry.get("writable", []))
        if "/bin/uv" in entry.get("uv", ""):  # as in kinds/command/run/build.c
            paths.append(entry["uv"].partition("/bin/uv")[0] + "/lib")
    return paths
