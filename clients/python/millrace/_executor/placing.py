# SPDX-License-Identifier: Apache-2.0
"""Puts a collected file into the local folder, under its own name or beside a file that must stay.

docs/reference/files.md has the rules; tests/support/clients/collecting.py checks them here and in the C client. Calls
add one: a process serves many of them, so a file that they append to arrives again and again, in any order.
"""
from __future__ import annotations

import hashlib
import itertools
import os
import re
import stat
import sys
import uuid
import weakref
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from .. import _durable
from .._pickles.records import Written
from .._worker.gathering import blocks_of, link_digest
from .._worker.watching import APPENDED, REWRITTEN
from ..packer.hidden import CACHES, hidden_part
from . import torn
from .ledger import DIGEST_BYTES, MARK_MIN, Entry, Ledger, Origin, Slot
from .times import FileTimes
from .verdict import By, Contents, Facts, Sent, Verdict, origin_of, verdict_of
from .zarr_arrays import is_in_store

NAME_BYTES = 255
COMMAND_BYTES = 7
C_FILE_BITS = 20  # the C client's writer has the run above so many bits
NOT_ON_WINDOWS = re.compile(r"[\\:]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d) *(\.|$)", re.IGNORECASE)

CREATE, KEEP, REPLACE = "create", "keep", "replace"
# Why a file cannot have its name, and the remedy.
LOCAL_FILE = ("what has that name here is a link, is read-only, or is not what was sent or last collected. Remove it "
              "first, send it with files=, or collect into another folder")
CONFLICTS = {
    Verdict.RENAME_TWO_RUNS: "another call wrote it too, so it is not whole. Give each call a name of its own",
    Verdict.RENAME_LOCAL_FILE: LOCAL_FILE,
    Verdict.RENAME_READ_ONLY: LOCAL_FILE,
    Verdict.RENAME_OTHER_COMMAND:
        "it came from other calls or another command line. Remove it first, send it with files=, or collect into "
        "another folder",
    Verdict.RENAME_CHANGED:
        "it was changed by another job after it was sent to this one. Merge them; jobs that overlap need their own "
        "file names",
}
SHARED = ("several calls or processes wrote one name, so each has its own file, such as {}. Join the parts, or give "
          "each call a name of its own.")
REPLACED = ("{} is replaced, as are any other files that this program has made before. If C code or a child process "
            "appends to a file, send it with files=.")
BAD_LINK = ("the link {} is not collected, because it is absolute or leads out, its target is hidden, or the "
            "folder cannot have links. Write a copy instead.")


class Placed(NamedTuple):
    name: str
    action: str
    conflict: str  # why it has another name, and the local file stays; or ""
    notice: str = ""  # with {} for the path


class Arrival(NamedTuple):
    """A file under a temporary name: a new one, or that of another call which has to leave its name."""

    file: Written
    temporary: Path
    entry: Entry
    is_rerun: bool = False


class Tried(NamedTuple):
    verdict: Verdict
    action: str = KEEP
    displaced: Arrival | None = None


