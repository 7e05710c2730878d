# SPDX-License-Identifier: Apache-2.0
"""The files that a worker needs to call functions of this program: call.py, cloudpickle and the program's own modules.

Functions of the main file travel with each call. Modules that it has imported from its own folders are files here, so
that a worker imports them as this process did. Installed packages stay out: the environment of the fleet has its own.
"""
from __future__ import annotations

import importlib.util
import io
import marshal
import os
import site
import sys
import sysconfig
import tarfile
from collections.abc import Iterable, Iterator
from pathlib import Path

RUNNER = "millrace_call.py"
# Later versions mark what else holds an object, so the same source would give other bytes in another process. But only
# they have the constants of Python 3.14.
MARSHAL_VERSION = 2 if sys.version_info < (3, 14) else marshal.version


def check(paths: Iterable[Path]) -> None:
    """Raises if archive() would lack something: ImportError, FileNotFoundError."""
    for path in [_package("cloudpickle"), *paths]:
        path.stat()


def archive(paths: Iterable[Path], modules: Iterable[Path] = ()) -> bytes:
    """A tar with these files and folders, and what their functions need. It is the same for the same files."""
    files = {RUNNER: Path(__file__).with_name("call.py")}
    for path in [_package("cloudpickle"), Path(__file__).parent, *modules, *paths]:
        files.update(_below(path))
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for name, path in sorted(files.items()):
            data = path.read_bytes()
            _add(tar, name, data)
            if path.suffix == ".py" and (code := _compiled(data, name)):
                _add(tar, importlib.util.cache_from_source(name, optimization=""), code)
    return packed.getvalue()


def own_modules() -> set[Path]:
    """The files and folders that this process has imported and that no package index knows."""
    found = set()
    for name, module in list(sys.modules.items()):
        if "." not in name and name != "__main__":
            file = getattr(module, "__file__", None)
            places = [file] if file else getattr(module, "__path__", [])  # a folder without __init__.py
            found |= {Path(place) for place in places if os.path.exists(place) and not _is_installed(place)}
    return {path.parent if path.name == "__init__.py" else path for path in found}


def _is_installed(file: str) -> bool:
    places = [sysconfig.get_path("stdlib"), sysconfig.get_path("platstdlib"), site.getusersitepackages()]
    return not {"site-packages", "dist-packages"}.isdisjoint(Path(file).parts) or any(
        Path(file).is_relative_to(place) for place in places)


def _package(name: str) -> Path:
    spec = importlib.util.find_spec(name)
    if not spec or not spec.origin:
        raise ImportError(f"functions need {name}: apt install python3-{name}, or pip install {name}", name=name)
    return Path(spec.origin).parent


def _below(path: Path) -> Iterator[tuple[str, Path]]:
    """A file by its name, or all files of a folder with the folder's name before theirs."""
    if path.is_file():
        yield path.name, path
        return
    for folder, inner, names in os.walk(path):
        inner[:] = [name for name in inner if name != "__pycache__" and not name.startswith(".")]
        for file in (Path(folder, name) for name in names if not name.startswith(".")):
            if file.is_file():  # no pipe, no link to nowhere
                yield str(Path(path.name, file.relative_to(path))), file


def _compiled(source: bytes, name: str) -> bytes:
    """As Python keeps it beside the source. A worker cannot write it there, and would compile anew for each job."""
    try:
        code = compile(source, name, "exec", dont_inherit=True, optimize=0)
    except (SyntaxError, ValueError):
        return b""
    unchecked = (1).to_bytes(4, "little") + bytes(8)  # by the time or a checksum of the source
    return importlib.util.MAGIC_NUMBER + unchecked + marshal.dumps(code, MARSHAL_VERSION)


def _add(tar: tarfile.TarFile, name: str, data: bytes) -> None:
    member = tarfile.TarInfo(name)
    member.size = len(data)
    tar.addfile(member, io.BytesIO(data))
