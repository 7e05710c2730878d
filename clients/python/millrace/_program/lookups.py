# SPDX-License-Identifier: Apache-2.0
"""Warns when the calls of a job saw different files than they would locally. watching.py is the worker's side."""
from __future__ import annotations

import errno
import fnmatch
import glob
import os
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path, PurePosixPath

from .._pickles import hazards
from .._pickles.records import Report
from .._worker.watching import EXAMPLES_MAX, FileUse
from ..packer.fleet_secrets import is_fleet_secret
from .files import name_of
from .program import PACKAGE
from .sources import Sent, StoredVersion

MATCHES_MAX = 100_000  # matches compared per pattern


def check(report: Report, version: Sent) -> None:
    """Gives at most one warning of each type, with an example."""
    use = report.files
    if use.created:
        hazards.warn("files that calls write into their working directory stay on the worker and are deleted with "
                     "their process. To get them, submit the calls with Executor(collect=FOLDER). For scratch files, "
                     "use the module tempfile.")
    if use.changed:
        hazards.warn(f"calls have changed or removed sent files ({', '.join(use.changed)}). A worker has its own "
                     "copies, so the changes are lost. Executor(collect=FOLDER) brings back those that are not hidden.")
    if outside := [path for path, is_own in report.outside if is_own or _is_in(path, _roots(version))]:
        place = "the temporary folder" if outside[0].startswith("/") else "../ or ~/"
        hazards.warn(f"files that calls write outside their working directory, here below {place}, stay on the worker "
                     "and are deleted with their process. Write them below the working directory by a relative path, "
                     "and bring them back with Executor(collect=FOLDER); or use the module tempfile for scratch files.")
    if not use.missing and not use.patterns:
        return
    raised = {os.path.normpath(path) for one in report.outcomes
              if one.error is not None and (path := path_of(one.error))}
    for texts in _missed(use, version, raised.union(map(os.path.dirname, raised))), _searched(use, version):
        if text := next(texts, None):
            hazards.warn(text)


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
                    "and a relative path, and bring its files back with Executor(collect=FOLDER).")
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
    """Yields warnings about missing files. raised: the paths that an exception already names."""
    for path, is_own in use.missing:
        if path not in raised and (is_own or not os.path.isabs(path) or _is_in(path, [use.folder, *_roots(version)])):
            for here in _places(path, use, version):
                if os.path.exists(here):
                    yield f"a call did not find a file: {advice(here, version)}"
            if is_own and (text := advice_outside_module(path, use, version)):
                yield f"a call did not find a file: {text}"
            if (is_own and isinstance(version, StoredVersion) and version.is_foreign
                    and len(version.unchecked) < EXAMPLES_MAX):
                version.unchecked.add(path)
                yield (f"a call did not find {path}. If the machine that sent the map has this file, the results may "
                       "differ from a run there. Send it with Executor(files=[PATH]), and open it by a relative path.")


def _searched(use: FileUse, version: Sent) -> Iterator[str]:
    """Yields warnings about glob patterns. A harmless pattern is checked once per archive: it may cover a large
    tree."""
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
    """Returns the folders of the user's files. Lookups elsewhere come from libraries."""
    paths = ["", os.path.dirname(version.main_file), *map(str, version.paths)]
    folders = [os.path.abspath(os.path.join(version.folder, path)) for path in paths]
    return [folder for folder in folders if folder != os.path.dirname(folder)]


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
    """Such files are ignored, or every listing of the working directory would cause a warning."""
    return "__pycache__" in Path(path).parts or os.path.abspath(path) == version.main_file
