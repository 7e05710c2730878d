# SPDX-License-Identifier: Apache-2.0
"""Decides which files of an editable install stay out of the archive: hidden ones, and those that .gitignore lists.

docs/reference/files.md has the rules. The C client applies them to the modules that it sends with the program
(cli/program/editable.c).
"""
from __future__ import annotations

import os
import re
from pathlib import Path

from . import Refusal, ignore
from .hidden import hidden_part, is_hidden_target

BUILT = re.compile(r".*\.so(\.\d.*)?|_?version\.py|__version__\.py")  # an import needs them, so they are sent
EXAMPLES_MAX = 3


class Omitted:
    """Its methods raise OSError or Refusal if a .gitignore is unreadable: the files that it lists may be secret."""

    def __init__(self) -> None:
        self._paths: set[str] = set()
        self._rules: dict[str, list[ignore.Rule]] = {}

    def leaves_out(self, path: str, module: str) -> bool:
        """path: absolute; the module, or within it. The caller does not descend into a folder that is left out."""
        file = os.path.basename(path)
        if file in ignore.LITTER:
            return True
        is_built = BUILT.fullmatch(file) and os.path.isfile(path)
        is_hidden = bool(hidden_part(file, os.path.isfile(path))) or os.path.islink(path) and is_hidden_target(
            Path(os.path.realpath(path)), Path(os.path.realpath(module)))
        is_left_out = is_hidden or not is_built and self._is_ignored(path, module)
        if is_left_out:
            self._paths.add(path)
        return is_left_out

    def notice(self) -> str:
        """Returns one line for the user, or "" if nothing but litter was left out."""
        examples = sorted(self._paths)[:EXAMPLES_MAX] + ["..."] * (len(self._paths) > EXAMPLES_MAX)
        return (f"left out of the packages: {len(self._paths)} hidden or in .gitignore ({', '.join(examples)}); to "
                "send one, install a wheel that has it, without --editable") if examples else ""

    def _is_ignored(self, path: str, module: str) -> bool:
        """For the module itself, the folders above it count too, up to the root of its repository."""
        if path == module and _is_top(path):
            return False
        folder, is_folder = os.path.dirname(path), os.path.isdir(path)
        kinds = {is_folder, is_folder and not os.path.islink(path)}  # a link is a file for git, but is followed here
        return (any(ignore.is_ignored(self._rules_in(folder, module), path, kind) for kind in kinds)
                or path == module and self._is_ignored(folder, folder))

    def _rules_in(self, folder: str, module: str) -> list[ignore.Rule]:
        """The rules of the module's repository also hold in a clone within the module."""
        if folder not in self._rules:
            top = ignore.repository_of(Path(module if folder.startswith(module + "/") else folder)) or Path("/")
            try:
                self._rules[folder] = ignore.read_above(Path(folder), top) + ignore.read(folder)
            except ValueError as error:
                raise Refusal(error) from None
        return self._rules[folder]


def _is_top(folder: str) -> bool:
    return folder == os.path.dirname(folder) or os.path.exists(f"{folder}/.git")
