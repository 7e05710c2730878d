# SPDX-License-Identifier: Apache-2.0
"""The private folder of one `join`, below TMPDIR. It has the worker's key, its lists, and all its caches.

Its owner holds a flock on it. The next `join` on the host removes a folder whose owner was killed.
Some cleaners of TMPDIR heed no lock, so the owner also puts back what the worker needs.
"""

import contextlib
import fcntl
import os
import shutil
import socket
import stat
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from fleet import machine
from fleet.access.program_access import write_private
from fleet.folder import Refused

SCRATCH = "tmp"  # made once the lock is held
ON_DISK = "/var/tmp"  # noqa: S108 - the folder in it is private


class PrivateFolder:
    """locks: takes the folder's lock."""

    def __init__(self, path: Path, locks: contextlib.ExitStack) -> None:
        self.path, self._locks = path, locks
        self._owner = path.lstat().st_uid  # NFS may map ours to another
        self._parent_mode = stat.S_IMODE(path.parent.stat().st_mode)
        self._texts: dict[Path, str] = {}
        self._lock()

    def write(self, name: str, text: str) -> str:
        """Returns the path of the new file."""
        self._texts[self.path / name] = text
        write_private(str(self.path / name), text)
        return str(self.path / name)

    def restore(self) -> bool:
        """Returns whether it has written files again. Raises Refused if the folder's name is no longer ours."""
        try:
            if not self.path.parent.exists():
                self.path.parent.mkdir(mode=0o700)
                self.path.parent.chmod(self._parent_mode)
            if not os.path.lexists(self.path):
                self.path.mkdir(mode=0o700)
                self._lock()
            if not self.is_ours():
                raise Refused(f"{self.path} was removed, and something else has its name; set TMPDIR to a folder "
                              "that nothing cleans")
            (self.path / SCRATCH).mkdir(exist_ok=True)
            missing = [path for path in self._texts if not path.exists()]
            for path in missing:
                write_private(str(path), self._texts[path])
        except OSError:  # the cleaner is still at work, or the disk is full; the next call tries again
            return False
        return bool(missing)

    def is_ours(self) -> bool:
        """Raises OSError if it is missing."""
        found = self.path.lstat()
        return stat.S_ISDIR(found.st_mode) and found.st_uid == self._owner

    def _lock(self) -> None:
        with contextlib.suppress(OSError):  # on a file system without locks, no other `join` gets one either
            self._locks.enter_context(_locked(self.path))


def avoid_memory(warn: Callable[[str], None]) -> None:
    """Moves the default of TMPDIR from a tmpfs to a disk, if that is no smaller. Files in memory count for no job."""
    usual = tempfile.gettempdir()
    if not _is_in_memory(usual):
        return
    if (not any(map(os.environ.get, ("TMPDIR", "TEMP", "TMP"))) and os.access(ON_DISK, os.W_OK | os.X_OK)
            and not _is_in_memory(ON_DISK) and not os.statvfs(ON_DISK).f_flag & os.ST_NOEXEC
            and shutil.disk_usage(ON_DISK).free >= min(shutil.disk_usage(usual).free, machine.memory())):
        tempfile.tempdir = ON_DISK
    else:
        warn(f"{usual} is in memory, so the files of one job can leave too little for the others; set TMPDIR to a "
             "folder on a disk")


@contextlib.contextmanager
def private_folder() -> Iterator[PrivateFolder]:
    prefix = f"millrace-join-{socket.gethostname()}."  # hosts may share TMPDIR, but not the locks of its folders
    for other in Path(tempfile.gettempdir()).glob(prefix + "?" * 8):
        with contextlib.suppress(OSError):
            if other.lstat().st_uid == os.geteuid() and (other / SCRATCH).exists():
                with _locked(other):
                    _remove(other)
    path = Path(tempfile.mkdtemp(prefix=prefix))
    with contextlib.ExitStack() as locks:
        folder = PrivateFolder(path, locks)
        try:
            (path / SCRATCH).mkdir()
            yield folder
        finally:
            with contextlib.suppress(FileNotFoundError):
                if folder.is_ours():
                    _remove(path)


@contextlib.contextmanager
def _locked(path: Path) -> Iterator[None]:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


def _is_in_memory(folder: str) -> bool:
    number = os.stat(folder).st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    return any(line.split()[2] == device and line.partition(" - ")[2].startswith(("tmpfs ", "ramfs "))
               for line in Path("/proc/self/mountinfo").read_text(encoding="utf-8", errors="replace").splitlines())


def _remove(path: Path) -> None:
    """The secrets go first, since a large cache takes a while. Caches have read-only folders, and jobs deep ones."""
    for file in path.glob("*"):
        if file.is_file():
            file.unlink(missing_ok=True)
    for command in ("chmod", "-Rf", "u+rwX"), ("rm", "-rf"):
        subprocess.run([*command, path], env={"PATH": os.defpath}, check=False, start_new_session=True)