class Folder:
    """Not thread-safe."""

    def __init__(self, path: Path) -> None:
        self.path, self._ledger = path, Ledger()
        self.times = FileTimes()
        self._command = hashlib.sha256(ascii(sys.argv).encode()).digest()[:COMMAND_BYTES]
        self._placed: set[Path] = set()  # later calls of this executor are no repeat of its command line
        weakref.finalize(self, self._ledger.close).atexit = False  # calls may still end at exit

    def place(self, file: Written, blocks: Iterable[bytes], is_rerun: bool = False) -> Placed:
        """is_rerun: it replaces the file of the same call. Raises OSError."""
        *above, name = file.name.split("/")
        if not all(map(_is_allowed, above)) or name and not _is_allowed(name, is_file=not file.target):
            raise OSError(f"{file.name!r} is no name for a collected file")
        folder, cause = self.path, ""
        folder.mkdir(parents=True, exist_ok=True)
        for part in above:
            entered = next(folder / one for one in _candidates(part, file.run) if self._make_folder(folder / one))
            folder, cause = entered.resolve(), cause if entered.name == part else LOCAL_FILE
        if not name:
            if folder != self.path:
                _close_to_others(folder, file.closed)
            return Placed(folder.relative_to(self.path).as_posix(), CREATE, cause)
        new = folder / f".millrace-{uuid.uuid4().hex}"
        mode = (0o777 if file.is_executable else 0o666) & ~file.closed
        with suppress(OSError):  # the new version of a private file is private from its first byte
            mode &= (folder / name).lstat().st_mode | stat.S_IRWXU
        try:
            if not file.target:
                with open(new, "xb", opener=lambda path, flags: os.open(path, flags, mode)) as target:
                    target.writelines(blocks)
                torn.mark(new, file.digest)
            elif not self._make_link(new, file.target):
                return Placed(file.name, KEEP, "", BAD_LINK)
            placed = self._choose_name(Arrival(file, new, _entry(file, self._command), is_rerun), folder / name)
        finally:
            new.unlink(missing_ok=True)
        return placed._replace(conflict=cause or placed.conflict)

    def sync(self, names: Iterable[str]) -> None:
        """Makes what was placed under these names outlast a power cut. Thread-safe. Raises OSError."""
        _durable.sync({self.path / path for name in map(Path, names) for path in (name, *name.parents)})
        self._ledger.sync()

    def is_from(self, path: Path, source: str) -> bool:
        with self._ledger.slot(str(path)) as slot:
            return bool(slot.entry and slot.entry.source == _source_key(source))

    def _make_folder(self, path: Path) -> bool:
        """Returns False if something else has its name, such as a link that leads outside."""
        if not os.path.lexists(path):  # NFS may answer mkdir of an existing name with EACCES
            with suppress(FileExistsError):
                path.mkdir()
        return os.path.isdir(path) and self._is_inside(path)

    def _is_inside(self, path: Path) -> bool:
        """Hidden names and caches count as outside: a call must not reach .git/hooks through a link."""
        real = Path(os.path.realpath(path))
        return real.is_relative_to(self.path) and all(map(_is_allowed, real.relative_to(self.path).parts))

    def _make_link(self, path: Path, target: str) -> bool:
        """Allows ".." only at the start, since a name before it could become a link. Each step must stay inside."""
        parts = Path(target).parts
        if Path(target).anchor or not all(map(_is_allowed, parts[parts.count(".."):])):
            return False
        steps = itertools.accumulate(parts, Path.joinpath, initial=path.parent)
        if all(map(self._is_inside, steps)):
            with suppress(OSError):  # Windows and some file systems refuse
                path.symlink_to(target)
        return path.is_symlink()

    def _choose_name(self, new: Arrival, path: Path) -> Placed:
        tried = self._try_name(new, path, is_own=True)
        if not tried.verdict.renames:
            return self._describe(path, tried, "")
        conflict = ""
        if tried.displaced:
            conflict = self._rename_for_run(tried.displaced, path, "").conflict
            tried.displaced.temporary.unlink(missing_ok=True)  # not after an error: the fleet may no longer have it
        return self._rename_for_run(new, path, CONFLICTS.get(tried.verdict, conflict))

    def _rename_for_run(self, new: Arrival, own: Path, conflict: str) -> Placed:
        new = new._replace(file=new.file._replace(sent=None))
        paths = map(own.with_name, itertools.islice(_candidates(own.name, new.file.run), 1, None))
        while (tried := self._try_name(new, path := next(paths), is_own=False)).verdict.renames:
            conflict = conflict or CONFLICTS.get(tried.verdict, "")
        return self._describe(path, tried, conflict)._replace(notice="" if conflict else SHARED)

    def _describe(self, path: Path, tried: Tried, conflict: str) -> Placed:
        self._placed.add(path)
        return Placed(path.relative_to(self.path).as_posix(), tried.action, conflict,
                      REPLACED if tried.verdict == Verdict.REPLACE_EARLIER else "")

    def _try_name(self, new: Arrival, path: Path, *, is_own: bool) -> Tried:
        """Carries out the verdict, unless that asks for another name. Only its own name is taken from another file."""
        file = new.file
        with self._ledger.slot(str(path)) as slot:
            if _is_shared(slot.entry, new, path):
                return Tried(Verdict.SHARE)
            if not os.path.lexists(path):
                _carry_out(CREATE, file, new.temporary, path, slot, new.entry)
                self.times.add(path, file, needs_touch=False)
                return Tried(Verdict.REPLACE, CREATE)
            local, size = _digest(path, path.lstat().st_mode), path.lstat().st_size
            is_known = slot.entry and slot.entry.origin != Origin.SHARED and local.startswith(slot.entry.digest.hex())
            old = slot.entry if is_known else None
            facts = self._facts(new, path, local, old)
            if facts.is_writable and not file.target and torn.is_part_of(path, local, new.temporary):
                verdict = Verdict.REPLACE
            else:
                verdict = _verdict_of_call(facts, new, old, size)
            if verdict == Verdict.SHARE and is_own and old:
                slot.entry = old._replace(origin=Origin.SHARED)
                return Tried(verdict, displaced=_displace(path, local, old, file.mode))
            if verdict.renames:
                return Tried(verdict)
            action = REPLACE if verdict.replaces else KEEP
            is_extension = (facts.sent == Sent.LOCAL and file.size > size and not file.target
                            and _starts_with_sent(file, new.temporary, size))
            entry = new.entry._replace(origin=origin_of(facts, verdict, is_extension))
            _carry_out(action, file, new.temporary, path, slot, entry)
            is_recent = old and (old.source == entry.source or _is_newer(old, entry))  # see touch_equal of the C client
            if action != KEEP or facts.is_writable and not is_recent and not path.is_symlink():
                self.times.add(path, file, needs_touch=action == KEEP)
            return Tried(verdict, action)

    def _facts(self, new: Arrival, path: Path, local: str, old: Entry | None) -> Facts:
        """local: the digest of the path. old: its entry, if that has these contents."""
        file, status, writer = new.file, path.lstat(), self._writer(new, path, old) if old else By.USER
        if local == file.digest:
            contents = Contents.EQUAL if status.st_size and not file.target else Contents.NO_DATA
        else:
            contents = Contents.OTHER
        return Facts(writer, contents, Sent.NONE if not file.sent else Sent.LOCAL if file.sent == local else Sent.OTHER,
                     origin=old.origin if old else Origin.UNSENT, is_writable=bool(status.st_mode & stat.S_IWUSR),
                     is_in_zarr=writer == By.OTHER_RUN and is_in_store(path, self.path))

    def _writer(self, new: Arrival, path: Path, old: Entry) -> By:
        if old.source != new.entry.source:
            is_repeat = old.command == new.entry.command and path not in self._placed
            return By.SAME_COMMAND if is_repeat else By.OTHER_COMMAND
        is_same = _is_same_process(old, new.entry) or new.is_rerun and old.run == new.entry.run
        return By.SAME_RUN if is_same else By.OTHER_RUN


