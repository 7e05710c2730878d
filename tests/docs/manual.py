# SPDX-License-Identifier: Apache-2.0
"""The code blocks of the manual's pages, and the fixture in which they run."""

import pathlib

import pytest

import pages
from harness import REPOSITORY
from reader import Sandbox, why_unavailable

ROOT = pathlib.Path(REPOSITORY)
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", ROOT / "SECURITY.md", *sorted(ROOT.glob("docs/**/*.md")),
         *sorted(ROOT.glob("loadtest/*.md")), *sorted(ROOT.glob("examples/*/*.md")),
         *sorted(ROOT.glob("deploy/*/README.md")), ROOT / "k8s/README.md", ROOT / "hpa/README.md"]
BLOCKS = {str(page.relative_to(ROOT)): pages.blocks(page.read_text(encoding="utf-8")) for page in PAGES}


def blocks(name):
    """The page's blocks in a language that can be run."""
    return [block for block in BLOCKS[name] if block.language in pages.LANGUAGES]


@pytest.fixture(scope="module")
def sandbox(tmp_path_factory):
    memory, outputs = (str(tmp_path_factory.mktemp(name)) for name in ("memory", "outputs"))
    reason = why_unavailable(memory)
    if reason:
        pytest.skip(f"the sandbox cannot be created here: {reason}")
    created = Sandbox(memory, outputs)
    yield created
    created.close()
