# SPDX-License-Identifier: Apache-2.0
"""Finds the modules that a virtual environment imports from outside itself, through editable installs (PEP 660).

They change often, so they are sent with the program. The hooks that make them importable name paths of this machine,
and stay out of the archive. These hooks are understood:

    a folder in a .pth file     setuptools, hatchling, flit, poetry, pdm, maturin, uv; `setup.py develop`; by hand
    a finder with a MAPPING     setuptools, for a project without a src folder
    a finder with map_module    the package `editables`, for hatchling's and pdm's exact mode
"""
from __future__ import annotations

import os
import re

from . import BUILD_INSTEAD, Refusal
from .distribution import Distribution, read_text
from .layers import prefix_of

MODULE = re.compile(r"([^\W\d]\w*)(\.py|(\.[\w-]+)?\.so)")
PROJECT_FILES = {"pyproject.toml", "setup.py", "setup.cfg"}
# What a project's top folder has besides its modules.
NOT_INSTALLED = {"benchmarks", "build", "conftest", "doc", "docs", "examples", "noxfile", "setup", "test", "tests"}
BESIDE_MODULES = re.compile(r"\..*|.*\.(pyi|pyc|md|rst)|py\.typed")  # such files are no sign of data
NAMESPACE_FILES_MAX, NAMESPACE_BYTES_MAX = 2000, 8 << 20


class Editables:
    """Collects what the .pth files of one virtual environment add to it."""

    def __init__(self, distributions: list[Distribution]) -> None:
        self._modules: list[tuple[str, str]] = []  # dotted names and paths; a namespace package may have several
        self.hooks: set[str] = set()  # paths of finder modules
        self.folders: set[str] = set()  # that the .pth files name
        self.doubtful: list[str] = []  # folders that are not sent, although they have modules
        self._owners = {path: one for one in distributions if one.is_editable for path in one.paths}

    def filter_pth(self, path: str) -> str:
        """Returns the lines of a .pth file that work on a worker, and collects the modules of the others."""
        site, owner = os.path.dirname(path), self._owners.get(path)
        kept = []
        for line in map(str.rstrip, read_text(path).removeprefix("\ufeff").split("\n")):
            if line.startswith(("import ", "import\t")):
                if found := re.search(r"""addsitedir\(r?["'](/[^"']*)""", line):
                    raise _foreign_site(path, found[1])
                if not (owner and self._add_hook(path, line, owner)):
                    kept.append(line)
            elif line and not line.startswith("#"):
                folder = os.path.realpath(os.path.join(site, line))
                if any(is_inside(folder, f"{prefix_of(site)}/{top}") for top in ("lib", "lib64", "share")):
                    kept.append(os.path.relpath(folder, site))
                elif os.path.basename(folder) in ("site-packages", "dist-packages"):
                    raise _foreign_site(path, folder)
                else:
                    self._add_folder(folder, owner, prefix_of(site))
        return "".join(f"{line}\n" for line in kept)

    def _add_hook(self, path: str, line: str, owner: Distribution) -> bool:
        """Returns whether a line of code in a .pth file belongs to the editable install, rather than to the project."""
        finder = os.path.join(os.path.dirname(path), re.split(r"[\s;,]+", line)[1] + ".py")
        if finder not in self._owners:
            return path.endswith("-nspkg.pth")
        mapping = _mapping(read_text(finder))
        if mapping is None:
            raise Refusal(f"{owner.name_and_version()[0]} is an editable install that works only on this machine "
                          f"({os.path.basename(finder)}): install it without --editable")
        self.hooks.add(finder)
        for name, place in mapping.items():
            if found := _module_at(place):
                self._modules.append((name, found))
        return True

    def _add_folder(self, folder: str, owner: Distribution | None, prefix: str) -> None:
        """owner: the editable install whose .pth file names the folder."""
        if os.path.isfile(folder):
            raise Refusal(f"a .pth file of {prefix} names the file {folder}, which cannot be sent: install that "
                          "package with pip")
        self.folders.add(folder)
        files = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
        declared = set(owner.read("top_level.txt").split()) if owner else set()
        words = owner.name_and_version()[0].split("-") if owner else []
        own_names = {"_".join(words), *words[:1]}
        is_project = not PROJECT_FILES.isdisjoint(files)
        for file in files:
            path = os.path.join(folder, file)
            name = _module_name(path)
            if not name or is_inside(prefix, path):
                continue
            if declared:
                is_wanted = name in declared
            elif name.lower() in own_names or owner and not is_project:
                is_wanted = True
            else:
                is_regular = any(map(os.path.isfile, (path, f"{path}/__init__.py")))
                is_wanted = name not in NOT_INSTALLED and (is_regular or not owner and self._is_namespace(path))
            if is_wanted:
                self._modules.append((name, path))

    def _is_namespace(self, top: str) -> bool:
        """A folder without __init__.py may be a namespace package, or data that nobody has chosen to send. It is sent
        if it is small, and has only code outside its regular packages."""
        has_module = has_data = False
        count = size = 0
        packages = set()
        for folder, inner, files in os.walk(top):
            inner[:] = sorted(name for name in inner if name != "__pycache__" and not name.startswith("."))
            if "__init__.py" in files or os.path.dirname(folder) in packages:
                packages.add(folder)
            others = [file for file in files if not MODULE.fullmatch(file)]
            has_module |= len(others) < len(files)
            has_data |= folder not in packages and not all(map(BESIDE_MODULES.fullmatch, others))
            has_data |= any(os.path.islink(f"{folder}/{name}") for name in inner)
            count += len(files) + 1
            if not has_data:
                size += sum(map(os.path.getsize, filter(os.path.isfile, (f"{folder}/{file}" for file in files))))
            if count > NAMESPACE_FILES_MAX or size > NAMESPACE_BYTES_MAX:
                has_data = True
                break
        if has_module and has_data:
            self.doubtful.append(top)
        return has_module and not has_data

    def split(self) -> tuple[list[str], dict[str, str]]:
        """Returns the top-level modules and packages to send with the program, and the others by their paths below
        site-packages. A program has each under its own file name, so it cannot hold one that a finder renames."""
        sent: dict[str, None] = {}
        renamed = {}
        for name, path in self._modules:
            suffix = "" if os.path.isdir(path) else "." + os.path.basename(path).partition(".")[2]
            relative = name.replace(".", "/") + suffix
            if path.endswith(f"/{relative}"):
                sent[path.removesuffix(relative) + relative.partition("/")[0]] = None
            else:
                renamed[relative] = path
        return list(sent), renamed


