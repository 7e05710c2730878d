# SPDX-License-Identifier: Apache-2.0
"""Reads the metadata of an installed distribution ("Recording installed projects" of the Python Packaging User Guide).

importlib.metadata would take longer to import than the rest of `inspect` takes to run.
"""
from __future__ import annotations

import csv
import json
import os
import re
from functools import cached_property


class Distribution:
    def __init__(self, folder: str) -> None:
        """folder: NAME-VERSION.dist-info, or an .egg-info."""
        self.folder = folder
        self.site = os.path.dirname(folder)

    def read(self, name: str) -> str:
        """Returns the text of a file of the metadata, or "" if there is none."""
        return read_text(os.path.join(self.folder, name))

    def name_and_version(self) -> tuple[str, str]:
        """The name is normalized (PEP 503)."""
        head = (self.read("METADATA") or self.read("PKG-INFO") or read_text(self.folder)).partition("\n\n")[0]
        fields = dict(re.findall(r"^(Name|Version): *([!-~]+)", head, re.MULTILINE))
        name = fields.get("Name") or os.path.splitext(os.path.basename(self.folder))[0].partition("-")[0]
        return re.sub(r"[-_.]+", "-", name).lower(), fields.get("Version", "")

    @cached_property
    def record(self) -> list[list[str]]:
        """The rows of RECORD, without compiled files: a path relative to site-packages, its hash and its size."""
        return _rows(self.read("RECORD").split("\n"))

    @cached_property
    def paths(self) -> list[str]:
        """The absolute path for each row of record."""
        return [self._path_of(row[0]) for row in self.record]

    def outside_paths(self) -> list[str]:
        """Returns those of paths that may be outside site-packages, without parsing all rows."""
        return [self._path_of(row[0]) for row in _rows(re.findall(r'\n("?[./].*)', "\n" + self.read("RECORD")))]

    def _path_of(self, name: str) -> str:
        return os.path.normpath(os.path.join(self.site, name)) if name.startswith((".", "/")) else f"{self.site}/{name}"

    @cached_property
    def is_editable(self) -> bool:
        try:
            return bool(json.loads(self.read("direct_url.json"))["dir_info"]["editable"])
        except (ValueError, LookupError, TypeError):
            return False


def _rows(lines: list[str]) -> list[list[str]]:
    return list(csv.reader(line for line in lines if line.strip() and "__pycache__/" not in line))


def read_text(path: str) -> str:
    """Returns "" if there is no such file. The text is decoded like a file name, so any bytes are accepted."""
    try:
        with open(path, "rb") as file:
            return os.fsdecode(file.read()).replace("\r\n", "\n")
    except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
        return ""
