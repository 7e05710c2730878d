# SPDX-License-Identifier: Apache-2.0
"""What the documents point at is there: tests by name, files and headings by link."""
import pathlib
import re

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md")), *sorted(ROOT.glob("deploy/*/README.md")),
         ROOT / "k8s/README.md", ROOT / "hpa/README.md"]
IDS = [str(page.relative_to(ROOT)) for page in PAGES]


def anchors(page):
    """Of its headings, as they are made by those who show such files."""
    headings = re.findall(r"^#+ (.*)$", page.read_text(encoding="utf-8"), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", PAGES, ids=IDS)
def test_tests_that_are_named_exist(page):
    file = None
    for folder, name, test in re.findall(r"`(?:tests/)?(?:([\w/]+)/(test_\w+)\.py)?(?:::(test_\w+))?`", page.read_text()):
        if folder:
            file = ROOT / "tests" / folder / f"{name}.py"
            assert file.exists(), f"{page.name} names {file}"
        if test:
            assert re.search(rf"^ *def {test}\(", file.read_text(), re.MULTILINE), f"{page.name}: {file.name}::{test}"


@pytest.mark.parametrize("page", PAGES, ids=IDS)
def test_links_lead_somewhere(page):
    for target in re.findall(r"\]\(([^)\s]+)\)", page.read_text(encoding="utf-8")):
        if re.match(r"[a-z]+:", target):
            continue
        path, _, anchor = target.partition("#")
        file = (page.parent / path).resolve() if path else page
        assert file.exists(), f"{page.name} links to {target}"
        if anchor:
            assert anchor in anchors(file), f"{page.name} links to {target}"


def test_the_readmes_that_the_manual_links_to_are_installed():
    listed = re.search(r"foreach\(folder IN ITEMS ([^)]*)\)", (ROOT / "deploy/CMakeLists.txt").read_text())[1].split()
    pages = [page for layer in ("start", "guide", "operate", "reference") for page in ROOT.glob(f"docs/{layer}/*.md")]
    linked = {(page.parent / folder).resolve().relative_to(ROOT).as_posix()
              for page in pages for folder in re.findall(r"\]\((\.\./\.\./[\w/-]+)/README\.md", page.read_text())}
    assert linked and linked - set(listed) == set(), "add these folders to the list in deploy/CMakeLists.txt"


@pytest.mark.parametrize("page", [*PAGES, *sorted((ROOT / "examples").rglob("*.md"))], ids=lambda page: page.name)
def test_a_call_that_writes_a_file_fails_with_its_answer(page):
    """Else the file has the error in it, and the next command takes it for the result."""
    for command in re.findall(r"\bcurl\b[^|;\n]*", page.read_text(encoding="utf-8").replace("\\\n", " ")):
        options = re.findall(r"(?<=\s)-\w+|(?<=\s)--[\w-]+", re.sub(r"'[^']*'|\"[^\"]*\"", "''", command))
        if any(re.fullmatch(r"-[a-zA-Z]*[oO]|--output|--remote-name", each) for each in options):
            assert any(re.fullmatch(r"-\w*f\w*|--fail(-with-body)?", each) for each in options), f"{page.name}: {command}"
