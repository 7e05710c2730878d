# SPDX-License-Identifier: Apache-2.0
"""Real power cuts: processes die at once, and their file system loses all that was not synced.

The only file system that is ever shut down is the ext4 that a Disk has made, on a loop device of its own.
"""

import contextlib
import fcntl
import os
import shutil
import struct
import subprocess
import tempfile
import uuid
from pathlib import Path

import psutil
import pytest

from harness import eventually, start_time_of
from fleet.process import children_of
from local import Local
from users import IS_ROOT, after_mount

EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
MKFS = shutil.which("mkfs.ext4", path="/usr/sbin:/sbin")
CAN_CUT = bool(IS_ROOT and MKFS and os.path.exists("/dev/loop-control"))
cuts_power = pytest.mark.skipif(not CAN_CUT, reason="needs root, mkfs.ext4 and loop devices")


class Disk:
    """A context manager. `path` is the root of an ext4 with default options.

    A command after the prefix `booted` sees a boot id that changes with each cut.
    """

    def __init__(self, megabytes=1024):
        self._home = Path(tempfile.mkdtemp(prefix="millrace-disk-")).resolve()
        self._image, self.path = self._home / "image", self._home / "root"
        # A sandbox may mount its own /proc only if one without a covered file exists.
        self.booted = after_mount(f"mount -t proc proc '{self._home}/proc'; "
                                  f"mount --bind '{self._home}/boot_id' /proc/sys/kernel/random/boot_id")
        self.path.mkdir()
        (self._home / "proc").mkdir()
        subprocess.run([MKFS, "-q", "-b", "4096", "-m", "0", self._image, f"{megabytes}M"], check=True,
                       stdout=subprocess.DEVNULL)

    def __enter__(self):
        self._mount()
        return self

    def __exit__(self, *_):
        if self.path.is_mount():
            subprocess.run(["umount", "--lazy", self.path], check=True)  # which also frees the loop device
        shutil.rmtree(self._home)

    def cut(self, *pids, others=()):
        """Kills these processes and their descendants, and returns with the disk as the next boot finds it.
        `others` are further disks of the same machine."""
        victims = _freeze(pids)
        try:
            for disk in self, *others:
                disk._shut_down()
        finally:
            for victim in victims:
                with contextlib.suppress(psutil.NoSuchProcess):
                    victim.kill()

        def are_dead():
            _reap_sandboxed()
            return _assert_dead(victims)

        eventually(are_dead, what="all processes dead")
        for disk in self, *others:
            disk._remount()

    def _remount(self):
        subprocess.run(["umount", "--lazy", self.path], check=True)
        # The mount namespace of any other test may still hold the dead file system, and mount would reuse its device.
        subprocess.run(["cp", "--sparse=always", self._image, self._home / "copy"], check=True)
        (self._home / "copy").replace(self._image)
        self._mount()

    def commit_names(self):
        """As ext4 does every 5 s. A cut after it leaves new files empty instead of missing, which is the worse case."""
        with tempfile.NamedTemporaryFile(dir=self.path) as file:
            os.fsync(file.fileno())

    @contextlib.contextmanager
    def full(self):
        """Yields a function that also takes the space that was freed since."""
        def fill():
            for size in 1 << 20, 4096:
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(file.fileno(), file.seek(0, os.SEEK_END), size)

        with tempfile.TemporaryFile(dir=self.path) as file:
            fill()
            yield fill

    def _mount(self):
        (self._home / "boot_id").write_text(f"{uuid.uuid4()}\n")
        subprocess.run(["mount", "-t", "ext4", "-o", "loop", self._image, self.path], check=True)

    def _shut_down(self):
        root = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            device = os.fstat(root).st_dev
            backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
            if not backing.exists() or backing.read_text() != f"{self._image}\n":
                raise RuntimeError(f"{self.path} is not the file system that this test made")
            fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(root)


def _freeze(pids):
    """Stops the processes and their descendants, so that none can react to the death of another. Returns them."""
    roots, frozen = [psutil.Process(pid) for pid in pids], set()
    while found := {one for root in roots for one in (root, *root.children(recursive=True))} - frozen:
        for one in found:
            with contextlib.suppress(psutil.NoSuchProcess):
                one.suspend()
        frozen |= found
    return frozen


def _reap_sandboxed():
    """Reaps the processes of sandboxes that this one has adopted. Until then, PID 1 of their namespace cannot end."""
    for pid in children_of(os.getpid()):
        with contextlib.suppress(FileNotFoundError, PermissionError, ChildProcessError):
            if not os.path.samefile(f"/proc/{pid}/ns/pid", "/proc/self/ns/pid"):
                os.waitpid(pid, os.WNOHANG)


def _assert_dead(processes):
    """Names each survivor and where it waits in the kernel. is_running() notices a pid that was used again."""
    survivors = []
    for one in processes:
        with contextlib.suppress(psutil.NoSuchProcess, FileNotFoundError, ProcessLookupError):
            if start_time_of(one.pid) and one.is_running():
                survivors.append((one.pid, one.name(), one.status(), Path(f"/proc/{one.pid}/wchan").read_text()))
    assert not survivors, survivors
    return True


class LocalOnDisk(Local):
    """`up` with its data and its caches on a Disk. Its output and the user's key are in the folder `outside`."""

    def __init__(self, disk, outside, *arguments, **env):
        self.disk, data = disk, str(disk.path / "fleet")
        super().__init__(outside / "up", *arguments, "--data", data, TMPDIR=str(disk.path), **env)
        self.data, self.command = data, [*disk.booted, *self.command]
        self.config = self._env["XDG_CONFIG_HOME"]

    def cut(self):
        self.disk.cut(self.process.pid)
        self.process.wait()

    def cut_start(self, is_due):
        """Starts it, and cuts the power as soon as is_due()."""
        self.start()
        eventually(lambda: self._is_ready() or is_due(), deadline=120, what="the moment of the cut")
        self.disk.commit_names()
        self.cut()
