# SPDX-License-Identifier: Apache-2.0
"""The private folder of one `join`, below TMPDIR. It has the worker's key, its lists, and all its caches.

Its owner holds a flock on it. The next `join` on the host removes a folder whose owner was killed.
"""

import contextlib
import fcntl
import os
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

SCRATCH = "tmp"  # made once the lock is held


@contextlib.contextmanager
def private_folder() -> Iterator[Path]:
    prefix = f"millrace-join-{socket.gethostname()}."  # hosts may share TMPDIR, but not the locks of its folders
    for other in Path(tempfile.gettempdir()).glob(prefix + "?" * 8):
        with contextlib.suppress(OSError):
            if other.lstat().st_uid == os.geteuid() and (other / SCRATCH).exists():
                with _locked(other):
                    _remove(other)
    path = Path(tempfile.mkdtemp(prefix=prefix))
    with contextlib.ExitStack() as lock:
        with contextlib.suppress(OSError):  # on a file system without locks, no other `join` gets one either
            lock.enter_context(_locked(path))
        try:
            (path / SCRATCH).mkdir()
            yield path
        finally:
            _remove(path)


@contextlib.contextmanager
def _locked(path: Path) -> Iterator[None]:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


def _remove(path: Path) -> None:
    """The secrets go first, since a large cache takes a while. Caches have read-only folders, and jobs deep ones."""
    for file in path.glob("*"):
        if file.is_file():
            file.unlink()
    for command in ("chmod", "-Rf", "u+rwX"), ("rm", "-rf"):
        subprocess.run([*command, path], env={"PATH": os.defpath}, check=False, start_new_session=True)
