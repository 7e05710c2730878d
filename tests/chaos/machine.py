# SPDX-License-Identifier: Apache-2.0
"""Where the fleet of a run keeps its files: as root on two disks whose power can be cut, otherwise in folders."""

import contextlib
import os
import subprocess

from power import CAN_CUT, Disk
from slow_folder import SlowFolder

DATA_MB, BLOB_MB = 2048, 112  # blobs have a disk of their own, which a fault fills


class Machine(contextlib.ExitStack):
    """`data` is for the servers and the workers' caches. A command after the prefix `booted` sees its boot id.

    Gateways and workers see the folder `blobs` at `shared`. If it `may_hang`, that is the mount `slow_folder`."""

    def __init__(self, folder, may_hang=False):
        super().__init__()
        self.data, self.blobs, self.booted = folder, os.path.join(folder, "blobs"), ()
        if CAN_CUT:
            self._data_disk, self.blob_disk = (self.enter_context(Disk(size)) for size in (DATA_MB, BLOB_MB))
            self.data, self.blobs = str(self._data_disk.path), str(self.blob_disk.path / "blobs")
            self.booted = self._data_disk.booted
        os.makedirs(self.blobs)
        self.shared, self.slow_folder = self.blobs, None
        if may_hang:
            self.slow_folder = self.enter_context(SlowFolder(self.blobs, os.path.join(folder, "shared")))
            self.shared = self.slow_folder.path

    def sync(self):
        subprocess.run(["sync", "--file-system", self.data], check=True)

    def cut_power(self, programs):
        self.blob_disk.cut(*(running.pid for running in programs if running.is_alive()), others=[self._data_disk])
        for running in programs:
            running.process.kill()  # reaps it
        if self.slow_folder:
            self.slow_folder.remount()
