# SPDX-License-Identifier: Apache-2.0
"""Keeps the guest's kernels and its Debian in build/kernels, because they take minutes to make."""

import fcntl
import hashlib
import shutil
from pathlib import Path

from harness import REPOSITORY

CACHE = Path(REPOSITORY, "build", "kernels")


def cached(name, recipe, fill):
    """Returns a folder that fill(folder) has filled. It is made again if repr(recipe) has changed."""
    folder = CACHE / name / hashlib.sha256(repr(recipe).encode()).hexdigest()[:16]
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            shutil.rmtree(folder.parent, ignore_errors=True)
            partial = folder.with_name("partial")
            partial.mkdir(parents=True)
            fill(partial)
            partial.rename(folder)
    return folder
