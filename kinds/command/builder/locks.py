# SPDX-License-Identifier: Apache-2.0
"""Reads uv's lock of a project or a script, and a pylock.toml (PEP 751).

Their URLs are never fetched. A package is installed by name, version and hashes: from its own index if the operator has
listed that, else from any listed one.
"""

import contextlib
import posixpath
import re
from pathlib import Path
from typing import Any

from . import requirements, stale
from .documents import check_platform, check_python, list_of, load, table
from .errors import BuildError
from .requirements import OWN_ENVIRONMENT, Project, Request, marker_of, name_of, quote, validate
from .uv import Uv

PROJECT_SOURCES = ({"virtual": "."}, {"editable": "."})
SCRIPTS_LINE = re.compile(r"^#project\.scripts (.*)", re.MULTILINE)  # clients append that table, which locks lack
SELECTION = re.compile(r"""["']([\w.-]*)["'] *(not +)?in +(extras|dependency_groups)\b""")  # in a marker of PEP 751
ALGORITHMS = "md5", "sha256", "sha384", "sha512"  # that uv checks

Package = dict[str, Any]


def read_lock(text: str, uv: Uv) -> Request:
    """The project's own dependencies, without extras and dependency groups."""
    packages = _load_uv_lock(text, "uv.lock", uv)
    own: Package = next((one for one in packages if one.get("source") in PROJECT_SOURCES), {})
    if not re.fullmatch(requirements.NAME, str(own.get("name", ""))):
        raise BuildError("uv.lock has no project in its own folder: send the output of "
                         "`uv export --package NAME --no-emit-workspace` as a requirements.txt")
    if changed := stale.changed_dependencies(own, text):
        raise BuildError(f"uv.lock is stale: it and pyproject.toml differ in {quote(changed[0])}; run `uv lock`")
    Path("uv.lock").write_text(text, encoding="utf-8")
    Path("pyproject.toml").write_text(f'[project]\nname = "{own["name"]}"\nversion = "0"\n', encoding="utf-8")
    request = _read_export(uv.export_lock("--no-default-groups", "--no-emit-project"), packages, uv)
    if "editable" in own["source"]:
        request.projects.insert(0, _project(own, ".", text))
    return request


def read_script_lock(text: str, uv: Uv) -> Request:
    packages = _load_uv_lock(text, "the script's lock", uv)
    Path("script.py.lock").write_text(text, encoding="utf-8")
    Path("script.py").write_text("# /// script\n# dependencies = []\n# ///\n", encoding="utf-8")
    return _read_export(uv.export_lock("--script=script.py"), packages, uv)


def read_pylock(text: str, uv: Uv) -> Request:
    """The packages of the default groups, without extras."""
    lock = load(text, "pylock.toml")
    if str(lock.get("lock-version")).partition(".")[0] != "1":
        raise BuildError("the fleet reads a pylock.toml only with lock-version 1: export a requirements.txt instead")
    check_python(lock.get("requires-python", ""), "pylock.toml", uv)
    check_platform(list_of(str, lock, "environments"), "pylock.toml", uv)
    locked, projects = [], []
    for package in list_of(dict, lock, "packages"):
        marker = _select(str(package.get("marker", "")), list_of(str, lock, "default-groups"))
        if {"directory", "vcs", "archive"}.isdisjoint(package):
            locked.append(_read_package(package, marker, uv))
        elif uv.is_true(marker):
            if "directory" not in package:
                raise BuildError(f"pylock.toml takes {quote(str(package.get('name')))} from a URL or a path, and the "
                                 f"fleet installs only from its indexes: {OWN_ENVIRONMENT}")
            projects.append(_project(package, str(table(package, "directory").get("path")), text))
    return _request(locked, projects, uv)


