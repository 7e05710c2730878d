# SPDX-License-Identifier: Apache-2.0
"""Decides which of the program's own files the calls need, and when they must be sent again. program.py packs them.

Workers should run the code that this process runs. So a module is sent again when it was reloaded, not when its file
was saved (imported.py). Any other file is sent again when it has changed.
"""
from __future__ import annotations

import functools
import hashlib
import importlib.util
import io
import os
import socket
import sys
import tarfile
import threading
import time
import types
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath

from .._pickles import hazards
from .._pickles.mentions import imports_of
from .._pickles.records import Setup
from . import program
from .data import Data, DataSender
from .files import Selection, is_address, is_ignored_by_git, is_ignored_data, name_of
from .imported import compiled, modules_in, removed, source_of

Stamps = dict[str, tuple[int, ...]]  # by file

files_lock = threading.RLock()  # collect= writes no temporary file into a folder while that is being packed
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: globals().update(files_lock=threading.RLock()))


class Archive:
    def __init__(self, files: set[Path], imported: set[Path], large: Data, collects: bool,
                 sources: Mapping[Path, bytes]) -> None:
        self.chosen = Selection(sources)
        self.data, self.large = program.archive(files, imported, large, collects, self.chosen), large
        self.digest = hashlib.sha256(self.data).hexdigest()
        self.searched: set[str] = set()  # the patterns that lookups.py has compared with it
        self.last_marks: tuple[object, bytes, dict[str, int | None]] | None = None  # of named_sending.py
        self.has_text = functools.cache(self.data.__contains__)

    def has(self, name: str) -> bool:
        return name in self._names

    @functools.cached_property
    def _names(self) -> set[str]:
        """The names of all files and folders in the archive and its data."""
        paths = map(PurePosixPath, [*(member.name for member in self._members()), *self.large.names()])
        return {str(one) for path in paths for one in (path, *path.parents)}

    @functools.cached_property
    def aliases(self) -> dict[str, str]:
        """Maps the name of each hard link to its target."""
        return {member.name: member.linkname for member in self._members() if member.islnk()} | self.large.aliases()

    def _members(self) -> list[tarfile.TarInfo]:
        with tarfile.open(fileobj=io.BytesIO(self.data)) as tar:
            return tar.getmembers()


class Version:
    """The files for the calls that are submitted between two imports or reloads of own modules.

    files      the paths that the user named
    imported   the files and folders of own modules
    modules    the own modules that are loaded, by name
    new_data   returns the Data for an archive
    collects   as for program.archive()
    is_strict  refuses a module whose imported source is not known
    """

    folder = ""  # as in StoredVersion

    def __init__(self, files: set[Path], imported: set[Path], modules: dict[str, types.ModuleType],
                 new_data: Callable[[], Data], collects: bool, is_strict: bool) -> None:
        self.imported, self.modules, self._files, self._new_data = imported, modules, files, new_data
        self.paths, self._collects = files | imported, collects
        self.sources = {Path(str(module.__file__)): source for module in modules.values()
                        if (source := source_of(module, is_strict)) is not None}
        self.packed_at = time.time()  # for the first time
        self.absent: set[str] = set()  # paths that lookups.py has found not to have existed then
        self.main_file = os.path.abspath(getattr(sys.modules["__main__"], "__file__", None) or "-")
        self._specs = [(name, module, getattr(module, "__spec__", None)) for name, module in modules.items()]
        self._loaded = {getattr(module, "__file__", None) for module in modules.values()}
        self._watched = [path for path in self.paths - {program.PACKAGE}
                         if not path.is_absolute() or os.path.abspath(path) not in self._loaded]
        self._lock = threading.Lock()
        self.may_be_stale = False  # a call was submitted since the files were last checked
        self._ignored: set[str] = set()  # files and folders of packages that stay here, and are not watched
        self._pack(self._stamps())

    def is_reloaded(self) -> bool:
        for name, module, spec in self._specs:
            if sys.modules.get(name) is not module or getattr(module, "__spec__", None) is not spec:
                return True
        return False

    def archive(self) -> Archive:
        with self._lock:
            if self.may_be_stale:
                self.may_be_stale = False  # cleared first: a call may be submitted meanwhile
                try:
                    if (stamps := self._stamps()) != self._packed_stamps and (
                            stamps := self._without_ignored(stamps)) != self._packed_stamps:
                        self._pack(stamps)
                except BaseException:
                    self.may_be_stale = True  # else the next job would run with the old files
                    raise
            return self._archive

    def packed(self) -> Archive:
        """Returns the last archive without checking the files for changes."""
        return self._archive

    def _pack(self, stamps: Stamps) -> None:
        with files_lock:
            self._archive = Archive(self._files, self.imported, self._new_data(), self._collects, self.sources)
        self._ignored = set(map(str, self._archive.chosen.ignored()))
        self._packed_stamps = {file: stamp for file, stamp in stamps.items() if not self._is_ignored(file)}

    def _is_ignored(self, file: str) -> bool:
        return bool(self._ignored) and not self._ignored.isdisjoint(map(str, (file, *Path(file).parents)))

    def _without_ignored(self, stamps: Stamps) -> Stamps:
        """A site may keep adding files to its package, such as uploads and the journals of a database."""
        for file in stamps.keys() - self._packed_stamps.keys():
            is_named = any(Path(file).is_relative_to(named.absolute()) for named in self._files)
            if not is_named and is_ignored_data(Path(file)):
                self._ignored.add(file)
        return {file: stamp for file, stamp in stamps.items() if file not in self._ignored}

    def _stamps(self) -> Stamps:
        """Returns inode, size and times of each file, except loaded modules, to detect writes."""
        stamps: Stamps = {}
        files = (file for path in self._watched for file in _files_below(path, self._ignored))
        for file in (file for file in files if os.path.abspath(file) not in self._loaded):
            with suppress(OSError):  # removed meanwhile, or a dangling link
                status = os.stat(file)
                stamps[file] = status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
        return stamps


