# SPDX-License-Identifier: Apache-2.0
"""A file that is mounted by itself, as Docker mounts one into a container."""

import contextlib
import subprocess

import pytest


@contextlib.contextmanager
def mounted_file(folder, text):
    """Yields the path of the mount, and a function that replaces the file outside it by a rename."""
    outside, inside, new = (folder / name for name in ("outside", "inside", "new"))
    for file in outside, inside, new:
        file.write_text(text)
    if subprocess.run(["mount", "--bind", outside, inside], check=False).returncode:
        pytest.skip("nothing can be mounted here")
    try:
        yield inside, lambda: new.replace(outside)
    finally:
        subprocess.run(["umount", "--lazy", inside], check=True)
