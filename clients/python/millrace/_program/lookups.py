# SPDX-License-Identifier: Apache-2.0
"""Finds where the calls of a job saw or left other files than they would locally. watching.py is the worker's side."""
from __future__ import annotations

import errno
import fnmatch
import glob
import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path, PurePosixPath

from .._pickles.records import Report
from .._worker.watching import FileUse
from ..packer.fleet_secrets import is_fleet_secret
from .files import name_of
from .program import PACKAGE
from .sources import Sent, StoredVersion

MATCHES_MAX = 100_000  # matches compared per pattern
SCRATCH = "For scratch files, use the module tempfile, or pass collect=False."


def lost_files(report: Report, version: Sent) -> Iterator[str]:
    """Yields a text for the files that the calls wrote in their working directory, and one for those outside."""
    if names := [*report.files.created, *report.files.changed]:
        verb = "wrote" if report.files.created else "changed or removed the sent files"
        yield (f"a call {verb} {', '.join(names)} in its working directory on the worker, and that is lost. Return the "
               "contents, or get such files with Executor(collect=FOLDER), which works for all but hidden files and "
               f"spawn(). {SCRATCH}")
    if names := [path for path, _ in report.outside if not os.path.isabs(path) or _is_in(path, _roots(version))]:
        yield (f"a call wrote {', '.join(names)} outside its working directory on the worker, and that is lost. Write "
               f"below the working directory by a relative path, and use Executor(collect=FOLDER). {SCRATCH}")


def missed_files(report: Report, version: Sent) -> Iterator[str]:
    """Yields an example of the files that the calls did not find, and one of those that their searches missed."""
    use = report.files
    if not use.missing and not use.patterns and version.absent.issuperset(report.missed_before):
        return
    raised = {os.path.normpath(path) for one in report.outcomes
              if one.error is not None and (path := path_of(one.error))}
    missed = _missed(use, version, raised.union(map(os.path.dirname, raised)))
    yield from islice(chain(missed, _missed_before(report, version)), 1)
    yield from islice(_searched(use, version), 1)


def path_of(error: BaseException) -> str | None:
    """Returns the path that the sandbox may have hidden. Landlock denies what namespaces do not show."""
    if not isinstance(error, OSError) or not isinstance(error.filename, (str, bytes, os.PathLike)):
        return None
    path = os.fsdecode(error.filename)
    is_denied = error.errno in (errno.EACCES, errno.EROFS) and path.startswith(("/", "../"))
    return path if isinstance(error, FileNotFoundError) or is_denied else None


def advice_for_error(path: str, use: FileUse, version: Sent) -> str | None:
    """Returns advice if the path at which a call has failed, or else its folder, exists locally."""
    places = [os.path.join(version.folder, path), *_places(os.path.normpath(path), use, version)]
    if here := next(filter(os.path.exists, places), None):
        return advice(here, version)
    if text := advice_outside_module(path, use, version):
        return text
    folder = os.path.dirname(os.path.normpath(path))
    if any(folder == missing for missing, _ in use.missing):
        for here in filter(os.path.isdir, _places(folder, use, version)):
            return (f"The folder {here} exists here, but not on the worker. Make it in the function with os.makedirs() "
                    "and a relative path, and bring its files back with Executor(collect=FOLDER). Or share it with "
                    "`millrace up --folder`.")
    return None


def advice(path: str, version: Sent) -> str:
    """Returns advice for a file or folder that exists locally, but that a call did not find."""
    if is_fleet_secret(Path(path), is_entry=False):
        return f"{path} has a secret of a fleet, which is never sent. Keep it in another folder."
    if name := _sent_name(path, version):
        return (f"{path} exists here, but the worker has it as {name}. Use that relative path: absolute paths, also "
                "those made from __file__ of the main file, mean this machine.")
    return (f"{path} exists here, but not on the worker. Send it with Executor(files=[PATH]), and open it by a "
            "relative path.")


def advice_outside_module(path: str, use: FileUse, version: Sent) -> str | None:
    """Returns advice if a module finds a file here by going up from its __file__, and on the worker came to path."""
    if not os.path.isabs(path) or _is_in(path, [use.folder]):
        return None
    for folder in sorted({module.parent for module in version.imported if module.name != PACKAGE.name}):
        here = os.path.normpath(folder / os.path.relpath(path, use.folder))
        if here != path and os.path.exists(here):
            name = _sent_name(here, version)
            remedy = (f"open it by the relative path {name}" if name
                      else "send it with Executor(files=[PATH]) and open it by a relative path")
            return (f"{here} exists here, but a path from a module's __file__ does not lead to it on the worker, which "
                    f"has the modules of {folder} directly in its working directory. Move it into the package, or "
                    f"{remedy}.")
    return None


