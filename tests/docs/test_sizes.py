# SPDX-License-Identifier: Apache-2.0
"""The manual stays short enough to be read. CONTRIBUTING.md says where details go."""
import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
FAILURE_GUIDE = "docs/operate/failure-modes.md"
BYTES_OF_GUIDES = {str(page.relative_to(ROOT)): page.stat().st_size for folder in ("start", "guide", "operate")
                   for page in (ROOT / "docs" / folder).rglob("*.md")}
GENERATED_LISTS = {f"docs/reference/{name}.md"
                   for name in ("errors", "events", "metrics", "options", "routes", "settings")}


def markdown_files():
    """Their paths in the repository. Hidden and ignored folders are left out, and so are virtual environments."""
    ignored = {line.strip("/") for line in (ROOT / ".gitignore").read_text(encoding="utf-8").split()}
    for folder, inner, names in os.walk(ROOT):
        here = pathlib.Path(folder).relative_to(ROOT)
        inner[:] = [name for name in inner if not name.startswith(".") and not {name, str(here / name)} & ignored
                    and not (ROOT / here / name / "pyvenv.cfg").exists()]
        yield from (str(here / name) for name in names if name.endswith(".md"))


def test_readme__has_at_most_8000_characters():
    assert len((ROOT / "README.md").read_text(encoding="utf-8")) <= 8_000


def test_guides__have_at_most_260_kb_together():
    assert 0 < sum(BYTES_OF_GUIDES.values()) <= 260_000


def test_guide__has_at_most_12_kb_unless_it_is_the_failure_guide():
    assert {name: size for name, size in BYTES_OF_GUIDES.items() if size > 12_000 and name != FAILURE_GUIDE} == {}


def test_manual__has_at_most_940_kb_without_generated_lists_and_release_notes():
    counted = set(markdown_files()) - GENERATED_LISTS - {"CHANGELOG.md"}
    assert {"README.md", "api/README.md", *BYTES_OF_GUIDES} <= counted
    assert sum((ROOT / name).stat().st_size for name in counted) <= 940_000
