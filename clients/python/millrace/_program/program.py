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
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

from .._pickles.records import closed_rights
from ..packer.fleet_secrets import refuse_secret_text
from . import split
from .data import Data
from .data_archive import DataArchive
from .files import Selection

PACKAGE = Path(__file__).parents[1]  # it counts as an own module if it is on PYTHONPATH
RUNNER = "millrace_call.py"
# Every job would have to copy these files. `import millrace` needs the five exceptions.
CLIENT_ONLY = re.compile(r"millrace/(README\.md|packer/(?!(__init__|encoding|fleet_secrets|hidden|ignore)\.py))")
# Later marshal versions depend on reference counts, so the same source could give different bytes in another process.
# Python 3.14 needs them anyway, for its new constants.
MARSHAL_VERSION = 2 if sys.version_info < (3, 14) else marshal.version
# Files of build tools that compare timestamps. The C client has the same list.
BUILD_FILES = {"Makefile", "makefile", "GNUmakefile", "build.ninja", "Snakefile"}
COPY_ENDS = ".gz", ".bgz", ".bz2", ".xz", ".zst", ".zip", ".tar", ".bak", ".old", ".orig"  # of files that are no index
YEAR_2000 = 946684800
DATA_STEP_SECONDS = 1000  # with the most files that can be sent, the times are still in the past
ORDER_AFTER_DATA, ORDER_BEFORE_DATA = 200_000_000, 201_000_000  # see common/job/time_order.h


def check(paths: Iterable[Path]) -> None:
    """Raises ImportError or FileNotFoundError if archive() would miss a file."""
    for path in [_package("cloudpickle"), *paths]:
        path.stat()


def archive(paths: Iterable[Path], modules: Iterable[Path] = (), data: Data | None = None,
            collects: bool = False, chosen: Selection | None = None) -> bytes:
    """Returns a tar with the paths that the user named, the imported modules, and the runtime for calls.

    What exceeds the limits of data is added to data instead. The same files give the same tar. Warns about omitted
    files. ValueError: two files would have the same name, or the files are too large.
    collects: the calls collect their files, so the user's files keep the order of their times, and stay private.
    chosen: empty; gets the selected files.
    """
    chosen, data = chosen or Selection(), data or Data()
    chosen.add_file(RUNNER, PACKAGE / "_worker/call.py")
    runtime = _package("cloudpickle"), PACKAGE
    for module in [*runtime, *sorted(modules, key=_import_order)]:
        chosen.add_module(module, is_quiet=module in runtime)
    chosen.entries = {name: path for name, path in chosen.entries.items() if not CLIENT_ONLY.match(name)}
    code = {name: is_runtime for name, path in chosen.entries.items()
            if (is_runtime := any(map(path.is_relative_to, runtime))) or name.endswith(".py")
            or path in chosen.sources}
    chosen.add_named(paths)
    chosen.add_objects(data.objects)
    if notice := chosen.notice():
        warnings.warn(notice, stacklevel=2)
    return _divide(chosen, code, data, collects)


def _divide(chosen: Selection, code: dict[str, bool], data: Data, collects: bool) -> bytes:
    """code: the names that are never data, each with whether it belongs to the runtime."""
    aliases: dict[str, list[str]] = {}
    for alias, name in sorted(chosen.aliases().items()):
        aliases.setdefault(name, []).append(alias)
    data.files = []
    for name, path in sorted(chosen.entries.items()):
        try:
            if name not in code and not name.endswith("/"):
                data.files.append(split.File(name, path.absolute(), aliases.get(name, ())))
        except FileNotFoundError:  # since it was listed, as the journal of a database does
            del chosen.entries[name]
    timed = [name for name in chosen.entries if collects and not code.get(name) and not name.endswith("/")]
    if split.may_fit(data.files, data.limits):
        whole, entries = _tar(chosen, code, _times(chosen.entries, timed, ()), without=(), returning=timed)
        if len(whole) <= data.limits.program and entries <= split.ENTRIES_MAX:
            return whole
    data_names = {file.name for file in data.files}
    least, _ = _tar(chosen, code, {}, without=data_names)
    with_bytecode = len(least) <= data.limits.program  # it is two thirds of the code, and only saves time
    if not with_bytecode:
        least, _ = _tar(chosen, code, {}, without=data_names, with_bytecode=False)
    room = min(data.limits.program - len(least) - tarfile.RECORDSIZE, split.BASE_MAX)
    while True:
        parts = split.split(data.files, data.limits, room)
        taken = {file.name for part in parts for file in part}
        mtimes = _times(chosen.entries, timed, taken)
        rest, entries = _tar(chosen, code, mtimes, without=taken, with_bytecode=with_bytecode, returning=timed)
        if len(taken) == len(data.files) or len(rest) <= data.limits.program and entries <= split.ENTRIES_MAX:
            data.archives = [DataArchive(part, mtimes) for part in parts]
            if collects:
                _warn_of_stale_data({name: chosen.entries[name] for name in taken if name not in mtimes})
            return rest
        room //= 2  # the weights lack the PAX headers of names that are not ASCII


