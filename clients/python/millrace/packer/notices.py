# SPDX-License-Identifier: Apache-2.0
"""The warnings about what a virtual environment has on this machine and lacks on a worker.

Only clients use this module. It may start the virtual environment's Python, which the builder must never do.
"""
from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress

from . import ignore, layers
from .contents import HOOK_SCRIPT, OWN_SCRIPT, Contents
from .editable import is_inside
from .entry import PYTHON_FOLDER, SITE

# What venv, virtualenv, uv, pip, pipenv, pipx and tox keep for themselves.
OWN_FILES = {"pyvenv.cfg", "CACHEDIR.TAG", ".lock", "uv-receipt.toml", "pip-selfcheck.json", "share/python-wheels",
             f"include/{PYTHON_FOLDER}", ".project", "pipx_metadata.json", ".tox-info.json"}
CHANGES_PATH = re.compile(rb"sys\.path\b|addsitedir")
PRINT_PATH = "import os, sys; sys.stdout.buffer.write(os.fsencode('\\0'.join(['', *sys.path, ''])))"
PROBE_SECONDS = 30
EXAMPLES_MAX = 10


def notices(contents: Contents) -> list[str]:
    """Returns one line for each kind of difference."""
    rows = [
        (_unlisted(contents), "left out of the packages, because no package lists them and they may be secret: {}. If "
                              "the jobs need one, send a copy with the program (--with, or files= in Python)"),
        (_other_folders(contents), "left out of the packages, although a .pth file adds them to sys.path: {}. Install "
                                   "what the jobs need from there in the virtual environment"),
        (contents.editables.doubtful, "not sent from a folder that a .pth file names, because they may be data: {}. If "
                                      "the jobs import one, add an __init__.py to it"),
        (_customizations(contents), "{} does not run on workers whose Python has its own sitecustomize, as Debian's "
                                    "has. Rename it, and put the line `import NAME` into a .pth file in site-packages")]
    lines = [text.format(examples) for paths, text in rows if (examples := _examples(paths))]
    return [*filter(None, [contents.omitted.notice()]), *lines]


def _examples(paths: Iterable[str]) -> str:
    shown = sorted({os.fsencode(path).decode(errors="replace") for path in paths})  # the C client reads only UTF-8
    return ", ".join(shown[:EXAMPLES_MAX]) + f" and {len(shown) - EXAMPLES_MAX} more" * (len(shown) > EXAMPLES_MAX)


def _unlisted(contents: Contents) -> Iterator[str]:
    """Yields the files outside site-packages that are not sent, or a folder for all that it has."""
    sent = {SITE, *(entry.name for entry in contents.entries if not entry.name.startswith(SITE + "/"))}
    sent.update(map(contents.name_of, contents.editable))
    # `pip install -e git+URL` clones into src.
    known = sent | OWN_FILES | {found[0] for name in sent if (found := re.match(r"src/[^/]+", name))}
    parents = {"bin", "lib64", *(name[:slash.start()] for name in known for slash in re.finditer("/", name))}
    paths = [path for prefix in contents.prefixes for path in _children(prefix)]
    while paths:
        name = contents.name_of(path := paths.pop())
        is_own = name.startswith("bin/") and (OWN_SCRIPT.fullmatch(name[4:]) or HOOK_SCRIPT.fullmatch(name[4:]))
        if name in known or is_own or name == "lib64" and os.path.islink(path):
            continue
        if name in parents:
            paths += _children(path)
        elif _has_file(path):
            yield path


def _children(folder: str) -> list[str]:
    with suppress(OSError):
        return [f"{folder}/{file}" for file in os.listdir(folder) if file not in {"__pycache__", *ignore.LITTER}]
    return []


def _has_file(path: str) -> bool:
    if os.path.islink(path):
        return os.path.exists(path)
    return os.path.isfile(path) or any(map(_has_file, _children(path)))


def _other_folders(contents: Contents) -> list[str]:
    """Only running the code of a .pth file shows which folders it adds."""
    found = [site for site in contents.added_sites if not layers.is_virtual(site) and layers.has_packages(site)]
    if not any(entry.name.endswith(".pth") and CHANGES_PATH.search(entry.data or b"") for entry in contents.entries):
        return found
    import subprocess  # slow to import

    known = {os.path.realpath(path) for path in sys.path}.union(contents.added_sites, contents.editables.folders)
    with suppress(OSError, subprocess.TimeoutExpired):
        printed = subprocess.run([f"{contents.prefix}/bin/python", "-I", "-B", "-c", PRINT_PATH], capture_output=True,
                                 timeout=PROBE_SECONDS, check=False).stdout
        added = {os.path.realpath(path) for path in os.fsdecode(printed).split("\0")[1:-1] if os.path.isabs(path)}
        found += [path for path in added - known
                  if os.path.exists(path) and not any(is_inside(path, prefix) for prefix in contents.prefixes)]
    return found


def _customizations(contents: Contents) -> list[str]:
    starts = f"{SITE}/sitecustomize.py", f"{SITE}/sitecustomize/__init__.py"
    return [*(entry.path for entry in contents.entries if entry.name.startswith(starts)),
            *(path for path in contents.editable if os.path.basename(path).partition(".")[0] == "sitecustomize")]
