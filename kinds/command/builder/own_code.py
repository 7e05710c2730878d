# SPDX-License-Identifier: Apache-2.0
"""Installs the user's own projects as an editable install would, without their code and their build back end.

The code is sent with the program. The archive gets the metadata, the scripts, and project_hook.py to find the code.
"""

import pkgutil
import re
from pathlib import Path

from packer.entry import SITE

from .requirements import NAME, Project

HOOK = "_millrace_project"
ENTRY_POINT = re.compile(r" *([\w.]+) *: *((\w+)[\w.]*) *(\[.*\])?")
SCRIPT = """#!/bin/python3
import sys
from {0} import {2}
if __name__ == "__main__":
    sys.exit({1}())
"""  # the packer replaces the first line


def install(projects: list[Project], prefix: Path) -> None:
    if not projects:
        return
    places = [(project.name.replace("-", "_"), project.folder) for project in projects]
    files = {f"{SITE}/{HOOK}.py": (pkgutil.get_data("builder", "project_hook.py") or b"").decode(),
             f"{SITE}/{HOOK}.pth": f"import {HOOK}; {HOOK}.add({places!a})\n"}
    for project in projects:
        files |= _files_of(project)
    for name, text in files.items():
        (prefix / name).parent.mkdir(parents=True, exist_ok=True)
        (prefix / name).write_text(text, encoding="utf-8")


def _files_of(project: Project) -> dict[str, str]:
    """Only valid names become paths."""
    files = {f"bin/{name}": SCRIPT.format(*point.groups()) for name, target in project.scripts.items()
             if re.fullmatch(r"\w[\w.+-]*", name) and (point := ENTRY_POINT.fullmatch(str(target)))}
    if re.fullmatch(NAME, project.name) and re.fullmatch(r"[\w.+!-]+", project.version):
        folder = f"{SITE}/{project.name.replace('-', '_')}-{project.version}.dist-info"
        files[f"{folder}/METADATA"] = f"Metadata-Version: 2.1\nName: {project.name}\nVersion: {project.version}\n"
    return files