class StoredVersion:
    """What the reader of a named map knows of the sender's Version and its Archive.

    folder   where relative paths start; "" for the working directory, also if this machine lacks the sender's
    """

    def __init__(self, setup: Setup) -> None:
        self.folder = "" if not os.path.isdir(setup.folder) or setup.folder == os.getcwd() else setup.folder
        self.packed_at = setup.packed_at
        self.main_file, self.aliases = setup.main_file, dict(setup.aliases)
        self.imported = set(map(Path, setup.imported))
        self.paths = self.imported.union(Path(file) for file in setup.files if not is_address(file))
        self.searched: set[str] = set()
        self.absent: set[str] = set()
        self._tops = {PurePosixPath(name_of(path)) for path in self.paths}
        self._tops |= {PurePosixPath(PurePosixPath(file).name) for file in setup.files if is_address(file)}
        self._others = {*map(PurePosixPath, self.aliases), *(above for top in self._tops for above in top.parents)}

    def packed(self) -> StoredVersion:
        return self

    def has(self, name: str) -> bool:
        """Also True for what was left out of a sent folder; the sender has warned of that."""
        path = PurePosixPath(name)
        return path in self._others or not self._tops.isdisjoint([path, *path.parents])


Sent = Version | StoredVersion


def account() -> str:
    """Identifies this user on this machine."""
    return hashlib.sha256(ascii((socket.gethostname(), os.path.expanduser("~"))).encode()).hexdigest()[:16]


def files_for_rerun(earlier: Setup, now: Version, is_strict: bool) -> list[Path | str]:
    """Returns paths that give a job's files their old names, and if is_strict raises for the rest. In another folder or
    account, the same path is another file, which nobody has chosen to send."""
    found: list[Path | str] = [file for file in earlier.files if is_address(file)]
    missing = []
    for path in (Path(file) for file in earlier.files if not is_address(file)):
        place = path if earlier.folder == os.getcwd() else earlier.folder / path
        if any(one.name == name_of(path) and one.resolve() != place.resolve() for one in now.imported):
            continue  # this program has its own module of that name
        if earlier.account == account() and name_of(place) == name_of(path) and os.access(place, os.R_OK):
            found.append(place)
        else:
            missing.append(str(path))
    if missing and is_strict:
        raise hazards.difference(f"these calls would run again without {', '.join(map(repr, missing))}, which they got "
                                 f"from {earlier.folder}. Attach the map with Executor(files=).")
    return found


