# SPDX-License-Identifier: Apache-2.0
"""Finds leaks in an idle fleet: orphaned processes, folders of ended commands, old partial blobs, and growing numbers
of descriptors or bytes of memory."""

import glob
import os
import statistics
import time

import psutil

from fleet.process import children_of
from harness import patience
from program_faults import kept_processes
from report import Finding

DESCRIPTORS = 24  # allowed growth since a program was first idle; idle executors also hold some
GROWTH = 1.5  # allowed factor of memory growth since a program was first idle
GROWTH_BYTES = 32 << 20
DRAFT_SECONDS = 3900  # the sweep removes the partial blob of a killed program after an hour (STALE_MS)
CLEAN_SECONDS = 15  # time allowed for the cleanup that follows a job's end or a program's start
TREND_BURSTS = 20  # the fewest bursts from which a trend is computed


class Leftovers:
    """Called after each burst, when the fleet is idle."""

    def __init__(self, testbed):
        self._testbed = testbed
        self._first = {}  # process -> (descriptors, memory) when it was first idle
        self._series = []  # for each burst: (Redis keys without expiry, memory of all programs)
        self._gateway_deaths = 0  # until the end of the last burst

    def find(self):
        """Returns the leaks that remain after CLEAN_SECONDS."""
        start = time.monotonic()
        while left := [*self._orphans(), *self._files(), *self._growth()]:
            if time.monotonic() > start + CLEAN_SECONDS * patience():
                break
            time.sleep(0.2)
        keys = self._testbed.store.client().info("keyspace")["db0"]
        memory = sum(psutil.Process(member.running.pid).memory_info().rss for member in self._testbed.members)
        self._series.append((keys["keys"] - keys["expires"], memory))
        findings = [Finding("left over", text) for text in left]
        return findings + self._objects() if self._testbed.buckets else findings

    def _objects(self):
        deaths, self._gateway_deaths = self._gateway_deaths, sum(len(one.deaths) for one in self._testbed.gateways)
        return self._testbed.buckets.leftovers(self._testbed.store_lost_data(), self._gateway_deaths > deaths)

    def _orphans(self):
        """This process adopts orphans, so they are among its children."""
        known = {self._testbed.proxies.pid, *(running.pid for running in self._testbed.running)}
        if slow_folder := self._testbed.machine.slow_folder:
            known.add(slow_folder.pid)
        if buckets := self._testbed.buckets:
            known |= {buckets.server.pid, buckets.server.machine.holder.pid}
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
        """The workers keep their cache of programs, and a folder for each kept process."""
        paths = [path for path in glob.glob(os.path.join(self._testbed.scratch, "*"))
                 if not os.path.basename(path).startswith(("millrace-programs-", "millrace-packages-"))]
        if len(paths) > (kept := len(kept_processes(self._testbed))):
            yield f"{len(paths)} folders of commands for {kept} kept processes: {' '.join(paths)}"
        for path in glob.glob(os.path.join(self._testbed.machine.blobs, "**", "tmp", "*"), recursive=True):
            if os.path.getmtime(path) < time.time() - DRAFT_SECONDS:
                yield f"a half-written blob is left: {path}"

    def _growth(self):
        for member in self._testbed.members:
            process = psutil.Process(member.running.pid)
            descriptors, memory = count_descriptors(process), process.memory_info().rss
            before = self._first.setdefault(process, (descriptors, memory))
            if descriptors > before[0] + DESCRIPTORS:
                yield f"{member.usual.name} has {descriptors} descriptors at rest; it had {before[0]}"
            if memory > before[1] * GROWTH + GROWTH_BYTES:
                yield f"{member.usual.name} has {memory} bytes of memory at rest; it had {before[1]}"

    def trend(self):
        """Yields a finding for what keeps growing, comparing the run's last quarter with its second."""
        if len(self._series) < TREND_BURSTS:
            return
        quarter = len(self._series) // 4
        for name, values in zip(("keys that stay in Redis", "bytes of the programs"), zip(*self._series)):
            before, after = statistics.median(values[quarter:2 * quarter]), statistics.median(values[-quarter:])
            print(f"{name}: {before:,.0f} in the second quarter, {after:,.0f} in the last")
            if after > before * GROWTH:
                yield Finding("keeps growing", name)


def count_descriptors(process):
    """Only root can list those of a process that is not dumpable. Since Linux 6.2 the folder's size is their number;
    before, it is 0."""
    try:
        return process.num_fds()
    except psutil.AccessDenied:
        return os.stat(f"/proc/{process.pid}/fd").st_size
