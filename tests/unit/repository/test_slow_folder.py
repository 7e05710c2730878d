# SPDX-License-Identifier: Apache-2.0
"""The fixture slow_folder. If it missed calls, the tests that count them would pass for no reason."""

import mmap
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import eventually


def test_each_call_is_recorded_with_its_thread_also_when_repeated(slow_folder):
    file = Path(slow_folder.path, "folder", "file")
    file.parent.mkdir()
    fd = os.open(file, os.O_RDWR | os.O_CREAT)
    calls = [lambda: os.pwrite(fd, b"bytes", 0), lambda: os.pread(fd, 5, 0), lambda: os.fstat(fd), file.stat,
             lambda: os.fstatvfs(fd), lambda: os.fsync(fd), lambda: os.utime(fd), lambda: os.close(os.dup(fd)),
             lambda: os.posix_fallocate(fd, 0, 5), file.parent.stat, file.with_name("missing").exists,
             lambda: os.listdir(file.parent), lambda: os.access(file.parent, os.W_OK)]
    for call in calls * 2:
        slow_folder.forget_calls()
        call()
        assert {made.tid for made in slow_folder.calls(os.getpid())} == {threading.get_native_id()}
    os.close(fd)


def test_a_removed_file_can_be_mapped(slow_folder):
    file = Path(slow_folder.path, "file")
    file.write_bytes(b"bytes" * 500_000)
    file.with_name("link").hardlink_to(file)
    with file.rename(file.with_name("renamed")).open("rb") as opened:
        for name in os.listdir(slow_folder.path):
            file.with_name(name).unlink()
        assert not os.listdir(slow_folder.backing)
        with mmap.mmap(opened.fileno(), 0, mmap.MAP_PRIVATE) as mapped:
            assert mapped[:] == b"bytes" * 500_000


def test_calls_hang_side_by_side_until_the_release(slow_folder):
    with ThreadPoolExecutor(8) as threads, slow_folder.hanging():
        answers = [threads.submit(os.path.exists, f"{slow_folder.path}/{name}") for name in range(8)]
        eventually(lambda: len(slow_folder.waiting(os.getpid())) == 8)
        assert not any(answer.done() for answer in answers)
    assert not slow_folder.waiting() and not slow_folder.loop_calls(os.getpid())


def test_a_process_that_hangs_can_be_killed(slow_folder):
    with slow_folder.hanging():
        process = subprocess.Popen(["stat", slow_folder.path])
        eventually(lambda: slow_folder.loop_calls(process.pid))
        process.kill()
        eventually(process.poll)
