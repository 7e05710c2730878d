# SPDX-License-Identifier: Apache-2.0
"""Finds the layers of `uv run --with`: an empty virtual environment, whose .pth file adds the packages of others."""
from __future__ import annotations

import os
import re

from .distribution import read_text

OVERLAY = "_uv_ephemeral_overlay.pth"
BUNDLED = re.compile(r"(pip|setuptools|wheel)-")  # they come with an interpreter


def added_sites(site: str) -> list[str]:
    """Returns the folders that uv's .pth file in this site-packages adds, in the order of sys.path."""
    text = read_text(f"{site}/{OVERLAY}")
    if not text:
        return []
    import ast  # slow to import

    try:
        nodes = [node for statement in ast.parse(text).body for node in ast.walk(statement)]
    except (SyntaxError, ValueError):
        return []
    texts = [os.fsdecode(node.value) for node in nodes
             if isinstance(node, ast.Constant) and isinstance(node.value, (str, bytes))]
    return [os.path.realpath(one) for one in texts if one.startswith("/")]


def prefix_of(site: str) -> str:
    return os.path.normpath(f"{site}/../../..")


def is_virtual(site: str) -> bool:
    """Outside a project, the lowest layer is the interpreter's own site-packages."""
    return os.path.isfile(f"{prefix_of(site)}/pyvenv.cfg")


def has_packages(site: str) -> bool:
    files = os.listdir(site) if os.path.isdir(site) else []
    return any(file.endswith((".dist-info", ".egg-info")) and not BUNDLED.match(file) for file in files)
