# SPDX-License-Identifier: Apache-2.0
"""A folder of a limited size."""

import contextlib
import subprocess

import pytest


@contextlib.contextmanager
def tmpfs(folder, megabytes):
    """Creates and yields the folder, or skips the test."""
    folder.mkdir()
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", folder], check=False,
                             capture_output=True, text=True)
    if mounted.returncode:
        pytest.skip(f"no tmpfs can be mounted here: {mounted.stderr.strip()}")
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