def advice_on_data(error: OSError, use: FileUse, version: Sent) -> str | None:
    """Returns advice if a call may have written to large data, or into a folder of it."""
    if error.errno not in (errno.EROFS, errno.EACCES, errno.EBUSY) or isinstance(version, StoredVersion):
        return None
    data = set(map(PurePosixPath, version.packed().large.names()))
    for path in (path for path in (error.filename, error.filename2) if isinstance(path, str)):
        name = PurePosixPath(path.removeprefix(use.folder + "/"))
        if name in data or name.parent.name and any(name.parent in one.parents for one in data):
            return (f"{name} belongs to large data or an object, which calls can only read. Write to another folder, "
                    "or change a copy. If it is the result of an earlier run, leave it out of files=, or list it in "
                    ".gitignore.")
    return None


def _missed(use: FileUse, version: Sent, raised: set[str]) -> Iterator[str]:
    """raised: the paths that an exception already names."""
    for path, is_own in use.missing:
        if is_own and path not in raised:
            for here in filter(os.path.exists, _places(path, use, version)):
                yield f"a call did not find a file: {advice(here, version)}"
            if text := advice_outside_module(path, use, version):
                yield f"a call did not find a file: {text}"


def _missed_before(report: Report, version: Sent) -> Iterator[str]:
    """A newer file is no miss: the program may have saved there what an earlier call returned."""
    for path in sorted(set(report.missed_before) - version.absent):
        for here in _places(path, report.files, version):
            with suppress(OSError):
                if os.stat(here).st_ctime < version.packed_at:
                    yield f"the process of this call did not find a file earlier: {advice(here, version)}"
        version.absent.add(path)


def _searched(use: FileUse, version: Sent) -> Iterator[str]:
    """A harmless pattern is checked once per archive: it may cover a large tree."""
    for pattern in use.patterns:
        name = os.path.relpath(pattern, use.folder) if _is_in(pattern, [use.folder]) else pattern
        if os.path.isabs(name) or pattern in (archive := version.packed()).searched:
            continue
        parts = PurePosixPath(name).parts
        if parts and glob.has_magic(parts[0]):  # otherwise the call names the alias on purpose
            for alias, target in archive.aliases.items():
                if _matches(alias.split("/"), parts) or _matches(alias.split("/")[:1], parts):
                    yield (f"a call searched for {name} and found {alias}, which is a second name of the sent file "
                           f"{target}. Search below {target.partition('/')[0]}, or name that folder in files=.")
        for base in _bases(version) if os.path.isabs(pattern) else [version.folder]:
            for match in islice(glob.iglob(name, root_dir=base or None, recursive=True), MATCHES_MAX):
                here = os.path.join(base, match)
                if not archive.has(Path(match).as_posix()) and not _is_code(here, version):
                    yield f"a call searched for {name} and missed a file: {advice(here, version)}"
        archive.searched.add(pattern)


def _matches(names: Sequence[str], patterns: Sequence[str]) -> bool:
    if not names or not patterns:
        return not names and not patterns
    if patterns[0] == "**":
        return _matches(names, patterns[1:]) or _matches(names[1:], patterns)
    return fnmatch.fnmatchcase(names[0], patterns[0]) and _matches(names[1:], patterns[1:])


def _places(path: str, use: FileUse, version: Sent) -> list[str]:
    """Returns the local paths that a path on the worker may correspond to."""
    if _is_in(path, [use.folder]):
        return [os.path.join(base, os.path.relpath(path, use.folder)) for base in _bases(version)]
    if use.home and _is_in(path, [use.home]):
        return [os.path.join(os.path.expanduser("~"), os.path.relpath(path, use.home))]
    return [os.path.join(version.folder, path)]


def _bases(version: Sent) -> list[str]:
    """Returns the local folders that the job's directory corresponds to. Modules find nearby files through __file__."""
    parents = (str(path.parent) for path in version.imported if path.name != PACKAGE.name)
    return sorted({os.path.abspath(version.folder), *parents})


def _roots(version: Sent) -> list[str]:
    """Returns the folders of the user's files, except those that hold everyone's temporary files."""
    paths = ["", os.path.dirname(version.main_file), *map(str, version.paths)]
    folders = {os.path.abspath(os.path.join(version.folder, path)) for path in paths}
    return sorted(folders - {"/", "/tmp", "/dev/shm"})


def _sent_name(path: str, version: Sent) -> str | None:
    here = Path(os.path.realpath(path))
    places = [(sent, name_of(sent)) for sent in version.paths - version.imported]
    for sent, name in [*places, *((module, module.name) for module in version.imported), (Path(), "")]:
        if here.is_relative_to(top := Path(version.folder, sent).resolve()):
            found = Path(name, here.relative_to(top)).as_posix()
            if version.packed().has(found) and (found != "." or Path() in version.paths):
                return found if found != os.path.normpath(path) else None
    return None


def _is_in(path: str, folders: Iterable[str]) -> bool:
    return any(Path(path).is_relative_to(folder) for folder in folders)


def _is_code(path: str, version: Sent) -> bool:
    """Such files are ignored, or every listing of the working directory would differ."""
    return "__pycache__" in Path(path).parts or os.path.abspath(path) == version.main_file
