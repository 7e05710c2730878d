# SPDX-License-Identifier: Apache-2.0
"""Programs that are kept alive, and the set of workers that grows and shrinks.

    (not started) --start--> running --ends--> waiting for its delay --start--> running ...
                                |
                            terminate: SIGTERM; when it ends it is forgotten

After `millrace drain` of this host, no worker is started any more.
"""

import itertools
import os
import socket
import subprocess
import time
from dataclasses import replace
from typing import Any

from fleet import scaler
from fleet.process import Process

# The first restart is quick, and they are never more than 5 s apart. A program
# that ran for STEADY_SECONDS starts again from the first delay.
RESTART_DELAYS = (0.1, 0.5, 1.0, 2.0, 4.0)
STEADY_SECONDS = 10.0
EXIT_DRAINED = 10  # of a worker after `millrace drain`
DRAIN_NOTICE_SECONDS = 10.0  # by then every worker that a drain has reached reports it


class Keeper:
    """Keeps one program running until it is told to stop. prepare() is called before each start."""

    def __init__(self, program, ready_file=None, prepare=lambda: None):
        self.program = program
        self.process = None
        self.deaths = 0  # in a row
        self.stopping = False
        self.is_drained = self.was_idle = False
        self.last_end = ""
        self._prepare = prepare
        self._ready_file = ready_file
        self._drained_file = ready_file and f"{ready_file}.drained"  # from the start of a drain, in case of a crash
        self._idle_file = ready_file and f"{ready_file}.idle"
        self._start_at = 0.0

    @property
    def pid(self):
        return self.process.pid if self.process else 0

    def is_ready(self):
        return bool(self.process) and os.path.exists(self._ready_file)

    def step(self, now, say):
        """Starts it when it is due. True when a process came or went."""
        if self.process:
            if self.process.is_alive():
                return False
            self._note_end(now, say)
            return True
        if self.stopping or now < self._start_at:
            return False
        self._forget_readiness()
        try:
            self._prepare()
            self.process = Process(self.program)
        except (OSError, subprocess.SubprocessError) as error:  # a full disk, no process or memory left: for a while
            self._start_later(now, "cannot be started", error, say)
            return False
        return True

    def _note_end(self, now, say):
        if now - self.process.started > STEADY_SECONDS:
            self.deaths = 0
        end = self.process.status()
        self.was_idle = bool(self._idle_file) and os.path.exists(self._idle_file)
        if self._ready_file and (self.process.returncode == EXIT_DRAINED or os.path.exists(self._drained_file)):
            self.stopping = self.is_drained = True
            say(f"{self.program.name} was drained; it is not started again")
        self.process.kill()
        self.process = None
        self._forget_readiness()
        self._start_later(now, "ended", end, say)

    def _start_later(self, now, what, why, say):
        delay = RESTART_DELAYS[min(self.deaths, len(RESTART_DELAYS) - 1)]
        self._start_at = now + delay
        self.deaths += 1
        self.last_end = why
        if not self.stopping:
            say(f"{self.program.name} {what} ({why}); it starts again in {delay:g} s")

    def _forget_readiness(self):
        for path in self._ready_file, self._drained_file, self._idle_file:
            if path and os.path.exists(path):
                os.unlink(path)

    def terminate(self):
        self.stopping = True
        if self.process:
            self.process.terminate()

    def kill(self):
        self.stopping = True
        if self.process:
            self.process.kill()
            self.process = None
        self._forget_readiness()

    def is_gone(self):
        return self.stopping and not self.process


class WorkerSet:
    """The workers: least..most of them, of some slots each."""

    def __init__(self, folder, program, least, most, slots, stabilise_seconds):
        self.workers = []
        self.least, self.most, self.slots = least, most, slots
        self._folder = folder
        self._program = program
        self._stabiliser = scaler.Stabiliser(stabilise_seconds)
        self._drained_at = None
        self._latecomers = []  # the workers that may have started too late for the drain

    def staying(self):
        return [worker for worker in self.workers if not worker.stopping]

    def grow_to(self, count):
        for _ in range(count - len(self.staying())):
            name = self._free_name()
            ready_file = self._folder.file("ready", name)
            env = {**self._program.env, "MILLRACE_READY_FILE": ready_file}
            if name != "worker-1":  # only one process can listen there
                env.pop("MILLRACE_PROBE_PORT", None)
            program = replace(self._program, name=name, env=env, log=self._folder.file("log", f"{name}.log"))
            self.workers.append(Keeper(program, ready_file))

    def _free_name(self):
        """The lowest number nobody has: log files are used again and do not pile up."""
        taken = {worker.program.name for worker in self.workers}
        return next(name for name in map("worker-{}".format, itertools.count(1)) if name not in taken)

    def scale(self, scaling, stats, say):
        """One step of the local scaler, on fresh answers of GET /scaling and GET /stats."""
        host = socket.gethostname()
        reports = [report for report in stats["workers"] if report["host"] == host]  # pids repeat on other hosts
        self._read_drain(reports)
        if self._drained_at is not None:
            return
        wanted = scaler.workers_wanted(scaling["kinds"], self.slots, self.least, self.most)
        target = self._stabiliser.target(time.monotonic(), wanted)
        now = self.staying()
        if target != len(now):
            say(f"workers: {len(now)} -> {target}")
        self.grow_to(target)
        for worker in scaler.surplus_first(now, reports)[:max(0, len(now) - target)]:
            worker.terminate()

    def _read_drain(self, reports: list[dict[str, Any]]) -> None:
        """Also stops a worker that the scaler started in the moment of the drain."""
        drained = {report["pid"]: report.get("drained") for report in reports}
        if any(drained.get(worker.pid) for worker in self.workers):
            self._stop_replacing()
        if self._drained_at is not None and time.monotonic() - self._drained_at > DRAIN_NOTICE_SECONDS:
            for worker in [worker for worker in self._latecomers if drained.get(worker.pid) is False]:
                self._latecomers.remove(worker)
                worker.terminate()

    def _stop_replacing(self) -> None:
        """Sends no SIGTERM, which would limit the running jobs to the grace period."""
        if self._drained_at is None:
            self._drained_at = time.monotonic()
            self._latecomers = self.staying()
            for worker in self.workers:
                worker.stopping = True

    def step(self, now, say):
        changed = [worker.step(now, say) for worker in self.workers]
        if any(worker.is_drained for worker in self.workers):
            self._stop_replacing()
        self.workers = [worker for worker in self.workers if not worker.is_gone()]
        return any(changed)
