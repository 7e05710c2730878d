# SPDX-License-Identifier: Apache-2.0
"""Decides which files of an editable install stay out of the archive: hidden ones, and those that .gitignore lists.

docs/guide/sending-files.md has the rules. The C client applies them to the modules that it sends with the program
(cli/program/editable.c). The Python client's ignore.py cannot be used here: it needs Python 3.11.
"""
from __future__ import annotations

import os
import re
from fnmatch import fnmatchcase
from typing import NamedTuple

BUILT = re.compile(r".*\.so(\.\d.*)?|_?version\.py|__version__\.py")  # an import needs them, so they are sent
LITTER = {".DS_Store", ".git", ".gitattributes", ".gitignore", ".gitkeep", ".ipynb_checkpoints", ".mypy_cache",
          ".pytest_cache", ".ruff_cache"}
EXAMPLES_MAX = 3


class Rule(NamedTuple):
    base: str  # the folder of the .gitignore, with a slash at its end
    parts: list[str]  # patterns for fnmatch, or "**"
    is_for_folders: bool
    is_negated: bool


class Omitted:
    """Its methods raise OSError if a .gitignore is unreadable: the files that it lists may be secret."""

    def __init__(self) -> None:
        self._paths: set[str] = set()
        self._rules: dict[str, list[Rule]] = {}

    def leaves_out(self, path: str) -> bool:
        """path: absolute. The caller does not descend into a folder that is left out."""
        file = os.path.basename(path)
        if file in LITTER:
            return True
        is_built = BUILT.fullmatch(file) and os.path.isfile(path)
        if file.startswith(".") or not is_built and self._is_ignored(path):
            self._paths.add(path)
        return path in self._paths

    def notice(self) -> str:
        """Returns one line for the user, or "" if nothing but litter was left out."""
        examples = sorted(self._paths)[:EXAMPLES_MAX] + ["..."] * (len(self._paths) > EXAMPLES_MAX)
        return (f"left out of the packages: {len(self._paths)} hidden or in .gitignore ({', '.join(examples)}); to "
                "send one, install a wheel that has it, without --editable") if examples else ""

    def _is_ignored(self, path: str) -> bool:
        """A file in an ignored folder is ignored too."""
        if _is_top(path):
            return False
        folder, is_folder = os.path.dirname(path), os.path.isdir(path)
        matching = [rule for rule in self._rules_in(folder) if (is_folder or not rule.is_for_folders)
                    and _matches(rule.parts, path.removeprefix(rule.base).split("/"))]
        return bool(matching and not matching[-1].is_negated) or self._is_ignored(folder)

    def _rules_in(self, folder: str) -> list[Rule]:
        if folder not in self._rules:
            above = [] if _is_top(folder) else self._rules_in(os.path.dirname(folder))
            self._rules[folder] = above + _read(os.path.join(folder, ""))
        return self._rules[folder]


def _is_top(folder: str) -> bool:
    return folder == os.path.dirname(folder) or os.path.exists(f"{folder}/.git")


def _read(base: str) -> list[Rule]:
    if not os.path.isfile(f"{base}.gitignore"):
        return []
    with open(f"{base}.gitignore", "rb") as file:
        raw = file.read()
    text = raw.decode("utf-16", "replace") if b"\0" in raw else os.fsdecode(raw.removeprefix(b"\xef\xbb\xbf"))
    rules = []
    for line in text.splitlines():
        line = re.sub(r"(?<!\\) +$", "", line)
        pattern = line.removeprefix("!").removesuffix("/")
        if pattern and not line.startswith("#"):
            parts = pattern.removeprefix("/").split("/") if "/" in pattern else ["**", pattern]
            parts += ["*"] * (parts[-1] == "**")  # it matches the contents of a folder, not the folder
            rules.append(Rule(base, list(map(_translate, parts)), line.endswith("/"), line.startswith("!")))
    return rules


def _translate(part: str) -> str:
    """fnmatch has neither escapes nor [^..]. A set with a class such as [:digit:] stands for any character here."""
    part = re.sub(r"\[[^\]]*\[:[a-z]+:\][^\]]*\]", "?", part)
    return re.sub(r"\\(.)|\[\^", lambda found: re.sub(r"[*?[]", r"[\g<0>]", found[1]) if found[1] else "[!", part)


def _matches(pattern: list[str], path: list[str]) -> bool:
    ends = {0}  # how many parts of the path the pattern may have consumed so far
    for part in pattern:
        if part == "**":
            ends = set(range(min(ends, default=len(path) + 1), len(path) + 1))
        else:
            ends = {end + 1 for end in ends if end < len(path) and fnmatchcase(path[end], part)}
    return len(path) in ends
