# SPDX-License-Identifier: Apache-2.0
"""Selects the local files that are sent with a program, and their names in the archive.

docs/reference/files.md has the rules. tests/unit/clients/test_packers.py checks this module and the C client
(cli/program/pack.c) against the same cases. Names use forward slashes on every system; a folder's name ends with one.
"""
from __future__ import annotations

import functools
import os
import posixpath
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path, PurePath

from ..packer import ignore
from ..packer.fleet_secrets import NEVER_SENT, is_fleet_secret
from ..packer.hidden import hidden_part, is_hidden_target
from .split import ENTRIES_MAX, PARTS_MAX
from .tracked import Tracked

FILES_MAX = (PARTS_MAX + 1) * ENTRIES_MAX
SCHEME = "s3://"
EXAMPLES_MAX = 3
CODE = re.compile(r"\w+\.pyc?|[^.].*\.(so(\.\d+)*|pyd|dll|dylib|mo)")  # modules, their libraries, and translations
# Why a file is omitted: the singular and the plural text.
Reason = tuple[str, str]
SECRET = "secret of a fleet, never sent", "secrets of a fleet, never sent"
IGNORED = "by .gitignore", "by .gitignore"
HIDDEN = "hidden", "hidden"
GIT_FAILED = "hidden, for which `git ls-files` failed", "hidden, for which `git ls-files` failed"
HIDDEN_LINK = "link to a hidden file", "links to hidden files"
FOLDER_LINK = "link to a folder", "links to folders"
SPECIAL = "broken link or special file", "broken links or special files"
Omitted = dict[str, tuple[Reason, Path]]  # by the names that the files would have had


def is_address(file: str | os.PathLike[str]) -> bool:
    """Whether an item of files= is an address in a bucket, and no local path."""
    return isinstance(file, str) and file.startswith(SCHEME) and not os.path.exists(file)


def name_of(path: PurePath) -> str:
    """Returns the name in the archive: a relative path unchanged, else (absolute or with "..") its last part."""
    if path.anchor or ".." in path.parts:
        return "" if path.name == ".." else path.name
    return "/".join(path.parts)


def is_ignored_by_git(path: Path) -> bool:
    """Whether a .gitignore of its repository lists this absolute path itself, rather than a folder above it."""
    top = ignore.repository_of(path.parent) or path.parent
    return ignore.is_ignored(ignore.read_above(path, top), path, path.is_dir())


def is_ignored_data(path: Path) -> bool:
    """Whether this file of a package stays here because Git ignores it."""
    return path.is_absolute() and not CODE.fullmatch(path.name) and is_ignored_by_git(path)


