# SPDX-License-Identifier: Apache-2.0
"""Packs what a worker needs to call this program's functions: call.py, cloudpickle and the program's own modules.

Functions of the main file are pickled with each call. Own modules are sent as files, so that a worker imports them as
this process did. Installed packages are not part of it: the fleet's environment or packages.py provides them.
"""
from __future__ import annotations

import functools
import importlib.machinery
import importlib.util
import io
import marshal
import os
import posixpath
import re
import site
import stat
import sys
import sysconfig
import tarfile
import types
import warnings
from collections.abc import Iterable
from pathlib import Path

from .files import Selection

PACKAGE = Path(__file__).parents[1]  # it counts as an own module if it is on PYTHONPATH
RUNNER = "millrace_call.py"
# Every job would have to copy these files. `import millrace` needs the three exceptions.
CLIENT_ONLY = re.compile(r"millrace/(README\.md|packer/(?!(__init__|encoding|ignore)\.py))")
# Later marshal versions depend on reference counts, so the same source could give different bytes in another process.
# Python 3.14 needs them anyway, for its new constants.
MARSHAL_VERSION = 2 if sys.version_info < (3, 14) else marshal.version
# Files of build tools that compare timestamps. The C client has the same list.
BUILD_FILES = {"Makefile", "makefile", "GNUmakefile", "build.ninja", "Snakefile"}
YEAR_2000 = 946684800


def check(paths: Iterable[Path]) -> None:
    """Raises ImportError or FileNotFoundError if archive() would miss a file."""
    for path in [_package("cloudpickle"), *paths]:
        path.stat()


def archive(paths: Iterable[Path], modules: Iterable[Path] = ()) -> bytes:
    """Returns a tar with the paths that the user named, the imported modules, and the runtime for calls.

    The same files give the same tar. Warns about omitted files. ValueError: two files would have the same name.
    """
    chosen = Selection()
    chosen.add_file(RUNNER, PACKAGE / "_worker/call.py")
    runtime = _package("cloudpickle"), PACKAGE
    for module in [*runtime, *sorted(modules, key=_import_order)]:
        chosen.add_module(module, is_quiet=module in runtime)
    chosen.entries = {name: path for name, path in chosen.entries.items() if not CLIENT_ONLY.match(name)}
    chosen.add_named(paths)
    if notice := chosen.notice():
        warnings.warn(notice, stacklevel=2)
    packed, mtimes = io.BytesIO(), _ordered_times(chosen.entries)
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for name, path in sorted(chosen.entries.items()):
            _add_path(tar, name, path, mtimes.get(name, 0), is_runtime=any(map(path.is_relative_to, runtime)))
        for alias, name in sorted(chosen.aliases().items()):
            _add_alias(tar, alias, name)
    return packed.getvalue()


def own_modules() -> set[Path]:
    """Returns the files and folders that this process has imported, except installed packages."""
    found = set()
    for name, module in list(sys.modules.items()):
        if "." not in name and name != "__main__":
            file = getattr(module, "__file__", None)
            places = [file] if file else getattr(module, "__path__", [])  # a folder without __init__.py
            found |= {Path(place) for place in places if os.path.exists(place) and not _is_installed(place)}
    return {path.parent if path.name == "__init__.py" else path for path in found}


def _is_installed(file: str) -> bool:
    path = Path(file)
    return not {"site-packages", "dist-packages"}.isdisjoint(path.parts) or any(map(path.is_relative_to, _libraries()))


@functools.cache
def _libraries() -> tuple[str, ...]:
    return sysconfig.get_path("stdlib"), sysconfig.get_path("platstdlib"), site.getusersitepackages()


def _package(name: str) -> Path:
    spec = importlib.util.find_spec(name)
    if not spec or not spec.origin:
        raise ImportError(f"functions need {name}: apt install python3-{name}, or pip install {name}", name=name)
    return Path(spec.origin).parent


def _import_order(module: Path) -> tuple[int, Path]:
    """Of two parts of a namespace package, the one that is earlier in sys.path wins."""
    folders = [Path(entry).absolute() for entry in sys.path]
    return folders.index(module.parent) if module.parent in folders else len(folders), module


def _cache_name(name: str) -> str:
    """importlib's cache_from_source would follow PYTHONPYCACHEPREFIX and the separator of this machine."""
    folder, file = posixpath.split(name.removesuffix(".py"))
    return posixpath.join(folder, "__pycache__", f"{file}.{sys.implementation.cache_tag}.pyc")


def _imported_code(path: Path, name: str) -> types.CodeType | None:
    """Returns the code that an import loads, usually from __pycache__; None if it would not give compile()'s bytes."""
    if sys.flags.optimize or MARSHAL_VERSION > 2:
        return None
    code = importlib.machinery.SourceFileLoader(name, str(path)).get_code(name)
    return _with_filename(code, name) if code else None


def _with_filename(code: types.CodeType, name: str) -> types.CodeType:
    constants = (_with_filename(one, name) if isinstance(one, types.CodeType) else one for one in code.co_consts)
    return code.replace(co_filename=name, co_consts=tuple(constants))


def _compiled(source: bytes, name: str, runtime_path: Path | None) -> bytes:
    """Returns the .pyc file. Each job gets a fresh copy of the sources, and would otherwise compile them again.

    Only files of the runtime come from __pycache__, which misses an edit that keeps a file's size and second.
    """
    try:
        imported = _imported_code(runtime_path, name) if runtime_path else None
        code = imported or compile(source, name, "exec", dont_inherit=True, optimize=0)
    except (SyntaxError, ValueError):
        return b""
    unchecked = (1).to_bytes(4, "little") + bytes(8)  # an unchecked hash-based .pyc (PEP 552)
    return importlib.util.MAGIC_NUMBER + unchecked + marshal.dumps(code, MARSHAL_VERSION)


def _ordered_times(entries: dict[str, Path]) -> dict[str, int]:
    """Returns timestamps in the order of the real ones, so that make rebuilds the same targets; {} without a build
    file."""
    if BUILD_FILES.isdisjoint(map(posixpath.basename, entries)):
        return {}
    modified = {name: path.stat().st_mtime_ns for name, path in entries.items()}
    ranks = {time: rank for rank, time in enumerate(sorted(set(modified.values())))}
    return {name: YEAR_2000 + ranks[time] for name, time in modified.items()}


def _add_path(tar: tarfile.TarFile, name: str, path: Path, mtime: int, *, is_runtime: bool) -> None:
    if name.endswith("/"):
        _add_folder(tar, name)
        return
    data = path.read_bytes()
    _add(tar, name, data, 0o755 if path.stat().st_mode & stat.S_IXUSR else 0o644, mtime)
    if name.endswith(".py") and (code := _compiled(data, name, path if is_runtime else None)):
        _add(tar, _cache_name(name), code, 0o644, mtime)


def _add_alias(tar: tarfile.TarFile, alias: str, name: str) -> None:
    """Adds a hard link, so that the bytes are sent once."""
    if name.endswith("/"):
        _add_folder(tar, alias)
        return
    member = tarfile.TarInfo(alias)
    member.type, member.linkname = tarfile.LNKTYPE, name
    tar.addfile(member)


def _add_folder(tar: tarfile.TarFile, name: str) -> None:
    member = tarfile.TarInfo(name)
    member.type, member.mode = tarfile.DIRTYPE, 0o755
    tar.addfile(member)


def _add(tar: tarfile.TarFile, name: str, data: bytes, mode: int, mtime: int) -> None:
    member = tarfile.TarInfo(name)
    member.size, member.mode, member.mtime = len(data), mode, mtime
    tar.addfile(member, io.BytesIO(data))
