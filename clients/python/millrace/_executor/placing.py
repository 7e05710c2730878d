# SPDX-License-Identifier: Apache-2.0
"""Puts a collected file into the local folder, under its own name or beside a file that must stay.

docs/guide/collecting-files.md has the rules; tests/support/collecting.py checks them here and in the C client. Calls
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

from .._pickles.records import Written
from .._worker.gathering import blocks_of
from .._worker.watching import APPENDED, REWRITTEN
from .ledger import DIGEST_BYTES, Entry, Ledger, Slot

NAME_BYTES = 255
NOT_ON_WINDOWS = re.compile(r"[\\:]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d) *(\.|$)", re.IGNORECASE)

CREATE, KEEP, REPLACE = "create", "keep", "replace"
# Why a file gets another name, and the remedy.
TWO_CALLS = "several calls wrote different files of that name. Give each call a name of its own"
LOCAL_FILE = ("what has that name here is read-only, or is not what was sent or last collected. Remove it first, or "
              "collect into another folder")
PARTIAL = ("calls may have appended to it, and each process on the workers has only its own part. Join the parts, or "
           "give each call a name of its own")
KEPT_COPY = "the file of that name is from an earlier conflict. Delete the copies that you do not need"
# What may be lost although a file has its own name.
EQUAL_APPENDS = ("several calls added the same text to their copies of {}, which has it only once. Return the text, or "
                 "give each call a file of its own.")
NEWER_JOB = ("{} came from a newer job and is now replaced, as further files may be. To keep both, collect each into "
             "its own folder.")
EARLIER_MAP = ("{} came from earlier calls and is now replaced, as further files may be. If C code or a child process "
               "appends to it, send it with files=, or give each map a file of its own.")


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
        self._sources: set[bytes] = set()  # of the files that were placed
        weakref.finalize(self, self._ledger.close).atexit = False  # calls may still end at exit

    def place(self, file: Written, blocks: Iterable[bytes], is_rerun: bool = False) -> Placed:
        """is_rerun: it replaces the file of the same call. Raises OSError."""
        *above, name = parts = file.name.split("/")
        if not all(map(_is_allowed, parts if name else above)):
            raise OSError(f"{file.name!r} is no name for a collected file")
        folder, cause = self.path, ""
        folder.mkdir(parents=True, exist_ok=True)
        for part in above:
            entered = next(folder / one for one in _candidates(part, file.run) if self._make_folder(folder / one))
            folder, cause = entered.resolve(), cause if entered.name == part else LOCAL_FILE
        if not name:
            return Placed(folder.relative_to(self.path).as_posix(), CREATE, cause)
        new, mode = folder / f".millrace-{uuid.uuid4().hex}", 0o777 if file.is_executable else 0o666
        entry = _entry(file)
        try:
            with open(new, "xb", opener=lambda path, flags: os.open(path, flags, mode)) as target:
                target.writelines(blocks)
            for path in (folder / one for one in _candidates(name, file.run)):
                with self._ledger.slot(str(path)) as slot:
                    action = self._decide(file, path, slot.entry, entry, is_rerun)
                    # What was kept in a conflict may only grow.
                    if action in (CREATE, KEEP) or action == REPLACE and (not cause or _is_version(slot.entry, entry)):
                        entry = entry._replace(extends_sent=_extends_sent(file, new, path) if action == REPLACE else
                                               action == KEEP and _repeats_append(slot.entry, entry))
                        loss = self._loss(action, file, path, slot.entry, entry)
                        _carry_out(action, file, new, path, slot, entry)
                        break
                file = file._replace(sent=None)
                cause = KEPT_COPY if action == REPLACE and path.name == name else cause or action
        finally:
            new.unlink(missing_ok=True)
        self.recent.add(path)
        self._sources.add(entry.source)
        return Placed(path.relative_to(self.path).as_posix(), action, cause, loss)

    def _make_folder(self, path: Path) -> bool:
        """Returns False if something else has its name, such as a link that leads outside."""
        with suppress(FileExistsError):
            path.mkdir()
        return (os.path.isdir(path) and (real := path.resolve()).is_relative_to(self.path)
                and all(map(_is_allowed, real.relative_to(self.path).parts)))

    def _decide(self, file: Written, path: Path, old: Entry | None, new: Entry, is_rerun: bool) -> str:
        """Returns an action, or why the file cannot have this path."""
        if not os.path.lexists(path):
            return CREATE
        if not stat.S_ISREG((status := path.lstat()).st_mode) or not os.access(path, os.R_OK):
            return LOCAL_FILE
        with open(path, "rb") as local:
            digest = hashlib.file_digest(local, "sha256").digest()[:DIGEST_BYTES]
        replace = REPLACE if status.st_mode & stat.S_IWUSR else LOCAL_FILE
        is_sent = _is_sent(file, digest)
        if not old or old.digest != digest:
            return KEEP if digest == new.digest else replace if is_sent else LOCAL_FILE
        if _is_version(old, new):
            return KEEP if status.st_size >= file.size else replace
        if digest == new.digest and not (new.mark & 1 and file.size and not is_sent):
            return KEEP
        if old.source == new.source and (old.mark | new.mark) & 1:
            return replace if is_sent and file.mode == APPENDED else PARTIAL
        if old.source == new.source:
            return replace if is_rerun and old.run == new.run else TWO_CALLS
        return replace if is_sent or not self._may_be_partial(file, path, old) else PARTIAL

    def _may_be_partial(self, file: Written, path: Path, old: Entry) -> bool:
        """Whether a local call might have kept what earlier calls wrote there."""
        if file.mode == REWRITTEN:
            return file.has_grown and path in self.recent
        return file.mode == APPENDED or file.has_grown or bool(old.mark & 1) or path in self.recent

    def _loss(self, action: str, file: Written, path: Path, old: Entry | None, new: Entry) -> str:
        if not old or _is_sent(file, old.digest):
            return ""
        if action == KEEP and new.extends_sent and old.run != new.run:
            return EQUAL_APPENDS
        if action != REPLACE or old.source == new.source or _starts_with_sent(file, path, path.stat().st_size):
            return ""
        if any(new.created) and old.created > new.created:
            return NEWER_JOB
        return EARLIER_MAP if file.mode != REWRITTEN and old.source in self._sources else ""


def _is_sent(file: Written, digest: bytes) -> bool:
    return (file.sent or "").startswith(digest.hex())


def _starts_with_sent(file: Written, path: Path, size: int) -> bool:
    """Whether so many bytes of the path are the sent file."""
    if not file.sent:
        return False
    digest = hashlib.sha256()
    with open(path, "rb") as source:
        for block in blocks_of(source, size):
            digest.update(block)
    return digest.hexdigest() == file.sent


def _extends_sent(file: Written, new: Path, path: Path) -> bool:
    return file.size > (size := path.stat().st_size) and _starts_with_sent(file, new, size)


def _repeats_append(old: Entry | None, new: Entry) -> bool:
    return old is not None and old.extends_sent and (old.digest, old.source) == (new.digest, new.source)


def _is_version(old: Entry | None, new: Entry) -> bool:
    """Whether both are one file of one process, to which calls have at most appended."""
    return old is not None and (old.source, old.run, old.mark | 1) == (new.source, new.run, new.mark | 1)


def _created(source: str) -> bytes:
    """The source of a named map is its group's id, a UUID of version 7."""
    return uuid.UUID(source).bytes[:8] if source[13:15] == "-7" else bytes(8)


