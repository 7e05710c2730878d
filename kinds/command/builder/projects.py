# SPDX-License-Identifier: Apache-2.0
"""Reads the two formats that are TOML: a uv.lock, and the header of a script (PEP 723)."""

import platform
import re
import sys
from pathlib import Path
from typing import Any

from . import requirements
from .errors import BuildError
from .requirements import OWN_ENVIRONMENT, Request, quote
from .uv import Uv

HEADER = re.compile(r"^# /// script[ \t]*\n((?:#(?: .*)?\n)*)# ///[ \t]*$", re.MULTILINE)
PROJECT_SOURCES = ({"virtual": "."}, {"editable": "."})


def read_lock(text: str, uv: Uv) -> Request:
    """The project's own dependencies, without extras and dependency groups."""
    lock = _load(text, "uv.lock")
    _check_python(lock.get("requires-python", ""), "uv.lock", uv)
    _check_platform(_list_of(str, lock, "supported-markers"), uv)
    Path("uv.lock").write_text(text, encoding="utf-8")
    Path("pyproject.toml").write_text(f'[project]\nname = "{_project_name(lock)}"\nversion = "0"\n', encoding="utf-8")
    lines = uv.export_lock().splitlines()
    for line in lines:
        if line.startswith("-e "):
            raise BuildError(f"uv.lock needs the local package {quote(line[3:])}, and the fleet installs only from "
                             f"its indexes: {OWN_ENVIRONMENT}")
    request = requirements.parse("\n".join(lines))
    request = Request(request.requirements, options=["--no-deps"])
    if all(" --hash=" in line for line in request.requirements):  # then it does not matter which index has a file
        request.options.append("--index-strategy=unsafe-first-match")
    return request


def read_script(text: str, uv: Uv) -> Request:
    block = HEADER.search(text)
    if not block:
        raise BuildError("the script has no header from '# /// script' to '# ///': add one with "
                         "`uv add --script FILE PACKAGE`, or send a requirements.txt")
    header = _load("\n".join(line[2:] for line in block[1].splitlines()), "the script's header")
    _check_python(header.get("requires-python", ""), "the script", uv)
    request = Request([requirements.validate(line) for line in _list_of(str, header, "dependencies")])
    _add_uv_settings(request, _table(_table(header, "tool"), "uv"))
    return request


def _add_uv_settings(request: Request, settings: dict[str, Any]) -> None:
    """Refuses what it cannot follow: without its source, a name could mean another package."""
    indexes = _list_of(dict, settings, "index")
    if any(index.get("explicit") for index in indexes):
        raise BuildError("the fleet searches a script's index first for all packages: remove `explicit` if that is "
                         f"acceptable, or {OWN_ENVIRONMENT}")
    request.indexes = [str(index.get("url")) for index in indexes]
    for name, source in _table(settings, "sources").items():
        if not isinstance(source, dict) or set(source) != {"index"}:
            raise BuildError(f"[tool.uv.sources] takes {quote(name)} from a URL or a path, and the fleet installs "
                             f"only from its indexes: {OWN_ENVIRONMENT}")
    if "exclude-newer" in settings:
        if not re.fullmatch(r"\d[\w:.+ -]*", str(settings["exclude-newer"]), re.ASCII):
            raise BuildError("exclude-newer in [tool.uv] must be a date, such as 2025-01-31T00:00:00Z")
        request.options.append(f"--exclude-newer={settings['exclude-newer']}")
    for name in settings:
        if name not in ("index", "sources", "exclude-newer"):
            raise BuildError(f"the fleet does not support {quote(name)} in [tool.uv]: remove it, or send the output "
                             "of `uv export --script FILE` as a requirements.txt")


def _load(text: str, title: str) -> dict[str, Any]:
    if sys.version_info < (3, 11):
        raise BuildError(f"reading {title} needs Python 3.11, and this environment has {platform.python_version()}: "
                         "send the output of `uv export` as a requirements.txt")
    import tomllib

    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        raise BuildError(f"{title} is not valid TOML: {error}") from None


def _table(parent: dict[str, Any], name: str) -> dict[str, Any]:
    value = parent.get(name, {})
    if not isinstance(value, dict):
        raise BuildError(f"{name} must be a table")
    return value


def _list_of(item_type: type, parent: dict[str, Any], name: str) -> list[Any]:
    value = parent.get(name, [])
    if not isinstance(value, list) or not all(isinstance(item, item_type) for item in value):
        raise BuildError(f"{name} must be a list of {'strings' if item_type is str else 'tables'}")
    return value


def _project_name(lock: dict[str, Any]) -> str:
    for package in _list_of(dict, lock, "package"):
        if package.get("source") in PROJECT_SOURCES and re.fullmatch(requirements.NAME, str(package.get("name"))):
            return str(package["name"])
    raise BuildError("uv.lock has no project in its own folder: send the output of "
                     "`uv export --package NAME --no-emit-workspace` as a requirements.txt")


def _check_python(specifiers: object, title: str, uv: Uv) -> None:
    text = " ".join(str(specifiers).split())
    if not text:
        return
    if not re.fullmatch(requirements.SPECIFIERS, text):
        raise BuildError(f"requires-python of {title} is {quote(text)}: write a version specifier, such as >=3.11")
    if not uv.is_true(" and ".join(f"python_full_version {operator} '{version}'"
                                   for operator, version in re.findall(requirements.SPECIFIER, text))):
        raise BuildError(f"{title} requires Python {text}, and this environment has {platform.python_version()}: "
                         "change requires-python, or choose another environment (--env)")


def _check_platform(markers: list[str], uv: Uv) -> None:
    """A lock for other platforms would otherwise install nothing, without an error."""
    either = " or ".join(f"({marker})" for marker in markers)
    if markers and not (re.fullmatch(requirements.MARKER, either, re.ASCII) and uv.is_true(either)):
        raise BuildError(f"uv.lock is only for {quote(either)}: add Linux on {platform.machine()} to `environments` "
                         "in [tool.uv], and run `uv lock`")
