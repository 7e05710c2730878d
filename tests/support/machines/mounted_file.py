# SPDX-License-Identifier: Apache-2.0
"""A file that is mounted by itself, as Docker mounts one into a container."""

import contextlib
import subprocess

import pytest


@contextlib.contextmanager
def mounted_file(folder, text, keeps_backup=False):
    """Yields the path of the mount, and a function that replaces the file outside it by a rename."""
    outside, inside, new = (folder / name for name in ("outside", "in side", "new"))
    for file in outside, inside, new:
        file.write_text(text)
    if subprocess.run(["mount", "--bind", outside, inside], check=False).returncode:
        pytest.skip("nothing can be mounted here")

    def replace():
        if keeps_backup:
            outside.rename(folder / "outside~")
        new.replace(outside)

    try:
        yield inside, replace
    finally:
        subprocess.run(["umount", "--lazy", inside], check=True)
