#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks and prepares releases (docs/internals/releasing.md).

release.py check            prints what prevents a release: the notes, manifests, chart, Python client and
                            CMakeLists.txt must have the same version, and the notes must be written and well-formed
release.py version          prints the version
release.py notes [VERSION]  prints the notes of a version (default: the newest), for a tag or a release page
release.py begin VERSION    after a release: sets the next version everywhere, and adds its section to the notes
"""

import argparse
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SECTIONS = ("Upgrade", "New")
VERSION_LINE = re.compile(r"^(project\(millrace VERSION )([0-9.]+)", re.MULTILINE)
PACKAGE = "clients/python/millrace/_version.py"
PACKAGE_LINE = re.compile(r'^(__version__ = ")([0-9.]+)', re.MULTILINE)
CHART = "deploy/helm/millrace/Chart.yaml"
CHART_LINE = re.compile(r"^((?:version|appVersion): )([0-9.]+)", re.MULTILINE)
OPENAPI = "api/openapi/openapi.json"
OPENAPI_LINE = re.compile(r'^(  "version": ")([0-9.]+)', re.MULTILINE)
IMAGE = re.compile(r"(\bmillrace-[a-z-]+(?::|, newTag: ))([0-9]+\.[0-9]+\.[0-9]+)")
UNWRITTEN = "- Nothing yet."
# Release notes describe the release. Dates, issues and commits belong in the git history.
HISTORY_PATTERNS = {r"\b20\d\d-\d\d-\d\d\b": "a date", r"(?<![\w#])#\d+\b": "the number of an issue",
                    r"\b(?=[0-9a-f]*\d)(?=[0-9a-f]*[a-f])[0-9a-f]{7,40}\b": "a commit"}


def version_of(root: Path) -> str:
    found = VERSION_LINE.search((root / "CMakeLists.txt").read_text(encoding="utf-8"))
    if not found:
        raise SystemExit("release.py: CMakeLists.txt names no version")
    return found[2]


def split(text: str, marks: str) -> dict[str, str]:
    """The parts of a Markdown text that begin with a heading of this level, by heading."""
    parts = re.split(rf"^{marks} (.+)$", text, flags=re.MULTILINE)
    return dict(zip(parts[1::2], (part.strip() for part in parts[2::2])))


def notes_of(root: Path) -> dict[str, str]:
    return split((root / "CHANGELOG.md").read_text(encoding="utf-8"), "##")


def manifests(root: Path) -> list[Path]:
    return sorted((root / "k8s").rglob("*.yaml"))


def faults(root: Path) -> list[str]:
    """Checks the rules that must always hold, also between releases. Returns one message for each violation."""
    version, notes = version_of(root), notes_of(root)
    found = []
    if list(notes)[:1] != [version]:
        found.append(f"CHANGELOG.md: the first section is {next(iter(notes), 'missing')}, the version {version}")
    numbers = [tuple(map(int, name.split("."))) for name in notes if re.fullmatch(r"\d+\.\d+\.\d+", name)]
    if len(numbers) != len(notes) or numbers != sorted(set(numbers), reverse=True):
        found.append("CHANGELOG.md: sections are named X.Y.Z, each version once, the newest first")
    for name, text in notes.items():
        found += [f"CHANGELOG.md, {name}: {fault}" for fault in faults_of(text)]
    package = PACKAGE_LINE.search((root / PACKAGE).read_text(encoding="utf-8"))
    if not package or package[2] != version:
        found.append(f"{PACKAGE}: __version__ is {package[2] if package else 'missing'}, the version is {version}")
    for field, number in CHART_LINE.findall((root / CHART).read_text(encoding="utf-8")):
        if number != version:
            found.append(f"{CHART}: {field}{number}, the version is {version}")
    for file in manifests(root):
        for _, tag in IMAGE.findall(file.read_text(encoding="utf-8")):
            if tag != version:
                found.append(f"{file.relative_to(root)}: an image of {tag}, the version is {version}")
    return found


def faults_of(text: str) -> list[str]:
    """Checks the notes of one version."""
    parts = split(text, "###")
    found = []
    if tuple(parts) != SECTIONS:
        found.append(f"its parts are {', '.join(SECTIONS)}, in this order")
    for name, part in parts.items():
        if not part.startswith("- "):
            found.append(f"'{name}' is a list and needs at least one item, such as '- Nothing.'")
    for pattern, what in HISTORY_PATTERNS.items():
        match = re.search(pattern, text)
        if match:
            found.append(f"'{match[0]}' is {what}, which belongs in the history")
    return found


def begin(root: Path, version: str) -> None:
    """Sets this version everywhere, and adds an empty section for it to the notes."""
    old = version_of(root)
    if not re.fullmatch(r"\d+\.\d+\.\d+", version) or [*map(int, version.split("."))] <= [*map(int, old.split("."))]:
        raise SystemExit(f"release.py: {version} is no version above {old}")
    replace(root / "CMakeLists.txt", VERSION_LINE, rf"\g<1>{version}")
    replace(root / PACKAGE, PACKAGE_LINE, rf"\g<1>{version}")
    replace(root / OPENAPI, OPENAPI_LINE, rf"\g<1>{version}")
    replace(root / CHART, CHART_LINE, rf"\g<1>{version}")
    for file in manifests(root):
        replace(file, IMAGE, rf"\g<1>{version}")
    section = f"## {version}\n\n" + "".join(f"### {name}\n\n{UNWRITTEN}\n\n" for name in SECTIONS)
    replace(root / "CHANGELOG.md", re.compile(rf"^(?=## {re.escape(old)}$)", re.MULTILINE), section)


def replace(file: Path, pattern: re.Pattern[str], by: str) -> None:
    text = file.read_text(encoding="utf-8")
    changed = pattern.sub(by, text)
    if changed != text:
        file.write_text(changed, encoding="utf-8")


def main() -> int:
    parser = argparse.ArgumentParser(prog="release.py", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("verb", choices=("check", "version", "notes", "begin"))
    parser.add_argument("version", nargs="?")
    chosen = parser.parse_args()
    if chosen.verb == "begin":
        if not chosen.version:
            parser.error("begin needs a version")
        begin(ROOT, chosen.version)
        return 0
    if chosen.verb == "version":
        print(version_of(ROOT))
        return 0
    if chosen.verb == "notes":
        notes, version = notes_of(ROOT), chosen.version or version_of(ROOT)
        if version not in notes:
            raise SystemExit(f"release.py: CHANGELOG.md has no section for {version}")
        print(f"Millrace {version}\n\n{notes[version]}")
        return 0
    found = faults(ROOT)
    if UNWRITTEN in notes_of(ROOT).get(version_of(ROOT), ""):
        found.append(f"CHANGELOG.md: the notes of {version_of(ROOT)} are not written")
    print("\n".join(found) or f"{version_of(ROOT)} is ready")
    return bool(found)


if __name__ == "__main__":
    sys.exit(main())