class Selection:
    """Collects the files of a program. Its methods raise OSError if something cannot be read, and ValueError if two
    files would have the same name. sources: the contents of the loaded modules, whose files may have changed."""

    def __init__(self, sources: Mapping[Path, bytes] | None = None) -> None:
        self.sources = sources or {}
        self.entries: dict[str, Path] = {}  # files and empty folders, by their names in the program
        self._named: set[str] = set()
        self._omitted: Omitted = {}
        self._folders: set[Path] = set()  # whose contents were added
        self._objects: Mapping[str, str] = {}
        self._tracked = Tracked()
        self._top = Path()  # the real path of the current named folder or package

    def add_file(self, name: str, path: Path) -> None:
        """Adds a file or, if the name ends with a slash, an empty folder."""
        if name not in self.entries:
            self.entries[name] = path
        elif not name.endswith("/") and not path.samefile(self.entries[name]):
            raise _clash(name, self.entries[name], path)
        if len(self.entries) > FILES_MAX:
            raise ValueError(f"there are more than {FILES_MAX} files with {path}; list fewer paths in files=")

    def add_module(self, path: Path, *, is_quiet: bool) -> None:
        """Adds an imported file or package, without the data that Git ignores. Its modules and translations are often
        generated, and are added anyway.

        is_quiet: the package is ours, so nothing is ignored or reported.
        """
        omitted = {} if is_quiet else self._omitted
        self._top = (path / "__init__.py").resolve().parent  # uv can install each file as a link into ~/.cache
        rules = None if is_quiet else ignore.read_above(path, ignore.repository_of(path) or path.parent)
        loaded = [(file.relative_to(path.parent).as_posix(), file) for file in self.sources if path in file.parents]
        walked = self._walk(path, path.name + "/", rules, omitted, True) if path.is_dir() else (
            loaded or [(path.name, path)])
        for name, found in *walked, *loaded:
            if name not in self.entries:  # as in an import, the first one wins
                self.add_file(name, found)

    def add_named(self, paths: Iterable[Path]) -> None:
        """Adds the paths that the user named. Call it after add_module(): it also checks all names for conflicts."""
        for path in sorted(paths):
            name = name_of(path)
            if is_fleet_secret(path, is_entry=False):
                raise ValueError(f"{path} {NEVER_SENT}")
            if path.is_dir():
                name, self._top = posixpath.join(name, ""), path.resolve()
                rules = [] if path.parts else ignore.read_above(here := Path.cwd(), ignore.repository_of(here) or here)
                for inner, found in self._walk(path, name, rules, self._omitted, False):
                    self.add_file(inner, found)
            elif path.is_file():
                self.add_file(name, path)
            else:
                path.stat()
                raise ValueError(f"{path} is neither a file nor a folder")
            self._named.add(name)
        for name, path in self.entries.items():
            while name := posixpath.dirname(name):
                if name in self.entries:
                    raise _clash(name, self.entries[name], path)

    def add_objects(self, objects: Mapping[str, str]) -> None:
        """Reserves the names of these addresses. Call it last."""
        self._objects = objects
        others: list[tuple[str, str | Path]] = [*self.entries.items(), *objects.items()]
        for name, address in objects.items():
            for other, origin in others:
                if origin != address and (f"{other}/".startswith(f"{name}/") or name.startswith(f"{other}/")):
                    raise object_clash(min(name, other), origin, address)

    def aliases(self) -> dict[str, str]:
        """Maps short names to the entries that they are hard links to.

        The manual promises that data/a.csv is also a.csv. An ambiguous short name gets no link.
        """
        short = {name: posixpath.basename(name.rstrip("/")) for name in self._named if "/" in name.rstrip("/")}
        uses = Counter([*short.values(), *{name.partition("/")[0] for name in (*self.entries, *self._objects)}])
        found: dict[str, str] = {}
        for named, last in short.items():
            if uses[last] == 1:
                inside = [name for name in self.entries if name.startswith(named)] if named.endswith("/") else [named]
                found |= {last + name.removeprefix(named.rstrip("/")): name for name in inside}
        return found

    def ignored(self) -> list[Path]:
        """Returns the files and folders that are left out by .gitignore, unless something in them was added."""
        added = {above for path in self.entries.values() for above in (path.absolute(), *path.absolute().parents)}
        return [path for reason, path in self._omitted.values() if reason == IGNORED and path.absolute() not in added]

    def omitted(self) -> set[str]:
        """The names of folders end with a slash."""
        return self._omitted.keys() - self.entries.keys() - self._named

    def notice(self) -> str:
        """Returns one line that counts the omitted files, or "" if there are none."""
        missing = self._missing()
        counts = []
        for reason in SECRET, IGNORED, HIDDEN, GIT_FAILED, HIDDEN_LINK, FOLDER_LINK, SPECIAL:
            if names := sorted(name for name in missing if missing[name] == reason):
                examples = names[:EXAMPLES_MAX] + ["..."] * (len(names) > EXAMPLES_MAX)
                counts.append(f"{len(names)} {reason[len(names) > 1]} ({', '.join(examples)})")
        has_remedy = any(reason not in (SECRET, SPECIAL) for reason in missing.values())
        remedy = "; to send one, name it in files=" if has_remedy else ""
        return f"left out of the program: {', '.join(counts)}{remedy}" if counts else ""

    def _missing(self) -> dict[str, Reason]:
        """Returns the omitted files that were not added under any name: src/pk/a.py may be there as pk/a.py."""
        if not (names := self._omitted.keys() - self.entries.keys() - self._named):
            return {}
        real = functools.cache(os.path.realpath)
        added = {(real(path.parent), path.name) for path in (*self.entries.values(), *self._folders)}
        return {name: reason for name, (reason, path) in self._omitted.items()
                if name in names and (real(path.parent), path.name) not in added
                and not (reason != SECRET and self._is_in_unnamed_venv(name))}

    def _is_in_unnamed_venv(self, name: str) -> bool:
        """Nobody misses a .venv that they have not named."""
        return "/.venv/" in f"/{name}" and not any(".venv" in named and name.startswith(named) for named in self._named)

    def _judge_hidden(self, path: Path, is_in_hidden: bool, is_in_module: bool) -> Reason | None:
        """Returns why an entry stays here for being hidden, if it does."""
        if is_in_hidden or path.name.startswith(".") and hidden_part(path.name, path.is_file()):
            if is_in_module:
                return HIDDEN
            if reason := self._unless_tracked(path, HIDDEN):
                return reason
        if path.is_symlink() and path.is_file() and is_hidden_target(path.resolve(), self._top):
            return HIDDEN_LINK if is_in_module else self._unless_tracked(path.resolve(), HIDDEN_LINK)
        return None

    def _unless_tracked(self, path: Path, reason: Reason) -> Reason | None:
        return {True: None, False: reason, None: GIT_FAILED}[self._tracked.has(path)]

    def _walk(self, folder: Path, prefix: str, rules: list[ignore.Rule] | None, omitted: Omitted, is_module: bool,
              is_hidden: bool = False) -> Iterator[tuple[str, Path]]:
        """Yields (name, path) for all files and empty folders below folder. Records the rest in omitted.

        rules: those of the parent folders; None: no .gitignore counts.
        is_hidden: the folder is, or one between it and the named one.
        """
        self._folders.add(folder)
        if rules is not None:
            rules = rules + ignore.read(folder)
        is_empty = True
        for path in folder.iterdir():
            name = prefix + path.name + ("/" if path.is_dir() else "")
            is_folder = name.endswith("/") and not path.is_symlink()
            if path.name in (ignore.LITTER if is_module else [".git"]) or is_folder and path.name == "__pycache__":
                continue
            if rules and ignore.is_ignored(rules, path, is_folder) and not (is_module and self._tracked.has(path)):
                code = list(_code_in(path, name)) if is_module else []
                if (name, path) not in code:
                    omitted[name] = IGNORED, path
                is_empty &= not code
                yield from code
            elif is_fleet_secret(path, is_entry=not path.is_symlink()):
                omitted[name] = SECRET, path
            elif reason := self._judge_hidden(path, is_hidden, is_module):
                if path.name not in ignore.LITTER:
                    omitted[name] = reason, path
            elif is_folder:
                is_empty = False
                yield from self._walk(path, name, rules, omitted, is_module, is_hidden or path.name.startswith("."))
            elif path.is_file():
                is_empty = False
                yield name, path
            elif os.path.lexists(path):
                omitted[name] = FOLDER_LINK if name.endswith("/") else SPECIAL, path
        if is_empty and prefix:
            yield prefix, folder


def _code_in(path: Path, name: str) -> Iterator[tuple[str, Path]]:
    if not name.endswith("/"):
        if CODE.fullmatch(path.name) and path.is_file():
            yield name, path
    elif not path.name.startswith((".", "__pycache__")) and not path.is_symlink():
        with os.scandir(path) as entries:  # there may be many uploads
            inner = [(one.name, one.is_dir()) for one in entries if one.is_dir() or CODE.fullmatch(one.name)]
        for inner_name, is_folder in inner:
            yield from _code_in(path / inner_name, name + inner_name + "/" * is_folder)


def _clash(name: str, one: Path, other: Path) -> ValueError:
    return ValueError(f"{one} and {other} would have the same name, {name}; start in a folder above both, and name "
                      "them by relative paths")


def object_clash(name: str, one: str | Path, address: str) -> ValueError:
    return ValueError(f"{one} and {address} would have the same name, {name}; leave one out, or name the prefix above "
                      "the object")
