# SPDX-License-Identifier: Apache-2.0
"""What a fleet at rest must not have: processes of dead programs, folders of ended commands, old half-written blobs,
and more and more descriptors or memory."""

import glob
import os
import statistics
import time

import psutil

from fleet.process import children_of
from harness import patience
from report import Finding

DESCRIPTORS = 24  # that a program at rest may have more than when it was first at rest: of executors that rest, too
GROWTH = 1.5  # memory, against the first time
GROWTH_BYTES = 32 << 20
DRAFT_SECONDS = 900  # a blob that somebody still writes is younger
CLEAN_SECONDS = 15  # programs clean up after a job has ended, and after their start
ROWS = 20  # of the series, from which on a trend can be told


class Leftovers:
    """Asked after each burst, when the fleet is quiet."""

    def __init__(self, stage):
        self._stage = stage
        self._first = {}  # process -> descriptors and memory, when it was first at rest
        self._series = []  # (keys of Redis that do not expire, bytes of all programs)

    def look(self):
        """The findings that last."""
        start = time.monotonic()
        while left := [*self._strangers(), *self._files(), *self._growth()]:
            if time.monotonic() > start + CLEAN_SECONDS * patience():
                break
            time.sleep(0.2)
        keys = self._stage.store.client().info("keyspace")["db0"]
        memory = sum(psutil.Process(member.running.pid).memory_info().rss for member in self._stage.members)
        self._series.append((keys["keys"] - keys["expires"], memory))
        return [Finding("left over", text) for text in left]

    def _strangers(self):
        """Orphans are adopted by this process."""
        known = {self._stage.wires.pid, *(running.pid for running in self._stage.running)}
        for pid in set(children_of(os.getpid())) - known:
            try:
                process = psutil.Process(pid)
                if process.status() == psutil.STATUS_ZOMBIE:
                    os.waitpid(pid, os.WNOHANG)
                else:
                    yield f"process {pid} is left: {' '.join(process.cmdline())[:200]}"
            except (psutil.NoSuchProcess, ChildProcessError):
                pass

    def _files(self):
        for path in glob.glob(os.path.join(self._stage.scratch, "*")):
            yield f"a command has left {path}"
        for path in glob.glob(os.path.join(self._stage.blobs, "tmp", "*")):
            if os.path.getmtime(path) < time.time() - DRAFT_SECONDS:
                yield f"a half-written blob is left: {path}"

    def _growth(self):
        for member in self._stage.members:
            process = psutil.Process(member.running.pid)
            descriptors, memory = process.num_fds(), process.memory_info().rss
            before = self._first.setdefault(process, (descriptors, memory))
            if descriptors > before[0] + DESCRIPTORS:
                yield f"{member.usual.name} has {descriptors} descriptors at rest; it had {before[0]}"
            if memory > before[1] * GROWTH + GROWTH_BYTES:
                yield f"{member.usual.name} has {memory} bytes of memory at rest; it had {before[1]}"

    def trend(self):
        """Whether what is kept for good is constant: the last quarter of the run against the second."""
        if len(self._series) < ROWS:
            return
        quarter = len(self._series) // 4
        for name, values in zip(("keys that stay in Redis", "bytes of the programs"), zip(*self._series)):
            before, after = statistics.median(values[quarter:2 * quarter]), statistics.median(values[-quarter:])
            print(f"{name}: {before:,.0f} in the second quarter, {after:,.0f} in the last")
            if after > before * GROWTH:
                yield Finding("keeps growing", name)
