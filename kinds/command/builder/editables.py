# SPDX-License-Identifier: Apache-2.0
"""Reads a requirements.txt in which `-e .` or `-e ./FOLDER` stands for the pyproject.toml of that folder.

Clients send each line of that file as the comment `#pyproject FOLDER LINE`. Without them the line is refused.
"""

import posixpath
import re
from typing import Any

from . import projects, requirements
from .documents import check_python, list_of, load, table
from .errors import BuildError
from .requirements import Project, Request, name_of, quote
from .uv import Uv

EDITABLE = re.compile(r"(?:-e|--editable)[ =]*(?P<folder>\.(?:/[^ ;\[]*)?)"
                      r"(?:\[(?P<extras>.*)\])? ?(?:;(?P<marker>.*))?")
PINNED = re.compile(r"[^;]*==[^;*]*(;.*)?")

Table = dict[str, Any]


def read_requirements(text: str, uv: Uv) -> Request:
    others, needed, documents = [], [], {}
    for line in text.split("\n"):
        found = EDITABLE.fullmatch(line)
        if not found or not (document := _document_of(found["folder"], text)):
            others.append(line)
        elif uv.is_true((found["marker"] or "").strip()):
            projects.check_standard(table(document, "project"), table(document, "tool"))
            check_python(document["project"].get("requires-python", ""), "pyproject.toml", uv)
            documents[posixpath.normpath(found["folder"])] = document
            needed += _dependencies(document["project"], found["extras"] or "")
    request = requirements.parse("\n".join(others))
    for folder, document in documents.items():
        project = document["project"]
        request.projects.append(Project(name_of(str(project.get("name", ""))), str(project.get("version", "")), folder,
                                        table(project, "scripts")))
    own = {project.name for project in request.projects}  # an index may have a stranger's package of such a name
    needed = [line for line in needed if name_of(line) not in own]
    _merge(request, projects.read_dependencies({"dependencies": needed}, _settings(documents), uv))
    return request


def _document_of(folder: str, text: str) -> Table:
    """Empty if the client sent none, or if only a build would tell the dependencies."""
    lines = re.findall(rf"^#pyproject {re.escape(folder)} (.*)", text, re.MULTILINE)
    document = load("\n".join(lines), "pyproject.toml") if lines and ".." not in folder else {}
    project = table(document, "project")
    return document if project and "dependencies" not in list_of(str, project, "dynamic") else {}


def _dependencies(project: Table, extras: str) -> list[str]:
    """An extra may name other extras of its project."""
    optional = {name_of(name): lines for name, lines in table(project, "optional-dependencies").items()}
    lines, wanted, seen = list(list_of(str, project, "dependencies")), re.findall(requirements.NAME, extras), set()
    while wanted:
        if (extra := name_of(wanted.pop())) not in optional:
            raise BuildError(f"pyproject.toml has no extra {quote(extra)}: remove it from the line with -e")
        for line in [] if extra in seen else list_of(str, optional, extra):
            lines.append(line)
            if name_of(line) == name_of(str(project.get("name", ""))):
                wanted += re.findall(requirements.NAME, line.partition("[")[2].partition("]")[0])
        seen.add(extra)
    return lines


def _settings(documents: dict[str, Table]) -> Table:
    """As in a workspace: the [tool.uv] of the root, with the sources and indexes of all members."""
    each = [table(document, "tool", "uv") for document in documents.values()]
    return {**table(documents.get(".", {}), "tool", "uv"),
            "index": [index for one in each for index in list_of(dict, one, "index")],
            "sources": {name: source for one in each for name, source in table(one, "sources").items()}}


def _merge(request: Request, more: Request) -> None:
    """A version that the list pins wins over the project's ranges and overrides."""
    pins = list(filter(PINNED.fullmatch, request.requirements))
    pinned, overridden = set(map(name_of, pins)), set(map(name_of, more.overrides))
    request.requirements += [line for line in more.requirements if name_of(line) not in pinned or "[" in line]
    request.overrides = ([line for line in more.overrides if name_of(line) not in pinned]
                         + [line for line in pins if name_of(line) in overridden])
    request.constraints += more.constraints
    request.options += more.options
    request.indexes += more.indexes
    request.explicit, request.sources = more.explicit, more.sources
