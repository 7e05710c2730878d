# SPDX-License-Identifier: Apache-2.0
"""mkdocs builds the manual without a warning, and its navigation and its index have every page."""
import pathlib
import re
import shutil
import subprocess

import pytest
import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    if not shutil.which("mkdocs"):
        pytest.skip("needs mkdocs")
    folder = tmp_path_factory.mktemp("site")
    built = subprocess.run(["mkdocs", "build", "--strict", "--site-dir", folder], cwd=ROOT, capture_output=True,
                           text=True, check=False)
    assert built.returncode == 0, built.stderr
    return folder


def pages_in(entry):
    """The pages below an entry of the navigation, which is a path, a list of entries or a titled section."""
    if isinstance(entry, str):
        return [entry]
    return [page for child in (entry.values() if isinstance(entry, dict) else entry) for page in pages_in(child)]


def test_navigation__has_every_page_once():
    navigation = yaml.safe_load((ROOT / "mkdocs.yml").read_text(encoding="utf-8"))["nav"]
    pages = [str(page.relative_to(ROOT / "docs")) for page in (ROOT / "docs").rglob("*.md")]
    assert sorted(pages_in(navigation)) == sorted(pages)


def test_index__links_to_every_page():
    linked = re.findall(r"\]\(([^)#]+)", (ROOT / "docs" / "index.md").read_text(encoding="utf-8"))
    assert {str(page.relative_to(ROOT / "docs")) for page in (ROOT / "docs").glob("*/*.md")} - set(linked) == set()


def test_link__out_of_the_manual_becomes_a_path_in_the_repository(site):
    assert "<code>examples/clients/README.md</code>" in (site / "guide/http/index.html").read_text(encoding="utf-8")


def test_link__to_a_heading_also_works_in_the_site(site):
    """mkdocs does not check anchors, and it treats punctuation in a heading differently than GitHub does."""
    pages = {page.parent.resolve(): page.read_text(encoding="utf-8") for page in site.rglob("index.html")}
    broken = [f"{folder.name}: {path}#{anchor}" for folder, html in pages.items()
              for path, anchor in re.findall(r'<a href="([^":#]*)#([^"]+)"', html)
              if f'id="{anchor}"' not in pages[(folder / path).resolve()]]
    assert broken == []
