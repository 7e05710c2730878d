# SPDX-License-Identifier: Apache-2.0
"""Reads the argument packages= of an Executor: a virtual environment, or a text from which the fleet builds one.

cli/program/package_list.c gives the same text for the same file, so that both clients share a build.
"""
from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple, Union

from ..packer.encoding import as_utf8

Wanted = Union[str, "os.PathLike[str]", Iterable[str]]

INCLUDE = re.compile(r"(?:-([rc])|--(requirement|constraint)(?![^\s=]))[\s=]*(.*)")
EDITABLE = re.compile(r"(?:-e|--editable(?=[ =]))[ =]*([^ ;\[]*)")
SCRIPT_HEADER = re.compile(r"^# /// script\n(?:#(?: .*)?\n)*# ///$", re.MULTILINE)  # PEP 723
CREDENTIALS = re.compile(r'(?<!ssh)://[^/"\s]*@|://[^/"\s]*:[^/"\s]*@')  # ssh://git@host has none
PIN = re.compile(r"^[ \t]*(?:[a-z]*[-@]?|==)(3\.[0-9]+)", re.MULTILINE)  # in .python-version
LIST = "the list in packages="
NAME_IT, EXPORT_IT = "name it in packages= instead", "export it as a requirements.txt"
DOCUMENTS = {  # the formats of the files that are sent whole
    "uv.lock": "lock", "*.py.lock": "script-lock", "pyproject.toml": "project", "pylock.toml": "pylock",
    "pylock.*.toml": "pylock"}
UNREAD = {  # by format: the files beside a list that decide the versions on this machine, and the remedy
    "script": {"{}.lock": NAME_IT, "uv.toml": "run `uv lock --script` and name the lock"},
    "project": {"uv.lock": NAME_IT, "pylock.toml": NAME_IT, "poetry.lock": EXPORT_IT, "pdm.lock": EXPORT_IT,
                "uv.toml": "run `uv lock` and name uv.lock"}}
OTHER_FORMATS = {  # what to do instead, by the file's name or suffix
    **dict.fromkeys([".yml", ".yaml"], "it installs no conda packages. List their names on PyPI instead, as "
                                       "`pip list --format=freeze` prints them"),
    **dict.fromkeys([".toml", ".lock", "Pipfile"], EXPORT_IT)}


class Requirements(NamedTuple):
    origin: str  # for messages
    form: str  # the job's parameter `build`
    text: str


def read(wanted: Wanted) -> Path | Requirements:
    """Returns the absolute path of a virtual environment, or what to build. Raises OSError, TypeError or ValueError."""
    if isinstance(wanted, str) and wanted == "local":
        return Path(sys.prefix)
    if isinstance(wanted, (str, os.PathLike)) and os.path.isdir(wanted):
        return Path(wanted).absolute()
    found = _read_file(Path(wanted)) if isinstance(wanted, (str, os.PathLike)) else _read_list(wanted)
    if not found.text:
        raise ValueError(f"{found.origin} lists no packages: add some, or leave the argument out")
    if CREDENTIALS.search(found.text):
        raise ValueError(f"{found.origin} has a URL with a password or token, so it was not sent. Remove the URL and "
                         "ask the operator to list that index, or send a virtual environment")
    for name, remedy in UNREAD.get(found.form, {}).items():
        if os.path.exists(other := Path(found.origin).with_name(name.format(Path(found.origin).name))):
            raise ValueError(f"{other} would not be read, so the calls could get other versions than you have here: "
                             f"{remedy}")
    return found


def check_pin(requirements: Requirements) -> None:
    """Raises ValueError if the .python-version of the list's project names another minor version than the calls get."""
    here = "{}.{}".format(*sys.version_info)
    for folder in Path(requirements.origin).resolve().parents if requirements.origin != LIST else ():
        file = folder / ".python-version"
        if (pin := PIN.search(_text_if_readable(file))) and pin[1] != here:
            raise ValueError(f"{file} asks for Python {pin[1]}, but the calls would get this program's, {here}. Start "
                             "it with that Python, or name the environment with env=")
        if any(map(os.path.exists, (file, folder / "pyproject.toml", folder / ".git"))):
            break


def _read_list(wanted: object) -> Requirements:
    lines = list(wanted) if isinstance(wanted, Iterable) and not isinstance(wanted, dict) else None
    if lines is None or not all(isinstance(line, str) for line in lines):
        raise TypeError('packages must be "local", a path, or a list of requirements such as ["pandas==2.2.3"]')
    if file := next(filter(_is_no_requirement, lines), None):
        several = f", or list it as {'-r ' + file!r}" if file.endswith((".txt", ".in")) else ""
        raise ValueError(f"a list in packages= names packages, and {file!r} is not one: drop the brackets, as in "
                         f"packages={file!r}{several}")
    return Requirements(LIST, "requirements", "".join(_expand("\n".join(lines), Path(), ())))


