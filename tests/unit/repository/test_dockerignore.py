# SPDX-License-Identifier: Apache-2.0
"""The images' build stages copy the whole checkout."""

from pathlib import Path

from harness import REPOSITORY


def test_what_git_ignores_stays_out_of_an_image_build():
    """That includes a local fleet's token. Docker's patterns match only at the top, unless they begin with **."""
    patterns = Path(REPOSITORY, ".dockerignore").read_text().splitlines()
    for line in Path(REPOSITORY, ".gitignore").read_text().split():
        name = line.strip("/")
        assert f"**/{name}" in patterns or (line.startswith("/") and name in patterns), line
