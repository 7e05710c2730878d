# SPDX-License-Identifier: Apache-2.0
"""What safe delivery and checked caches cost: the same jobs on this build and on release 0.4.0, in turns.

The release also runs with `appendfsync always`, which shows how much of the cost is that of the syncs alone."""

import functools
import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import drive
import measure
import released
from bench import Options
from report import Report
from rig import BUILD, PROGRAM_KEY, REPOSITORY, Failed, Process, Program, Rig, built, clean_environment

SLOTS = 2
WARM_UP_SHARE = 10
CALLS = """
import millrace, sys, time
with millrace.Executor() as fleet:
    fleet.submit(abs, 0).result()
    start = time.monotonic()
    for number in range(int(sys.argv[1])):
        assert fleet.submit(abs, -number).result() == number
    print(time.monotonic() - start)
"""


class Side(Rig):
    """The fleet of one version. preload: a library for its servers and daemons, or ""."""

    def __init__(self, queue_type: str, build: str, sources: str, preload: str) -> None:
        self._sources, self._preload = sources, preload
        super().__init__(queue_type, build=build)

    def _start(self, program: Program) -> Process:
        program.env["LD_PRELOAD"] = self._preload
        process: Process = super()._start(program)
        return process

    def run_client(self, *argv: str) -> str:
        """Returns its output."""
        env = {"MILLRACE_URL": f"http://127.0.0.1:{self.port}", "MILLRACE_API_KEY": PROGRAM_KEY, "HOME": self.path,
               "PYTHONPATH": os.path.join(self._sources, "clients", "python")}
        done = subprocess.run(argv, env=clean_environment() | env, cwd=self.path, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failed(f"{argv[0]} ended with {done.returncode}: {done.stderr[-300:]}")
        return done.stdout


def _submit(side: Side, jobs: int, mode: tuple[str, ...] = ()) -> float:
    return float(drive.run("load_submit", side.port, jobs, drive.CONNECTIONS, *mode)["per_second"])


def _lone_jobs(side: Side, jobs: int) -> float:
    return float(drive.run("load_latency", side.port, jobs)["p50_ms"])


def _sweep(side: Side, runs: int) -> float:
    Path(side.path, "job.sh").write_text('echo "$1"\n', "ascii")
    start = time.monotonic()
    side.run_client(built("millrace", side.build), "sweep", "--with", "job.sh", "--array", f"1-{runs}", "--",
                    "sh", "job.sh", "{index}")
    return runs / (time.monotonic() - start)


def _lone_calls(side: Side, calls: int) -> float:
    return 1000 * float(side.run_client(sys.executable, "-c", CALLS, str(calls))) / calls


class Load(NamedTuple):
    run: Callable[[Side, int], float]
    jobs: int
    field: str
    bound: dict[str, float]  # of the ratio to the release, on this machine's own disk


LOADS = {
    "tiny": Load(_submit, 10_000, "per_second", {"at_least": 0.9}),
    "sweep": Load(_sweep, 300, "per_second", {"at_least": 0.9}),
    "hash_16k": Load(functools.partial(_submit, mode=(f"hash={16 << 10}",)), 1500, "per_second", {"at_least": 0.7}),
    "hash_256k": Load(functools.partial(_submit, mode=(f"hash={256 << 10}",)), 300, "per_second", {"at_least": 0.7}),
    "lone_job": Load(_lone_jobs, 200, "ms", {"at_most": 1.3}),
    "lone_call": Load(_lone_calls, 100, "ms", {}),
}


def run(report: Report, options: Options) -> None:
    queue_type, old_build = options.queue_types(("quorum",))[0], released.build("0.4.0")
    for disk, preload in ("", ""), ("_slow_disk", built("libslow_disk.so")):
        with (Side(queue_type, BUILD, REPOSITORY, preload) as new,
              Side(queue_type, old_build, released.sources("0.4.0"), preload) as old):
            for side in new, old:
                settings = side.start_gateway_for_programs(sys.executable)
                side.start_worker(SLOTS, **settings | {"kinds": "run,hash,matrix"})
            for name, load in LOADS.items():
                series = name + disk
                _alternate(report, load, {series: (new, "always"), f"{series}_released": (old, "everysec"),
                                          f"{series}_syncs": (old, "always")}, options.rounds)
                report.paired_ratio(f"{series}_to_release", series, f"{series}_released", load.field,
                                    **{} if preload else load.bound)
                report.paired_ratio(f"{series}_syncs_to_release", f"{series}_syncs", f"{series}_released", load.field)


def _alternate(report: Report, load: Load, sides: dict[str, tuple[Side, str]], rounds: int) -> None:
    """Each side has its `appendfsync`. A round has both orders, since the last side's servers may still be writing."""
    for side in {side for side, _ in sides.values()}:
        load.run(side, load.jobs // WARM_UP_SHARE)
    for series in [*sides, *reversed(sides)] * rounds:
        side, policy = sides[series]
        side.configure_redis("appendfsync", policy)
        meter = measure.CpuMeter(side.cpu_roles())
        start = meter.start()
        value = load.run(side, load.jobs)
        used = {f"{role}_us": 1e6 * seconds / load.jobs for role, seconds in meter.since(start).items()}
        report.measured(series, **{load.field: value}, **used)