class Sources:
    """Tracks the files of one executor. Thread-safe.

    files      the paths and addresses that the user named
    editable   modules that are sent even if nothing seems to import them, unless .gitignore lists them
    sender     knows the fleet's limits and objects; without it, all files are in the program
    collects   as for program.archive(), and is_strict as for Version
    """

    def __init__(self, files: Sequence[str | os.PathLike[str]], editable: Iterable[Path] = (),
                 sender: DataSender | None = None, collects: bool = False, is_strict: bool = True) -> None:
        self._collects, self._is_strict = collects, is_strict
        self._files, self._editable = {Path(file) for file in files if not is_address(file)}, set(editable)
        self._ignored = set(filter(is_ignored_by_git, self._editable))
        program.check(self._files)
        objects = sender.find_objects(map(str, filter(is_address, files))) if sender else None
        self._new_data = functools.partial(Data, sender.limits if sender else None, objects)
        self._imports: frozenset[str] = frozenset()
        self._module_count = 0  # len(sys.modules) at the last check
        self._version: Version | None = None
        self._lock = threading.Lock()

    def current(self, imports: frozenset[str] = frozenset(), has_new_files: bool = True) -> Version:
        """Returns the version for a call submitted now. imports: the modules that it imports at run time.
        has_new_files: it must see the changes of files since the last call."""
        with self._lock:
            version = self._version
            is_reloaded = version is not None and version.is_reloaded()
            if not version or is_reloaded or self._module_count != len(sys.modules) or not imports <= self._imports:
                count, imports = len(sys.modules), imports | self._imports
                loaded = program.own_modules() | removed()
                modules = modules_in(loaded)
                if not version or is_reloaded or modules != version.modules or imports != self._imports:
                    editable = {place for path in self._editable - self._ignored for place in _preferred(path)}
                    paths = loaded | editable | _imported_later(imports, modules, editable - loaded, self._ignored)
                    if not version or is_reloaded or (paths, modules) != (version.imported, version.modules):
                        version = self._version = Version(self._files, paths, modules, self._new_data, self._collects,
                                                          self._is_strict)
                self._module_count, self._imports = count, imports
            if has_new_files:
                version.may_be_stale = True
            return version


def _preferred(editable: Path) -> list[Path]:
    """Returns the own module of the same name that this process has imported or would import, else the editable one.
    The parts of a namespace package hide nothing."""
    places = _own_places(_name_of(editable))
    return places if any(place.is_file() or (place / "__init__.py").exists() for place in places) else [editable]


def _name_of(module: Path) -> str:
    return module.name.partition(".")[0]


def _imported_later(imports: Iterable[str], modules: dict[str, types.ModuleType], sent: set[Path],
                    editable: set[Path]) -> set[Path]:
    """Own modules that are not loaded yet, but named in imports or by an import statement of another own module.

    sent: more modules to search for import statements. editable: more modules that those may name.
    """
    found: set[Path] = set()
    names, seen = set(imports), set(sys.modules) | set(sys.stdlib_module_names)
    files = [file for module in modules.values() if (file := getattr(module, "__file__", None))]
    files += [file for path in sent for file in _files_below(path)]
    while True:
        names.update(name for file in files if (code := _compiled(file)) for name in imports_of(code))
        paths = {path for name in names - seen for path in _own_places(name)}
        paths.update(place for path in editable if _name_of(path) in names - seen for place in _preferred(path))
        if not paths:
            return found
        found, seen = found | paths, seen | names
        files = [file for path in paths for file in _files_below(path)]


def _own_places(name: str) -> list[Path]:
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError):
        return []
    places = (spec.submodule_search_locations or [spec.origin or ""]) if spec else []
    return [Path(place) for place in places if os.path.exists(place) and not program.is_installed(place)]


def _files_below(path: Path, skipped: Container[str] = ()) -> Iterator[str]:
    if not path.is_dir():
        yield str(path)
    for folder, inner, names in os.walk(path):
        inner[:] = [name for name in inner if name not in (".git", "__pycache__")
                    and os.path.join(folder, name) not in skipped]
        yield from (file for name in names if (file := os.path.join(folder, name)) not in skipped)


def _compiled(file: str) -> types.CodeType | None:
    with suppress(OSError):
        return compiled(Path(file).read_bytes(), file) if file.endswith(".py") else None
    return None