def _verdict_of_call(facts: Facts, new: Arrival, old: Entry | None, local_size: int) -> Verdict:
    """Adds what the worker has seen of the calls to the rules of both clients."""
    file, verdict = new.file, verdict_of(facts)
    replace = Verdict.REPLACE if facts.is_writable else Verdict.RENAME_READ_ONLY
    if old and _is_same_process(old, new.entry):  # calls have at most appended in between
        return replace if file.size > local_size and facts.contents == Contents.OTHER else Verdict.KEEP
    if facts.contents == Contents.NO_DATA or facts.sent == Sent.LOCAL and facts.contents == Contents.EQUAL:
        return Verdict.KEEP
    if file.mode == APPENDED:
        if facts.sent == Sent.LOCAL:
            return replace
        if old and old.origin == Origin.UNSENT:
            return Verdict.SHARE
        return verdict if verdict in CONFLICTS else Verdict.RENAME_LOCAL_FILE
    if not old or file.mode != REWRITTEN and not file.target:
        return verdict
    if facts.contents == Contents.EQUAL and not file.has_grown and not old.has_appends:
        return Verdict.KEEP
    if verdict not in (Verdict.REPLACE_EARLIER, Verdict.RENAME_OTHER_COMMAND):
        return verdict
    return Verdict.RENAME_OTHER_COMMAND if _is_newer(old, new.entry) else replace


def _is_shared(stored: Entry | None, new: Arrival, path: Path) -> bool:
    """A part that calls have appended does not take the name either while an earlier sweep's parts are there."""
    if not stored or stored.origin != Origin.SHARED:
        return False
    _, first_part = itertools.islice(_candidates(path.name, stored.run), 2)
    return stored.source == new.entry.source or (new.entry.has_appends and not os.path.lexists(path)
                                                 and os.path.lexists(path.with_name(first_part)))


