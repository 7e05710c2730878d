# SPDX-License-Identifier: Apache-2.0
"""Compares the dependencies that a uv.lock was made for with those of pyproject.toml, which clients append to it.

uv rewrites markers and unusual versions, so only names, extras and plain version numbers are compared.
"""

import re
from typing import Any

from .documents import list_of, load, table
from .errors import BuildError
from .requirements import name_of

DEPENDENCIES_LINE = re.compile(r"^#project (.*)", re.MULTILINE)
REQUIREMENT = re.compile(r"([\w.-]*)(?:\[(.*?)\])?([^;]*)")
PLAIN_SPECIFIER = re.compile(r"([<>=!~]=?)(\d+(?:\.\d+)*?)(?:\.0+)*(\.\*)?")
WITHOUT_SPECIFIER = {"editable", "virtual", "directory", "path", "url", "git"}  # sources


def changed_dependencies(own: dict[str, Any], lock_text: str) -> list[str]:
    """own: the project's package in the lock. Returns no names if it cannot tell."""
    try:
        project = load("\n".join(DEPENDENCIES_LINE.findall(lock_text)), "pyproject.toml")
        lines, locked = list_of(str, project, "dependencies"), list_of(dict, table(own, "metadata"), "requires-dist")
        if "dependencies" not in project or "dependencies" in own and not locked:  # early locks have no metadata
            return []
        required = {str(one.get("name")) for one in locked if "extra" not in str(one.get("marker"))}
        removed = required - {_split(one)[0] for one in lines}
        return [_split(line)[0] for line in lines if not _is_locked(line, locked)] + sorted(removed)
    except BuildError:
        return []


def _is_locked(line: str, locked: list[dict[str, Any]]) -> bool:
    name, extras, specifiers = _split(line)
    found = [one for one in locked if one.get("name") == name]
    if not found:
        return ";" in line  # uv may drop a line whose marker is never true
    wanted = _plain(specifiers)
    return any(extras == set(list_of(str, one, "extras")) and
               (wanted is None or not WITHOUT_SPECIFIER.isdisjoint(one) or
                wanted == _plain(str(one.get("specifier", "")))) for one in found)


def _split(line: str) -> tuple[str, set[str], str]:
    name, extras, specifiers = REQUIREMENT.findall(re.sub(r"[\s()]", "", line))[0]
    return name_of(name), {name_of(extra) for extra in extras.split(",") if extra}, specifiers


def _plain(specifiers: str) -> "set[object] | None":
    """Returns a form without order and needless zeros, or None if a version is not only numbers."""
    found = [PLAIN_SPECIFIER.fullmatch(one.strip()) for one in specifiers.split(",") if one]
    return {(one[1], *map(int, one[2].split(".")), one[3]) for one in found if one} if all(found) else None
