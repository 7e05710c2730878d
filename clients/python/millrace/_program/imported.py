# SPDX-License-Identifier: Apache-2.0
"""Keeps the source of each own module as this process has imported it.

A deployment replaces the files before the old processes end, and their arguments must not reach the new code. So from
the first Executor on, each import also reads the file for us. The bytes stay until the module is reloaded.
"""
from __future__ import annotations

import gc
import importlib.machinery
import marshal
import os
import struct
import sys
import types
import weakref
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from .._pickles import hazards
from .._pickles.mentions import all_code
from . import program

PYC_HEAD = struct.Struct("<8xII")  # ends with the time and the size of the source

_read: dict[str, bytes | None] = {}  # by file; not yet compared with the module. None: known to have changed
_kept: weakref.WeakKeyDictionary[types.ModuleType, tuple[Any, bytes]] = weakref.WeakKeyDictionary()  # with __spec__


class Reader:
    """An entry of sys.meta_path that finds nothing."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, _target: object = None) -> None:
        if name.partition(".")[0] not in sys.stdlib_module_names:
            _read_source(importlib.machinery.PathFinder.find_spec(name, path))


def watch() -> None:
    """Reads the own modules that are loaded, and those that are imported from now on."""
    if Reader not in sys.meta_path:  # type: ignore[comparison-overlap]  # a class serves as well as an instance
        for module in modules_in(program.own_modules()).values():
            _read_source(spec := getattr(module, "__spec__", None))
            if spec and (source := _read.get(spec.origin)) and _has_other_bytecode(spec, source):
                _read[spec.origin] = None
        sys.meta_path.insert(0, Reader)


def removed() -> set[Path]:
    """Returns the own modules and packages that were read, and that a deployment has removed since."""
    specs = [(module, getattr(module, "__spec__", None)) for name, module in list(sys.modules.items())
             if "." not in name and name != "__main__" and isinstance(module, types.ModuleType)]
    files = {Path(spec.origin) for module, spec in specs
             if spec and (module in _kept or spec.origin in _read) and not os.path.exists(spec.origin)}
    return {file.parent if file.name == "__init__.py" else file for file in files}


def modules_in(paths: set[Path]) -> dict[str, types.ModuleType]:
    """Returns the loaded modules in these paths, except this package, which looks like an own module in a checkout."""
    names = {path.name.partition(".")[0] for path in paths} - {program.PACKAGE.name}
    return {name: module for name, module in list(sys.modules.items())
            if name.partition(".")[0] in names and isinstance(module, types.ModuleType)}


def source_of(module: types.ModuleType, is_strict: bool) -> bytes | None:
    """None if it is neither a source file nor an extension.
    is_strict: raises DiffersFromLocal if the file had changed before it was read."""
    spec = getattr(module, "__spec__", None)
    if not spec or not _is_source(spec):
        return None
    if (kept := _kept.get(module)) and kept[0] is spec:
        return kept[1]
    if spec.origin not in _read:
        _read_source(spec)
    if (source := _read.get(spec.origin)) is None or not _is_code_of(module, source, spec.origin):
        if is_strict:
            raise hazards.difference(f"{spec.origin} has changed between its import and the first Executor(). The "
                                     "fleet would run the new code and this process the old: call "
                                     f"importlib.reload({module.__name__}), or restart the program.")
        return None
    _kept[module] = spec, source
    _read.pop(spec.origin, None)
    return source


def compiled(source: bytes, file: str) -> types.CodeType | None:
    with suppress(SyntaxError, ValueError):
        return compile(source, file, "exec", dont_inherit=True)
    return None


def _is_source(spec: importlib.machinery.ModuleSpec) -> bool:
    return type(spec.loader) in (importlib.machinery.SourceFileLoader, importlib.machinery.ExtensionFileLoader)


def _read_source(spec: importlib.machinery.ModuleSpec | None) -> None:
    if spec and spec.origin and _is_source(spec) and not program.is_installed(spec.origin):
        with suppress(OSError):
            _read[spec.origin] = Path(spec.origin).read_bytes()


def _has_other_bytecode(spec: importlib.machinery.ModuleSpec, source: bytes) -> bool:
    """Its import has written the bytecode, if it could. Unlike the module's functions, that shows constants too."""
    with suppress(OSError, EOFError, ValueError, struct.error):
        if spec.cached and not sys.dont_write_bytecode and os.access(os.path.dirname(spec.cached), os.W_OK):
            cached, file = Path(spec.cached).read_bytes(), str(spec.origin)
            is_stale = PYC_HEAD.unpack_from(cached) != (int(os.path.getmtime(file)) & 0xFFFFFFFF, len(source))
            return is_stale and marshal.loads(cached[PYC_HEAD.size:]) != compiled(source, file)  # noqa: S302
    return False


def _decorated(value: object) -> list[Any]:
    """Runs no code of the value, which may be a lazy proxy."""
    if issubclass(type(value), types.FunctionType):
        return list(vars(value).values())
    if issubclass(type(value), (type, types.ModuleType, dict, list, tuple, set, frozenset)):
        return []
    return [one for part in gc.get_referents(value) for one in (part.values() if type(part) is dict else [part])]


def _is_code_of(module: types.ModuleType, source: bytes, file: str) -> bool:
    values = list(vars(module).values())
    values += [value for kind in values if issubclass(type(kind), type) for value in vars(kind).values()]
    values += [inner for value in values for inner in _decorated(value)]
    functions = [value.__code__ for value in values if issubclass(type(value), types.FunctionType)]
    code = compiled(source, file) if file.endswith(".py") else None
    written = set(all_code(code)) if code else set()
    names = {one.co_qualname for one in written}  # a reload keeps the functions that the file no longer has
    return not any(one.co_filename == file and one.co_qualname in names and one not in written for one in functions)
