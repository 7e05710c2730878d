# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/operate/backup.md, for the tests that have a fleet to run them on."""

import pathlib

import pages
from harness import REPOSITORY

PAGE = pathlib.Path(REPOSITORY, "docs", "operate", "backup.md")


def scripts(heading):
    """The text of each block in the section with this heading, for `bash -ec`."""
    _, rest = PAGE.read_text(encoding="utf-8").split(f"\n## {heading}\n")
    return ["\n".join(block.lines) + "\n" for block in pages.blocks(rest.partition("\n## ")[0])]
