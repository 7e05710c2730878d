# SPDX-License-Identifier: Apache-2.0
"""Reads a pyproject.toml and the header of a script (PEP 723), with their [tool.uv].

A setting that the builder cannot follow is refused: without its source, a name could mean another package.
"""

import re
from typing import Any

from .documents import check_python, list_of, load, table
from .errors import BuildError
from .requirements import FREEZE, OWN_ENVIRONMENT, Project, Request, marker_of, name_of, quote, validate
from .uv import Uv

HEADER = re.compile(r"^# /// script[ \t]*\n((?:#(?: .*)?\n)*)# ///[ \t]*$", re.MULTILINE)
LOCK_IT = "run `uv lock`, with --script for a script, and name the lock"
OPTIONS = {  # settings that are options of `uv pip install` too: the values, and their description
    "exclude-newer": (r"\d[\w:.+ -]*", "a date, such as 2025-01-31T00:00:00Z"),
    "prerelease": (r"[a-z][a-z-]*", "a word, such as allow"),
    "resolution": (r"[a-z][a-z-]*", "a word, such as lowest"),
}
FOLLOWED = {*OPTIONS, "index", "index-url", "extra-index-url", "sources", "constraint-dependencies",
            "override-dependencies", "package"}
# These do not decide which wheels the default dependencies get.
IGNORED = {"add-bounds", "build-backend", "build-constraint-dependencies", "cache-dir", "cache-keys", "check-url",
           "compile-bytecode", "conflicts", "default-groups", "dependency-groups", "dev-dependencies", "environments",
           "extra-build-dependencies", "keyring-provider", "link-mode", "managed", "native-tls", "no-build",
           "no-build-isolation", "no-build-isolation-package", "preview", "publish-url", "python-downloads",
           "python-preference", "required-environments", "required-version", "trusted-publishing", "workspace"}


def read_script(text: str, uv: Uv) -> Request:
    block = HEADER.search(text)
    if not block:
        raise BuildError("the script has no header from '# /// script' to '# ///': add one with "
                         "`uv add --script FILE PACKAGE`, or send a requirements.txt")
    header = load("\n".join(line[2:] for line in block[1].splitlines()), "the script's header")
    check_python(header.get("requires-python", ""), "the script", uv)
    return read_dependencies(header, table(header, "tool", "uv"), uv)


def read_project(text: str, uv: Uv) -> Request:
    """The project's own dependencies, without extras and dependency groups."""
    document = load(text, "pyproject.toml")
    project, settings = table(document, "project"), table(document, "tool", "uv")
    check_standard(project, table(document, "tool"))
    check_python(project.get("requires-python", ""), "pyproject.toml", uv)
    request, name = read_dependencies(project, settings, uv), name_of(str(project.get("name", "")))
    if name in map(name_of, request.requirements):  # an index may have a stranger's package of that name
        raise BuildError("the project depends on its own extras: run `uv lock`, and name uv.lock")
    if settings.get("package", "build-system" in document or "scripts" in project):
        request.projects.append(Project(name, str(project.get("version", "")), scripts=table(project, "scripts")))
    return request


def check_standard(project: dict[str, Any], tools: dict[str, Any]) -> None:
    poetry, pdm = table(tools, "poetry"), table(tools, "pdm")
    if "source" in poetry or set(table(poetry, "dependencies")) - {"python"}:
        raise BuildError("the fleet does not read dependencies and sources in [tool.poetry]: send the output of "
                         f"`poetry export` as a requirements.txt, or {FREEZE}")
    if "source" in pdm or "resolution" in pdm:
        raise BuildError("the fleet does not read sources and overrides in [tool.pdm]: send the output of `pdm export` "
                         "as a requirements.txt")
    if not project or "dependencies" in list_of(str, project, "dynamic"):
        raise BuildError("pyproject.toml has no [project], or its dependencies are dynamic: name the requirements.txt "
                         f"that has them, or {FREEZE}")


def read_dependencies(project: dict[str, Any], settings: dict[str, Any], uv: Uv) -> Request:
    """project: a [project], or a script's header. settings: its [tool.uv]."""
    for name in settings:
        if name not in FOLLOWED | IGNORED:
            raise BuildError(f"the fleet does not support {quote(name)} in [tool.uv]: remove it, or {LOCK_IT}")
    request = Request([validate(line) for line in list_of(str, project, "dependencies")],
                      [validate(line) for line in list_of(str, settings, "constraint-dependencies")],
                      [validate(line) for line in list_of(str, settings, "override-dependencies")])
    for name, (values, description) in OPTIONS.items():
        if name in settings:
            if not re.fullmatch(values, str(settings[name]), re.ASCII):
                raise BuildError(f"{name} in [tool.uv] must be {description}")
            request.options.append(f"--{name}={settings[name]}")
    indexes = [*list_of(dict, settings, "index"), *({"url": url} for url in list_of(str, settings, "extra-index-url"))]
    if "index-url" in settings:
        indexes.append({"url": settings["index-url"], "default": True})
    for index in sorted(indexes, key=lambda one: bool(one.get("default"))):
        (request.explicit if index.get("explicit") else request.indexes).append(str(index.get("url")))
    for name, sources in table(settings, "sources").items():
        if chosen := _index_name(name_of(name), sources, request, uv):
            urls = [str(one.get("url")) for one in indexes if one.get("name") == chosen]
            if not urls:
                raise BuildError(f"[tool.uv] does not define the index of {quote(name)}: add its [[tool.uv.index]]")
            request.sources[name_of(name)] = urls[0]
    return request


def _index_name(name: str, sources: object, request: Request, uv: Uv) -> str:
    """Returns the index of the source that applies here, or "". As in uv, only direct dependencies have one."""
    lines = [line for line in request.requirements if name_of(line) == name]
    if name in map(name_of, request.overrides + ([] if lines else request.constraints)):
        raise BuildError(f"{quote(name)} has both a source and an override or constraint: {LOCK_IT}")
    if not any(uv.is_true(marker_of(line)) for line in lines):
        return ""
    for source in sources if isinstance(sources, list) else [sources]:
        if not isinstance(source, dict):
            raise BuildError(f"the source of {quote(name)} in [tool.uv.sources] must be a table")
        if "extra" in source or "group" in source or not uv.is_true(str(source.get("marker", ""))):
            continue
        if "workspace" in source:
            raise BuildError(f"{quote(name)} is a member of the workspace: run `uv lock`, and name uv.lock")
        if set(source) - {"marker"} != {"index"}:
            raise BuildError(f"[tool.uv.sources] takes {quote(name)} from a URL or a path, and the fleet installs "
                             f"only from its indexes: {OWN_ENVIRONMENT}")
        return str(source["index"])
    return ""