def is_inside(path: str, folder: str) -> bool:
    return f"{path}/".startswith(folder.rstrip("/") + "/")


def _mapping(finder: str) -> dict[str, str] | None:
    """Returns the paths of the modules that a finder's source names, or None if it has no known form."""
    import ast  # slow to import, and most virtual environments have no finder

    try:
        if found := re.search(r"^MAPPING\b[^=\n]*= *(\{.*\})$", finder, re.MULTILINE):
            return dict(ast.literal_eval(found[1]))
        return dict(map(ast.literal_eval, re.findall(r"^F\.map_module(\(.*\))$", finder, re.MULTILINE))) or None
    except (SyntaxError, ValueError, TypeError):
        return None


def _module_at(place: str) -> str | None:
    """A finder names a package's folder or __init__.py, or a module with or without its suffix."""
    place = place.removesuffix("/__init__.py")
    if os.path.exists(place):
        return place
    folder, name = os.path.split(place)
    paths = [os.path.join(folder, file) for file in sorted(os.listdir(folder))] if os.path.isdir(folder) else []
    return next((path for path in paths if _module_name(path) == name), None)


def _module_name(path: str) -> str | None:
    """Returns the name that imports this file or folder, if there is one."""
    file = os.path.basename(path)
    if os.path.isdir(path):
        is_package = file.isidentifier() and file != "__pycache__" and not os.path.exists(f"{path}/pyvenv.cfg")
        return file if is_package else None
    found = MODULE.fullmatch(file)
    return found[1] if found and os.path.isfile(path) else None


def _foreign_site(pth: str, folder: str) -> Refusal:
    return Refusal(f"{pth} adds the packages of {folder}, which cannot be sent: install them in the virtual "
                   f"environment itself, or {BUILD_INSTEAD}")