def _is_no_requirement(item: str) -> bool:
    """Whether it is a value for packages= itself. A package's name may look like a file's: discord.py, ruamel.yaml."""
    if item == "local" or re.fullmatch(r"[^-#@\s][^#@\s]*\.txt", item):
        return True
    return item.endswith((".txt", ".in", ".lock", ".py", ".toml")) and os.path.isfile(item)


def _read_file(path: Path) -> Requirements:
    if not path.exists():
        raise FileNotFoundError(f"packages={str(path)!r}: no such file or folder. Name a virtual environment, a "
                                "requirements.txt, a pyproject.toml, a uv.lock or a script, or list requirements: "
                                '["pandas==2.2.3"]')
    if form := _document_form(path):
        scripts = _script_lines(path) if form in ("lock", "pylock") else ()
        dependencies = _dependency_lines(path) if form == "lock" else ""
        return Requirements(str(path), form, _text_of(path) + "".join(scripts) + dependencies)
    suffix = path.suffix.lower()
    if remedy := OTHER_FORMATS.get(path.name) or OTHER_FORMATS.get(suffix):
        raise ValueError(f"the fleet cannot build from {path}: {remedy}")
    if header := SCRIPT_HEADER.search(text := _text_of(path)):
        if suffix == ".txt":
            raise ValueError(f"{path} has a `# /// script` block, while pip and --packages read only its other lines. "
                             "Remove the block, or give the file another suffix than .txt")
        return Requirements(str(path), "script", header[0] + "\n")
    if suffix == ".py":
        raise ValueError(f"{path} lists no packages: it has no comment from `# /// script` to `# ///`. Add one with "
                         f"`uv add --script {path} NAME`, or name a requirements.txt")
    return Requirements(str(path), "requirements", "".join(_expand(text, path.parent, (path.resolve(),))))


def _document_form(path: Path) -> str | None:
    """A script need not end in .py."""
    is_of_script = path.suffix.lower() == ".lock" and "# /// script" in _text_if_readable(path.with_suffix(""))
    return next((form for pattern, form in DOCUMENTS.items() if fnmatchcase(path.name, pattern)),
                "script-lock" if is_of_script else None)


def _script_lines(lock: Path) -> Iterator[str]:
    """A lock lacks the project's scripts, so they follow it as comments."""
    is_inside = False
    for line in map(str.strip, _text_if_readable(lock.with_name("pyproject.toml")).split("\n")):
        if line.startswith("["):
            is_inside = line.startswith("[project.scripts]")
        elif is_inside and (entry := line.partition("#")[0]):
            yield f"\n#project.scripts {entry}"


def _dependency_lines(lock: Path) -> str:
    """With these comments the builder can tell a stale lock. None are sent with a URL, which may have a password."""
    found, is_inside = "", False
    for raw in _text_if_readable(lock.with_name("pyproject.toml")).split("\n"):
        line = raw.partition("#")[0].strip()
        if line.startswith("["):
            is_inside = line == "[project]"
        elif is_inside and line and (found or line.startswith("dependencies")):
            found += f"\n#project {line}"
            if line.endswith("]"):
                break
    return "" if "://" in found else found


def _expand(text: str, folder: Path, including: tuple[Path, ...], is_constraint: bool = False) -> Iterator[str]:
    """Yields the lines without comments, and in place of -r FILE and -c FILE those of that file.

    including: the files that are being read.
    """
    for raw in re.sub(r"(?<![^ \t\n])#.*|\\(\n|\Z)", "", text).split("\n"):
        if found := INCLUDE.fullmatch(raw.strip()):
            if not found[3]:
                raise ValueError("-r and -c need the name of a local file in the same line or item")
            if "://" in found[3]:
                raise ValueError("-r and -c cannot name a URL in packages=: download the file, and name its path")
            path = folder / found[3].strip("\"'")
            if path.resolve() in including:
                raise ValueError(f"{path} includes itself: remove that -r or -c line")
            yield from _expand(_text_of(path), path.parent, (*including, path.resolve()),
                               is_constraint or (found[1] or found[2]).startswith("c"))
        elif line := " ".join(raw.split()):
            yield f"--constraint {line}\n" if is_constraint else f"{line}\n"
            if not is_constraint and (found := EDITABLE.match(line)):
                yield from _project_lines(found[1], folder)


def _project_lines(project: str, folder: Path) -> Iterator[str]:
    """The pyproject.toml of `-e .` or `-e ./FOLDER`, as comments. uv writes the path from the list's folder, and pip
    reads it from the working directory."""
    if project.partition("/")[0] == "." and ".." not in project:
        file = Path(project, "pyproject.toml")
        for raw in _text_if_readable(folder / file if os.path.exists(folder / file) else file).split("\n"):
            if line := raw.strip(" \t"):
                yield f"#pyproject {project} {line}\n"


def _text_if_readable(path: Path) -> str:
    with suppress(OSError, ValueError):
        return _text_of(path)
    return ""


def _text_of(path: Path) -> str:
    text = as_utf8(path.read_bytes()).decode(errors="replace")
    if "\0" in text:
        raise ValueError(f"{path} has a NUL byte; save the file as UTF-8 text")
    return re.sub(r"\r\n?", "\n", text)