def _entry(file: Written) -> Entry:
    """The mark has the version, and in its lowest bit whether calls have appended."""
    mark = file.version % 2 ** 31 * 2 + (file.has_grown or file.mode == APPENDED)
    return Entry(bytes.fromhex(file.digest)[:DIGEST_BYTES], _created(file.source), b"", False,
                 hashlib.sha256(file.source.encode()).digest()[:8], mark, file.run)


def _carry_out(action: str, file: Written, new: Path, path: Path, slot: Slot, entry: Entry) -> None:
    old = slot.entry
    with suppress(OSError):  # the file system may have no modes
        if action != CREATE and file.is_executable and not (mode := path.stat().st_mode) & stat.S_IXUSR:
            path.chmod(mode | (mode & 0o444) >> 2)
        if action == REPLACE:
            new.chmod(path.stat().st_mode & 0o777)
    if action != KEEP:
        new.replace(path)
    elif old and (path.stat().st_size > file.size
                  or (old.digest, old.source) == (entry.digest, entry.source) and old.run < entry.run):
        return
    slot.entry = entry


def _is_allowed(part: str) -> bool:
    return (part not in ("", "__pycache__") and not part.startswith(".") and "\0" not in part
            and not (os.name == "nt" and NOT_ON_WINDOWS.search(part)))


def _candidates(name: str, run: int) -> Iterator[str]:
    yield name
    for count in itertools.count(1):
        (stem, extension), middle = os.path.splitext(name), f".run-{run:d}" + f"-{count}" * (count > 1)
        while len(os.fsencode(stem + middle + extension)) > NAME_BYTES:
            stem, extension = (stem[:-1], extension) if len(stem) > 1 else (stem, extension[:-1])
        yield stem + middle + extension