def _request(locked: list[tuple[str, str]], projects: list[Project], uv: Uv) -> Request:
    """locked: validated requirements, each with the URL of its index or ""."""
    request = Request([line for line, _ in locked], options=["--no-deps"], projects=projects)
    if all(" --hash=" in line for line in request.requirements):  # then it does not matter which index has a file
        request.options.append("--index-strategy=unsafe-first-match")
    urls: dict[str, set[str]] = {}
    for line, url in locked:
        urls.setdefault(name_of(line), set()).add(url)
    for line, url in locked:
        if url and (len(urls[name_of(line)]) == 1 or uv.is_true(marker_of(line))):
            (request.sources if url in uv.indexes else request.unlisted)[name_of(line)] = url
    return request


def _project(package: Package, path: str, lock_text: str = "") -> Project:
    folder = posixpath.normpath(path)
    if not package or re.match(r"\.\.(/|$)|/|\w+:", folder):
        raise BuildError(f"the lock needs the local package {quote(path)}, and the fleet installs only from its "
                         f"indexes: {OWN_ENVIRONMENT}")
    project = Project(name_of(str(package.get("name"))), str(package.get("version", "")), folder)
    if folder == ".":
        with contextlib.suppress(BuildError):  # the lock itself is valid
            project.scripts = load("\n".join(SCRIPTS_LINE.findall(lock_text)), "[project.scripts]")
    return project


# ---- uv's locks ----

def _load_uv_lock(text: str, title: str, uv: Uv) -> list[Package]:
    lock = load(text, title)
    check_python(lock.get("requires-python", ""), title, uv)
    check_platform(list_of(str, lock, "supported-markers"), title, uv)
    return list_of(dict, lock, "package")


def _read_export(text: str, packages: list[Package], uv: Uv) -> Request:
    editable = {table(one, "source").get("editable"): one for one in packages}
    lines, projects = [], []
    for line in text.splitlines():
        if not line.startswith("-e "):
            lines.append(line)
        elif uv.is_true(marker_of(line)):
            path = line[3:].partition(";")[0].strip()
            projects.append(_project(editable.get(posixpath.normpath(path), {}), path))
    exported = requirements.parse("\n".join(lines)).requirements
    return _request([(line, _registry_of(line, packages, uv)) for line in exported], projects, uv)


def _registry_of(line: str, packages: list[Package], uv: Uv) -> str:
    """One version may be locked from several indexes, each for some platforms."""
    pin = line.partition(" ")[0]
    found = [one for one in packages if f"{one.get('name')}=={one.get('version')}" == pin]
    if len(found) > 1:
        found = [one for one in found if uv.is_true(" or ".join(list_of(str, one, "resolution-markers")))]
    if len(found) > 1:  # or each for some extras
        found = [one for one in found if any(str(wheel.get("hash")) in line for wheel in list_of(dict, one, "wheels"))]
    return str(table(found[0], "source").get("registry", "")) if len(found) == 1 else ""


# ---- pylock.toml ----

def _select(marker: str, groups: list[str]) -> str:
    """Replaces the tests for extras and groups, which a requirement cannot have, by tests with the same outcome."""
    def outcome(test: "re.Match[str]") -> str:
        is_in = test[3] == "dependency_groups" and name_of(test[1]) in map(name_of, groups)
        return "os_name == 'posix'" if is_in != bool(test[2]) else "os_name != 'posix'"

    return SELECTION.sub(outcome, marker)


def _read_package(package: Package, marker: str, uv: Uv) -> tuple[str, str]:
    """Returns its requirement and its index. pip records only the URL of a file."""
    name, files = str(package.get("name")), [*list_of(dict, package, "wheels"), table(package, "sdist")]
    hashes = [pair for file in files for pair in table(file, "hashes").items()]
    known = "".join(f" --hash={algorithm}:{digest}" for algorithm, digest in hashes if algorithm in ALGORITHMS)
    index = str(package.get("index") or uv.indexes.nearest(str(files[0].get("url"))))
    if "version" not in package or not known and (hashes or index not in uv.indexes):
        raise BuildError(f"pylock.toml has no version or no SHA-256 for {quote(name)}: lock again, or export a "
                         "requirements.txt")
    return validate(f"{name}=={package['version']}{marker and ' ; '}{marker}{known}"), index