def _displace(path: Path, digest: str, entry: Entry, mode: str) -> Arrival:
    """Moves the file of this entry to a temporary name. mode: how the other writer has opened its file."""
    status = path.lstat()
    run = entry.run if entry.mark >= MARK_MIN else (entry.mark << 32 | entry.run) >> C_FILE_BITS
    file = Written(path.name, 0, "", run, 0, APPENDED if entry.has_appends else mode, None, digest, status.st_size,
                   target=os.readlink(path) if path.is_symlink() else "")
    return Arrival(file, path.replace(path.with_name(f".millrace-{uuid.uuid4().hex}")), entry)


def _digest(path: Path, mode: int) -> str:
    """Returns "" unless it is a link or a readable file."""
    if stat.S_ISLNK(mode):
        return link_digest(os.readlink(path))
    if not stat.S_ISREG(mode) or not os.access(path, os.R_OK):
        return ""
    with open(path, "rb") as local:
        return hashlib.file_digest(local, "sha256").hexdigest()


def _starts_with_sent(file: Written, path: Path, size: int) -> bool:
    """Whether so many bytes of the path are the sent file."""
    digest = hashlib.sha256()
    with open(path, "rb") as source:
        for block in blocks_of(source, size):
            digest.update(block)
    return digest.hexdigest() == file.sent


def _is_same_process(old: Entry, new: Entry) -> bool:
    return (old.source, old.run, old.mark | 1) == (new.source, new.run, new.mark | 1)


def _is_newer(old: Entry, new: Entry) -> bool:
    return any(new.created) and old.created > new.created


def _created(source: str) -> bytes:
    """The source of a named map is its group's id, a UUID of version 7."""
    return uuid.UUID(source).bytes[:8] if source[13:15] == "-7" else bytes(8)


def _source_key(source: str) -> bytes:
    return hashlib.sha256(source.encode()).digest()[:8]


def _entry(file: Written, command: bytes) -> Entry:
    mark = file.version % 2 ** 31 * 2 + (file.has_grown or file.mode == APPENDED)
    return Entry(bytes.fromhex(file.digest)[:DIGEST_BYTES], _created(file.source), command, Origin.UNSENT,
                 _source_key(file.source), mark if mark >= MARK_MIN else mark + MARK_MIN, file.run)


def _carry_out(action: str, file: Written, new: Path, path: Path, slot: Slot, entry: Entry) -> None:
    old = slot.entry
    has_modes = action != CREATE and not file.target and not path.is_symlink()  # chmod would follow a link
    with suppress(OSError):  # the file system may have no modes
        if has_modes and file.is_executable and not (mode := path.stat().st_mode) & stat.S_IXUSR:
            path.chmod(mode | (mode & 0o444) >> 2)
        if has_modes and action == REPLACE:
            new.chmod(path.stat().st_mode & 0o777 & ~file.closed)
    if has_modes and action == KEEP:
        _close_to_others(path, file.closed)
    if action != KEEP:
        new.replace(path)
    elif old and (not file.target and path.lstat().st_size > file.size
                  or (old.digest, old.source) == (entry.digest, entry.source) and old.run < entry.run):
        return
    slot.entry = entry


def _close_to_others(path: Path, closed: int) -> None:
    """Takes rights away, and never gives any. Not every file system has modes."""
    with suppress(OSError):
        if closed and (mode := path.stat().st_mode) & closed:
            path.chmod(mode & ~closed)


def _is_allowed(part: str, is_file: bool = False) -> bool:
    return (part not in ("", *CACHES) and not hidden_part(part, is_file) and "\0" not in part
            and not (os.name == "nt" and NOT_ON_WINDOWS.search(part)))


def _candidates(name: str, run: int) -> Iterator[str]:
    yield name
    for count in itertools.count(1):
        (stem, extension), middle = os.path.splitext(name), f".run-{run:d}" + f"-{count}" * (count > 1)
        while len(os.fsencode(stem + middle + extension)) > NAME_BYTES:
            stem, extension = (stem[:-1], extension) if len(stem) > 1 else (stem, extension[:-1])
        yield stem + middle + extension
