# SPDX-License-Identifier: Apache-2.0
"""Clones this repository, so that a test sees what a new user gets: committed files only."""

import os
import subprocess
import tempfile

from harness import REPOSITORY


def clone(folder, *options):
    """Also works if another user owns the repository, as in a container. git then needs safe.directory, which it
    accepts only from a configuration file."""
    with tempfile.NamedTemporaryFile("w", suffix=".gitconfig", encoding="utf-8") as settings:
        settings.write(f"[safe]\n\tdirectory = {REPOSITORY}/.git\n")
        settings.flush()
        subprocess.run(["git", "clone", "-q", *options, f"file://{REPOSITORY}", folder], check=True,
                       env={**os.environ, "GIT_CONFIG_GLOBAL": settings.name})
