# SPDX-License-Identifier: Apache-2.0
"""Makes the projects in a job's program importable. own_code.py copies this file into the archive.

It runs at each start of Python in the job, so it imports nothing new.
"""

import os
import sys

DEPTH_MAX = 3  # of a project's folder in the program


def add(projects: list[tuple[str, str]]) -> None:
    """projects: the name with underscores, and the folder relative to the list of packages."""
    top = os.environ.get("HOME", "") + "/work"
    for name, folder in projects:
        expected = os.path.normpath(f"{top}/{folder}")
        root = expected if _is_root(expected, name) else _find_root(top, name) or expected
        if (source := _source_folder(root, name)) not in sys.path:
            sys.path.append(source)


def _find_root(top: str, name: str) -> str:
    folders = [top]
    for _ in range(DEPTH_MAX):
        folders = [inner for folder in folders for inner in _subfolders(folder)]
        for folder in folders:
            if _is_root(folder, name):
                return folder
    return ""


def _is_root(folder: str, name: str) -> bool:
    try:
        with open(f"{folder}/pyproject.toml", "rb") as file:
            text = file.read().lower().translate(bytes.maketrans(b"-.'", b'__"'), b" \t")
    except OSError:
        return False
    return f'\nname="{name}"'.encode() in text


def _source_folder(root: str, name: str) -> str:
    """Returns the folder with the module that has the project's name; else src, or the project's own folder."""
    src = f"{root}/src"
    for folder in src, root, f"{root}/python", f"{root}/lib":
        if os.path.isfile(f"{folder}/{name}/__init__.py") or os.path.isfile(f"{folder}/{name}.py"):
            return folder
    return src if os.path.isdir(src) and not os.path.isfile(f"{src}/__init__.py") else root


def _subfolders(folder: str) -> list[str]:
    try:
        with os.scandir(folder) as entries:
            return sorted(entry.path for entry in entries if entry.is_dir(follow_symlinks=False))
    except OSError:
        return []
