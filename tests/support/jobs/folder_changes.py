# SPDX-License-Identifier: Apache-2.0
"""A job's program: prints all that it can see of its working directory as JSON, and then makes changes to it.

Usage: folder_changes.py SEED CHANGE..
"""

import contextlib
import ctypes
import fcntl
import hashlib
import json
import mmap
import os
import random
import shutil
import stat
import struct
import subprocess
import sys
from pathlib import Path

GETFLAGS, SETFLAGS, NODUMP = 0x80086601, 0x40086602, 0x40
GET_HINT, SET_HINT = 1035, 1036
ACL = struct.pack("<I" + "HHI" * 3, 2, 1, 6, 0xffffffff, 4, 6, 0xffffffff, 32, 6, 0xffffffff)
FILES = ["top", ".hidden", "empty", "a/1", "a/2", "a/deep/1", "b/1", "b/2", "b/deep/1", "many/7"]
FOLDERS = [".", "a", "b", "a/deep", "many", "void"]


@contextlib.contextmanager
def opened(path, flags=os.O_RDONLY):
    fd = os.open(path, flags | os.O_NOATIME)
    try:
        yield fd
    finally:
        os.close(fd)


@contextlib.contextmanager
def rest_of_last_page(path):
    """The bytes that a shared mapping has beyond the end of the file."""
    with opened(path, os.O_RDWR) as fd, mmap.mmap(fd, 0) as mapped:
        end = ctypes.addressof(ctypes.c_char.from_buffer(mapped)) + len(mapped)
        yield (ctypes.c_ubyte * (-len(mapped) % mmap.PAGESIZE)).from_address(end)


def describe(path, seen, times):
    s = os.lstat(path)
    seen[path] = one = [s.st_mode, s.st_nlink, s.st_size, s.st_uid, s.st_gid]
    times.setdefault(s.st_ino, [path, s.st_atime_ns, s.st_mtime_ns])
    one.append(times[s.st_ino][0])
    if stat.S_ISLNK(s.st_mode):
        one.append(os.readlink(path))
        return
    with opened(path) as fd:
        one += [{name: os.getxattr(fd, name).hex() for name in os.listxattr(fd)},
                fcntl.fcntl(fd, GET_HINT, bytes(8)).hex()]
        with contextlib.suppress(OSError):
            one.append(fcntl.ioctl(fd, GETFLAGS, bytes(8)).hex())
        if stat.S_ISREG(s.st_mode):
            one.append(hashlib.sha256(os.read(fd, s.st_size)).hexdigest())
            with contextlib.suppress(ValueError), rest_of_last_page(path) as rest:  # an empty file has no page
                one.append(sum(bytes(rest)))
            return
        one.append(names := os.listdir(fd))
    for name in sorted(set(names) - {"tool"}):  # Python has just read that folder and this file
        describe(f"{path}/{name}", seen, times)


def write_in_place(path):
    with opened(path, os.O_WRONLY) as fd:
        os.write(fd, b"!")


def write_and_restore_times(path):
    before = os.stat(path)
    write_in_place(path)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def write_mapped(path):
    """On tmpfs the read maps the page for writing too, and no time changes."""
    with opened(path, os.O_RDWR) as fd, mmap.mmap(fd, 0) as mapped:
        mapped[0] ^= 1


def write_beyond_end(path):
    with rest_of_last_page(path) as rest:
        rest[-1] ^= 1


def write_through_link(path):
    os.link(path, "../other")
    write_and_restore_times("../other")
    os.remove("../other")


def replace_by_equal(path):
    shutil.copy2(path, "../new")
    write_and_restore_times("../new")
    os.replace("../new", path)


def set_flag(path):
    with opened(path) as fd:
        flags = struct.unpack("l", fcntl.ioctl(fd, GETFLAGS, bytes(8)))[0]
        fcntl.ioctl(fd, SETFLAGS, struct.pack("l", flags | NODUMP))


def set_hint(path):
    with opened(path) as fd:
        fcntl.fcntl(fd, SET_HINT, struct.pack("Q", 3))


