# SPDX-License-Identifier: Apache-2.0
"""The README and the guides stay short enough to be read. CONTRIBUTING.md says where details go."""
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
FAILURE_GUIDE = "docs/operate/failure-modes.md"
BYTES_OF_GUIDES = {str(page.relative_to(ROOT)): page.stat().st_size for folder in ("start", "guide", "operate")
                   for page in (ROOT / "docs" / folder).rglob("*.md")}


def test_readme__has_at_most_8000_characters():
    assert len((ROOT / "README.md").read_text(encoding="utf-8")) <= 8_000


def test_guides__have_at_most_260_kb_together():
    assert 0 < sum(BYTES_OF_GUIDES.values()) <= 260_000


def test_guide__has_at_most_12_kb_unless_it_is_the_failure_guide():
    assert {name: size for name, size in BYTES_OF_GUIDES.items() if size > 12_000 and name != FAILURE_GUIDE} == {}
