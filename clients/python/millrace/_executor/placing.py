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
import uuid
import weakref
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from .. import _durable
from .._pickles.records import Written
from .._worker.gathering import blocks_of, link_digest
from .._worker.watching import APPENDED
from ..packer.hidden import CACHES, hidden_part
from . import torn
from .ledger import DIGEST_BYTES, MARK_MIN, Entry, Ledger, Origin, Slot
from .times import FileTimes
from .verdict import By, Contents, Facts, Sent, Verdict, origin_of, verdict_of

NAME_BYTES = 255
NOT_ON_WINDOWS = re.compile(r"[\\:]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d) *(\.|$)", re.IGNORECASE)

CREATE, KEEP, REPLACE = "create", "keep", "replace"
# Why a file gets another name, and the remedy.
LOCAL_FILE = ("what has that name here is a link, is read-only, or is not what was sent or last collected. Remove it "
              "first, or collect into another folder")
CAUSES = {
    Verdict.RENAME_TWO_RUNS: "several calls wrote different files of that name. Give each call a name of its own",
    Verdict.RENAME_LOCAL_FILE: LOCAL_FILE,
    Verdict.RENAME_READ_ONLY: LOCAL_FILE,
    Verdict.RENAME_KEPT_COPY:
        "the file of that name is from an earlier conflict. Delete the copies that you do not need",
    Verdict.RENAME_PARTIAL:
        "calls may have appended to it, and each process on the workers has only its own part. Join the parts, or "
        "give each call a name of its own",
    Verdict.RENAME_CHANGED:
        "it was changed by another job after it was sent to this one. Merge them; jobs that overlap need their own "
        "file names",
}
# What may be lost although a file has its own name.
LOSSES = {
    Verdict.KEEP_EQUAL_APPENDS:
        "several calls added the same text to their copies of {}, which has it only once. Return the text, or give "
        "each call a file of its own.",
    Verdict.REPLACE_NEWER_JOB:
        "{} came from a newer job and is now replaced, as further files may be. To keep both, collect each into its "
        "own folder.",
    Verdict.REPLACE_EARLIER_JOB:
        "{} came from earlier calls and is now replaced, as further files may be. If C code or a child process "
        "appends to it, send it with files=, or give each map a file of its own.",
}
BAD_LINK = ("the link {} is not collected, because it is absolute or leads out, its target is hidden, or the "
            "folder cannot have links. Write a copy instead.")


class Placed(NamedTuple):
    name: str
    action: str
    cause: str  # why it has another name; "" if it has its own
    loss: str = ""  # a warning, with {} for the path


class Folder:
    """Not thread-safe. recent: the paths that were placed; a file that a call may have appended to replaces none."""

    def __init__(self, path: Path) -> None:
        self.path, self._ledger = path, Ledger()
        self.recent: set[Path] = set()
        self.times = FileTimes()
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
            for path in (folder / one for one in _candidates(name, file.run)):
                action, verdict = self._try_name(file, new, path, bool(cause), is_rerun)
                if not verdict.renames:
                    break
                file, cause = file._replace(sent=None), CAUSES[verdict] if path.name == name else cause
        finally:
            new.unlink(missing_ok=True)
        self.recent.add(path)
        return Placed(path.relative_to(self.path).as_posix(), action, cause, LOSSES.get(verdict, ""))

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

    def _try_name(self, file: Written, new: Path, path: Path, is_renamed: bool, is_rerun: bool) -> tuple[str, Verdict]:
        """Returns the action, which is carried out unless the verdict asks for another name."""
        entry, action, verdict = _entry(file), CREATE, Verdict.REPLACE
        may_touch = False  # an equal file, as in touch_equal of the C client
        with self._ledger.slot(str(path)) as slot:
            if os.path.lexists(path):
                local = _digest(path, path.lstat().st_mode)
                facts = self._facts(file, path, local, slot.entry, is_renamed, is_rerun)
                is_torn = facts.is_writable and not file.target and torn.is_part_of(path, local, new)
                verdict = Verdict.REPLACE if is_torn else verdict_of(facts)
                action = REPLACE if verdict.replaces else KEEP
                may_touch = facts.is_writable and facts.writer in (By.USER, By.EARLIER_JOB) and not path.is_symlink()
                is_extension = ((facts.sent, facts.contents) == (Sent.LOCAL, Contents.LONGER) and not file.target
                                and _starts_with_sent(file, new, path.lstat().st_size))
                entry = entry._replace(origin=origin_of(facts, is_extension))
            if not verdict.renames:
                _carry_out(action, file, new, path, slot, entry)
                if action != KEEP or may_touch:
                    self.times.add(path, file, needs_touch=action == KEEP)
        return action, verdict

    def _facts(self, file: Written, path: Path, local: str, stored: Entry | None, is_renamed: bool,
               is_rerun: bool) -> Facts:
        """local: the digest of the path."""
        status = path.lstat()
        old = stored if stored and local.startswith(stored.digest.hex()) else None
        if local == file.digest:
            contents = Contents.EQUAL if status.st_size else Contents.BOTH_EMPTY
        else:
            contents = Contents.LONGER if file.size > status.st_size else Contents.OTHER
        return Facts(writer=_writer(old, _entry(file), is_rerun) if old else By.USER, contents=contents,
                     sent=Sent.NONE if not file.sent else Sent.LOCAL if file.sent == local else Sent.OTHER,
                     opened=file.mode, origin=old.origin if old else Origin.UNSENT,
                     had_appends=bool(old and old.has_appends), is_writable=bool(status.st_mode & stat.S_IWUSR),
                     is_renamed=is_renamed, has_grown=file.has_grown, is_recent=path in self.recent)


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


def _writer(old: Entry, new: Entry, is_rerun: bool) -> By:
    if old.source != new.source:
        return By.NEWER_JOB if any(new.created) and old.created > new.created else By.EARLIER_JOB
    if (old.run, old.mark | 1) == (new.run, new.mark | 1):
        return By.SAME_PROCESS
    return By.SAME_RUN if is_rerun and old.run == new.run else By.OTHER_RUN


def _created(source: str) -> bytes:
    """The source of a named map is its group's id, a UUID of version 7."""
    return uuid.UUID(source).bytes[:8] if source[13:15] == "-7" else bytes(8)


def _source_key(source: str) -> bytes:
    return hashlib.sha256(source.encode()).digest()[:8]


def _entry(file: Written) -> Entry:
    mark = file.version % 2 ** 31 * 2 + (file.has_grown or file.mode == APPENDED)
    return Entry(bytes.fromhex(file.digest)[:DIGEST_BYTES], _created(file.source), b"", Origin.UNSENT,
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