def swap(one, other):
    for old, new in (one, "../swapped"), (other, one), ("../swapped", other):
        os.rename(old, new)


def grow_and_empty(folder):
    names = [Path(folder, f"{number:0200}") for number in range(60)]
    for step in Path.touch, Path.unlink:
        for name in names:
            step(name)


def add_closed_tree(folder):
    os.makedirs(f"{folder}/new/deep")
    Path(folder, "new/deep/file").touch()
    os.chmod(f"{folder}/new/deep", 0)


def replace(path, make):
    os.rename(path, "../old")
    make(path)


def add_and_restore_times(folder):
    before = os.stat(folder)
    Path(folder, ".added").write_text("!")
    os.utime(folder, ns=(before.st_atime_ns, before.st_mtime_ns))


OF_FILES = {
    "read": lambda path: Path(path).read_bytes(), "write": write_in_place, "restored-times": write_and_restore_times,
    "through-link": write_through_link, "replaced": replace_by_equal, "removed": os.remove,
    "truncated": lambda path: os.truncate(path, 1), "linked": lambda path: os.link(path, "a/link"),
    "renamed": lambda path: os.rename(path, "b/2"), "swapped": lambda path: swap(path, "a/2"),
    "to-folder": lambda path: replace(path, add_closed_tree), "to-pipe": lambda path: replace(path, os.mkfifo),
    "to-symlink": lambda path: replace(path, lambda name: os.symlink("/dev/null", name)), "hint": set_hint,
    "beyond-end": write_beyond_end,
}
OF_FOLDERS = {
    "listed": os.listdir, "added": add_and_restore_times, "tree": add_closed_tree, "grown": grow_and_empty,
    "default-acl": lambda path: os.setxattr(path, "system.posix_acl_default", ACL),
    "gone": lambda path: os.rename(path, "../gone"), "emptied": lambda path: replace(path, os.mkdir),
    "folder-to-symlink": lambda path: replace(path, lambda name: os.symlink("b", name)),
}
OF_BOTH = {
    "mode": lambda path: os.chmod(path, 0o1750), "closed": lambda path: os.chmod(path, 0), "flag": set_flag,
    "times": lambda path: os.utime(path, (1, 2)), "attribute": lambda path: os.setxattr(path, "user.a", b"!"),
    "acl": lambda path: os.setxattr(path, "system.posix_acl_access", ACL),
}
# By name: the function, and the paths that it may get.
CHANGES = {
    **{name: (change, FILES) for name, change in OF_FILES.items()},
    **{name: (change, FOLDERS) for name, change in OF_FOLDERS.items()},
    **{f"file-{name}": (change, FILES) for name, change in OF_BOTH.items()},
    **{f"folder-{name}": (change, FOLDERS) for name, change in OF_BOTH.items()},
    "mapped": (write_mapped, [name for name in FILES if name != "empty"]),
    "swapped-folders": (lambda path: swap(path, "b"), ["a"]),
    "symlink": (lambda path: replace(path, lambda name: os.symlink("a/2", name)), ["symlink"]),
    "followed": (os.stat, ["symlink"]),
    "twin-read": (OF_FILES["read"], ["a/twin"]), "twin-written": (write_and_restore_times, ["a/twin"]),
    "twin-removed": (os.remove, ["a/twin", "b/twin"]),
    "work": (lambda path: replace(path, os.mkdir), ["../work"]),
    "background": (lambda path: subprocess.Popen(f"while :; do echo >> {path}; done", shell=True,
                                                 stdout=subprocess.PIPE), ["top"]),
}

if __name__ == "__main__":
    found, found_times, dice, made = {}, {}, random.Random(sys.argv[1]), []
    copy = os.stat("anchor").st_ctime_ns
    describe(".", found, found_times)
    for chosen in sys.argv[2:]:
        with contextlib.suppress(OSError, ValueError):  # the sandbox, or an earlier change, may prevent it
            CHANGES[chosen][0](dice.choice(CHANGES[chosen][1]))
            made.append(chosen)
    print(json.dumps({"copy": copy, "seen": found, "times": sorted(found_times.values()), "made": made}))