def _tar(chosen: Selection, code: dict[str, bool], mtimes: dict[str, int], without: Collection[str],
         with_bytecode: bool = True, returning: Iterable[str] = ()) -> tuple[bytes, int]:
    """Returns the tar and the number of its entries. Only code is compiled: a function may list a folder of data.

    returning: the names that may be collected."""
    packed, returning = io.BytesIO(), set(returning)
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for name, path in sorted(chosen.entries.items()):
            if name not in without:
                with suppress(FileNotFoundError):  # it has gone since it was listed
                    _add_path(tar, name, path, chosen.sources.get(path), mtimes.get(name, 0),
                              is_code=with_bytecode and name in code, is_runtime=code.get(name, False),
                              may_return=name in returning)
        for alias, name in sorted(chosen.aliases().items()):
            if name not in without:
                _add_alias(tar, alias, name)
        entries = len(tar.getmembers())
    return packed.getvalue(), entries


def own_modules() -> set[Path]:
    """Returns the files and folders that this process has imported, except installed packages."""
    found = set()
    for name, module in list(sys.modules.items()):
        if "." not in name and name != "__main__":
            file = getattr(module, "__file__", None)
            if name == "__mp_main__" and not str(file).endswith(".py"):  # a command such as bin/uvicorn
                continue
            places = [file] if file else getattr(module, "__path__", [])  # a folder without __init__.py
            found |= {Path(place) for place in places if os.path.exists(place) and not is_installed(place)}
    return {path.parent if path.name == "__init__.py" else path for path in found}


def is_installed(file: str) -> bool:
    path = Path(file)
    return (not {"site-packages", "dist-packages"}.isdisjoint(path.parts) or any(map(path.is_relative_to, _libraries()))
            or any(map(path.resolve().is_relative_to, _libraries())))


@functools.cache
def _libraries() -> tuple[str, ...]:
    """The prefix of Homebrew's and uv's Python is a link. Windows has its extension modules in DLLs."""
    folders = [sysconfig.get_path("stdlib"), sysconfig.get_path("platstdlib"), site.getusersitepackages(),
               os.path.join(sys.base_exec_prefix, "DLLs")]
    return tuple(dict.fromkeys([*folders, *(os.path.realpath(folder) for folder in folders)]))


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


def _times(entries: dict[str, Path], timed: Collection[str], data: Collection[str]) -> dict[str, int]:
    """Returns the mtimes for the tars: ordered times for all entries if one is a build file, else ranks for `timed`.

    pack_order_times of the C client has the same rules, and gives the reasons.
    """
    is_build = not BUILD_FILES.isdisjoint(map(posixpath.basename, entries))
    modified = {name: entries[name].stat().st_mtime_ns for name in (entries if is_build else timed)}
    of_data = {name: real for name, real in modified.items() if name in data}
    return _build_times(modified, set(of_data.values())) if is_build else _ranks(modified, of_data)


def _build_times(modified: dict[str, int], of_data: set[int]) -> dict[str, int]:
    seconds, rank = {}, 0
    for number, real in enumerate(sorted(set(modified.values()))):
        rank += DATA_STEP_SECONDS - rank % DATA_STEP_SECONDS if real in of_data else number > 0
        seconds[real] = YEAR_2000 + rank
    return {name: seconds[real] for name, real in modified.items()}


def _ranks(modified: dict[str, int], of_data: dict[str, int]) -> dict[str, int]:
    ranked = {name: real for name, real in modified.items() if name not in of_data}
    oldest = min((of_data or ranked).values(), default=0)
    after_stale = [real + 1 for name, real in ranked.items() if real < of_data.get(name.rpartition(".")[0], real)]
    data_time = max([oldest, *after_stale])
    ranks = {real: rank for rank, real in enumerate(sorted(set(ranked.values()), reverse=True))}
    return {name: (ORDER_BEFORE_DATA if real < data_time else ORDER_AFTER_DATA) + ranks[real]
            for name, real in ranked.items()}


def _warn_of_stale_data(untimed: dict[str, Path]) -> None:
    stale = [(name, stem) for name, path in untimed.items()
             if (stem := name.rpartition(".")[0]) in untimed and not name.endswith(COPY_ENDS)
             and path.stat().st_mtime_ns < untimed[stem].stat().st_mtime_ns]
    if stale:
        index, source = min(stale)
        count = f" ({len(stale)} such pairs)" if len(stale) > 1 else ""
        warnings.warn(f"{index} is older than {source}{count}, which jobs cannot see because large data has no times; "
                      "if it is out of date, make it again", stacklevel=2)


def _add_path(tar: tarfile.TarFile, name: str, path: Path, source: bytes | None, mtime: int, *, is_code: bool,
              is_runtime: bool, may_return: bool) -> None:
    """source: takes the place of the file."""
    if name.endswith("/"):
        _add_folder(tar, name)
        return
    data = path.read_bytes() if source is None else source
    refuse_secret_text(path, data)
    mode = path.stat().st_mode if source is None or path.exists() else 0o644
    closed = closed_rights(mode) if may_return else 0
    _add(tar, name, data, (0o755 if mode & stat.S_IXUSR else 0o644) & ~closed, mtime)
    if is_code and name.endswith(".py") and (code := _compiled(data, name, path if is_runtime else None)):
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
