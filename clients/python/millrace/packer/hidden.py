# SPDX-License-Identifier: Apache-2.0
"""Which hidden files are sent with a package and collected. common/job/collected.c has the same lists."""
from pathlib import Path

ZARR_FILES = {".zarray", ".zattrs", ".zgroup", ".zmetadata"}  # a store is wrong without them
# Left out of collected files without a warning.
CACHES = {"__pycache__", ".cache", ".ccache", ".hypothesis", ".ipynb_checkpoints", ".mypy_cache", ".nox",
          ".pytest_cache", ".ruff_cache", ".tox", ".venv"}


def hidden_part(path: str, is_file: bool) -> str:
    """Returns the path up to the hidden name for which it is left out, or "". is_file: it is a regular file."""
    start = f"/{path}".find("/.")
    if start < 0 or is_file and path[start:] in ZARR_FILES:
        return ""
    return path[:start] + path[start:].partition("/")[0]


def is_hidden_target(real: Path, top: Path) -> bool:
    """Folders that the target shares with the named one do not count, as in ~/.cache/model. git-annex keeps the
    contents of tracked files in .git."""
    shared = next((folder for folder in real.parents if top.is_relative_to(folder)), real.anchor)
    is_annexed = ".git" in real.parts and "/annex/objects/" in real.as_posix()
    return bool(hidden_part(real.relative_to(shared).as_posix(), is_file=True)) and not is_annexed
