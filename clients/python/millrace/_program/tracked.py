# SPDX-License-Identifier: Apache-2.0
"""Asks git which files it tracks. cli/program/tracked.c is the C counterpart."""
from __future__ import annotations

import bisect
import os
import subprocess
from pathlib import Path

from ..packer.ignore import repository_of

OF_A_HOOK = "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"  # there they name another repository's index


class Tracked:
    """Runs `git ls-files` once for each repository that it is asked about."""

    def __init__(self) -> None:
        self._listings: dict[Path, list[bytes] | None] = {}

    def has(self, path: Path) -> bool | None:
        """Whether the innermost repository above the path tracks it, or a file below it. None: git has failed."""
        path = path.parent.resolve() / path.name
        if not (root := repository_of(path.parent)):
            return False
        if root not in self._listings:
            self._listings[root] = _list(root)
        if (listing := self._listings[root]) is None:
            return None
        name = os.fsencode(path.relative_to(root).as_posix())
        return _first_from(listing, name) == name or _first_from(listing, name + b"/").startswith(name + b"/")


def _first_from(listing: list[bytes], start: bytes) -> bytes:
    at = bisect.bisect_left(listing, start)
    return listing[at] if at < len(listing) else b""


def _list(root: Path) -> list[bytes] | None:
    """Returns the paths, sorted as git's index is. The repository may be a stranger's, and its configuration can name
    commands for the file system monitor and for the fetches of a partial clone."""
    variables = {name: value for name, value in os.environ.items() if name not in OF_A_HOOK}
    try:
        ended = subprocess.run(["git", "-C", root, "-c", "core.fsmonitor=", "ls-files", "-z"], check=True,
                               env=variables | {"GIT_ALLOW_PROTOCOL": "none"}, stdin=subprocess.DEVNULL,
                               capture_output=True)
    except (OSError, subprocess.CalledProcessError):
        return None
    return ended.stdout.split(b"\0")[:-1]
