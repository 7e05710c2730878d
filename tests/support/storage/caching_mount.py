# SPDX-License-Identifier: Apache-2.0
"""Shows a folder through FUSE, as a host would see it that remembers missing names. Usage: CACHE FOLDER MOUNT_POINT

    fuse   the kernel's own cache remembers them
    nfs    a mock of Linux's NFS client: it remembers them until it reads their folder's attributes again

Nothing expires during a test.
"""

import errno
import os
import sys
from collections import defaultdict

import fusepy

DAY = 86400


def fields(record, prefix):
    return {name: getattr(record, name) for name in dir(record) if name.startswith(prefix)}


class Mount(fusepy.Operations):
    mkdir, unlink, utimens, open = os.mkdir, os.unlink, os.utime, os.open

    def __init__(self, folder, is_nfs):
        self.folder, self.is_nfs = folder, is_nfs
        self.missing = defaultdict(set)  # by folder

    def __call__(self, operation, path, *arguments):
        path = (self.folder + (path or "")).rstrip("/")
        if operation in ("create", "link", "mkdir"):
            self.missing[os.path.dirname(path)].discard(path)
        return super().__call__(operation, path, *arguments)

    def getattr(self, path, fh=None):
        self.missing.pop(path, None)
        missing = self.missing[os.path.dirname(path)]
        if self.is_nfs and not os.path.lexists(path):
            missing.add(path)
        if path in missing:
            raise fusepy.FuseOSError(errno.ENOENT)
        return fields(os.lstat(path), "st_")

    def statfs(self, path):
        return fields(os.statvfs(path), "f_")

    def readdir(self, path, fh):
        return os.listdir(path)

    def create(self, path, mode, fi=None):
        return os.open(path, os.O_RDWR | os.O_CREAT, mode)

    def link(self, target, source):
        os.link(self.folder + source, target)

    def read(self, path, size, offset, fh):
        return os.pread(fh, size, offset)

    def write(self, path, data, offset, fh):
        return os.pwrite(fh, data, offset)

    def release(self, path, fh):
        os.close(fh)


if __name__ == "__main__":
    cache, shown, mount_point = sys.argv[1:]
    fusepy.FUSE(Mount(shown, cache == "nfs"), mount_point, foreground=True, nothreads=True, hard_remove=True,
                attr_timeout=DAY, entry_timeout=DAY, negative_timeout=DAY if cache == "fuse" else 0)
