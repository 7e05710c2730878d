# SPDX-License-Identifier: Apache-2.0
"""What safe delivery costs at each size of input.

The blobs are in a folder or in a bucket, and the syncs of servers and daemons take their own time or 5 ms more. The
floor of a load is the same load with a folder and the disk's own syncs."""

import functools
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import drive
import measure
from bench import Options
from garage import Garage, inside_garage
from report import Report
from rig import PROGRAM_KEY, REPOSITORY, Failed, Process, Program, Rig, built, clean_environment

SLOTS = 2
WARM_UP_SHARE = 10
ADDED_MS = 5  # by slow_disk.c
TINY_PRODUCT = {"A": [[1, 2], [3, 4]], "B": [[5, 6], [7, 8]]}
CALLS = """
import millrace, sys, time
with millrace.Executor() as fleet:
    fleet.submit(abs, 0).result()
    start = time.monotonic()
    for number in range(int(sys.argv[1])):
        assert fleet.submit(abs, -number).result() == number
    print(time.monotonic() - start)
"""
Fields = dict[str, float]


class SyncRig(Rig):
    """A fleet whose syncs can be slowed down and counted."""

    def __init__(self, queue_type: str, is_slow: bool) -> None:
        self.is_slow = is_slow
        super().__init__(queue_type)

    def _start(self, program: Program) -> Process:
        if self.is_slow:
            program.env["LD_PRELOAD"] = built("libslow_disk.so")
        if program.name == "redis":
            self._syncs = Path(self.path, "redis-syncs")
            self._syncs.touch()
            program.env["SLOW_DISK_COUNT"] = str(self._syncs)
        if program.name == "millrace-api":
            program.env |= self._credentials
        process: Process = super()._start(program)
        return process

    def start_daemons(self, s3: Garage | None) -> None:
        self._credentials = s3.environment if s3 else {}
        bucket = {"blob_bucket": f"s3://{s3.bucket()}/", "blob_bucket_region": s3.region,
                  "blob_bucket_endpoint": s3.inner_endpoint, "blob_bucket_credentials": "environment"} if s3 else {}
        settings = self.start_gateway_for_programs(sys.executable, **bucket) | {"kinds": "run,hash,matrix"}
        if s3:
            settings |= {"blob_url": f"http://127.0.0.1:{self.port}", "blob_dir": f"{self.blobs}-worker"}
        self.start_worker(SLOTS, **settings)
        time.sleep(2)  # the gateway asks once a second whether a worker reads bundles

    def count_redis_syncs(self) -> int:
        return self._syncs.stat().st_size

    def run_client(self, *argv: str) -> str:
        """Returns its output."""
        env = {"MILLRACE_URL": f"http://127.0.0.1:{self.port}", "MILLRACE_API_KEY": PROGRAM_KEY, "HOME": self.path,
               "PYTHONPATH": os.path.join(REPOSITORY, "clients", "python")}
        done = subprocess.run(argv, env=clean_environment() | env, cwd=self.path, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failed(f"{argv[0]} ended with {done.returncode}: {done.stderr[-300:]}")
        return done.stdout


def _submit(rig: SyncRig, jobs: int, kib: int = 0) -> Fields:
    result = drive.run("load_submit", rig.port, jobs, drive.CONNECTIONS, *[f"hash={kib << 10}"] if kib else [])
    return {"completed": result["per_second"], "accepted": result["accepted_per_second"]}


def _lone_jobs(rig: SyncRig, jobs: int) -> Fields:
    return {"ms": drive.run("load_latency", rig.port, jobs)["p50_ms"]}


def _sweep(rig: SyncRig, runs: int) -> Fields:
    Path(rig.path, "job.sh").write_text('echo "$1"\n', "ascii")
    start = time.monotonic()
    rig.run_client(built("millrace"), "sweep", "--with", "job.sh", "--array", f"1-{runs}", "--",
                   "sh", "job.sh", "{index}")
    return {"completed": runs / (time.monotonic() - start)}


def _lone_calls(rig: SyncRig, calls: int) -> Fields:
    return {"ms": 1000 * float(rig.run_client(sys.executable, "-c", CALLS, str(calls))) / calls}


def _seconds(call: Callable[[], object]) -> float:
    start = time.monotonic()
    call()
    return time.monotonic() - start


def _beside_copies(rig: SyncRig, jobs: int) -> Fields:
    """Times tiny submits while hashes of 256 KiB are being accepted. A sync time is that of a lone write to Redis."""
    sync = statistics.median(_seconds(lambda: rig.tell_redis("SET bench 1")) for _ in range(20))
    submit = functools.partial(rig.submit_product, TINY_PRODUCT)
    with ThreadPoolExecutor(1) as thread:
        begin, load = time.monotonic(), thread.submit(_submit, rig, jobs, 256)
        times: list[tuple[float, float]] = []
        while not times or not load.done():
            times.append((time.monotonic() - begin, _seconds(submit)))
        rates = load.result()
    beside = [took for started, took in times if started < jobs / rates["accepted"]] or [times[0][1]]
    return {"sync_times": statistics.median(beside) / sync, **rates}


class Load(NamedTuple):
    run: Callable[[SyncRig, int], Fields]
    jobs: int
    slow_jobs: int  # with the longer syncs


LOADS = {
    "tiny": Load(_submit, 20_000, 4000),
    "sweep": Load(_sweep, 300, 100),
    "hash_16k": Load(functools.partial(_submit, kib=16), 3000, 600),
    "hash_64k": Load(functools.partial(_submit, kib=64), 1500, 400),
    "hash_256k": Load(functools.partial(_submit, kib=256), 500, 300),
    "lone_job": Load(_lone_jobs, 500, 40),
    "lone_call": Load(_lone_calls, 100, 20),
}
BUCKET_LOADS = {name: LOADS[name] for name in ("hash_16k", "hash_64k", "hash_256k")}
BESIDE = {"tiny_beside_256k": Load(_beside_copies, 300, 300)}

BOUNDS = {"hash_16k_slow_disk_redis_syncs": 0.2, "tiny_beside_256k_bucket_slow_disk_sync_times": 10}


def run(report: Report, options: Options) -> None:
    for is_slow in False, True:
        _measure(report, options, LOADS, is_slow, None)
    for name in "lone_job", "lone_call":
        added_ms = report.median(f"{name}_slow_disk", "ms") - report.median(name, "ms")
        report.fact(f"{name}_syncs_in_series", added_ms / ADDED_MS)
    with inside_garage() as s3:
        _measure(report, options, BUCKET_LOADS, False, s3)
        _measure(report, options, BUCKET_LOADS | BESIDE, True, s3)


def _measure(report: Report, options: Options, loads: dict[str, Load], is_slow: bool, s3: Garage | None) -> None:
    with SyncRig(options.queue_types(("quorum",))[0], is_slow) as rig:
        rig.start_daemons(s3)
        for name, load in loads.items():
            series = name + ("_bucket" if s3 else "") + ("_slow_disk" if is_slow else "")
            jobs = options.size(load.slow_jobs if is_slow else load.jobs, tiny=WARM_UP_SHARE)
            load.run(rig, jobs // WARM_UP_SHARE)
            for _ in range(1 if is_slow else options.rounds):  # waiting for syncs varies little
                fields = _run_round(report, series, rig, load, jobs)
            for field in fields:
                has_floor = series != name and name in LOADS and field != "redis_syncs"
                _summarize(report, series, field, report.median(name, field) if has_floor else None)


def _summarize(report: Report, series: str, field: str, floor: float | None) -> None:
    name, value = f"{series}_{field}", report.median(series, field)
    if name in BOUNDS:
        report.bounded(name, value, BOUNDS[name])
    else:
        report.fact(name, value, floor)


def _run_round(report: Report, series: str, rig: SyncRig, load: Load, jobs: int) -> Fields:
    meter = measure.CpuMeter(rig.cpu_roles())
    start, syncs = meter.start(), rig.count_redis_syncs()
    fields = load.run(rig, jobs)
    if rig.is_slow:
        fields["redis_syncs"] = (rig.count_redis_syncs() - syncs) / jobs
    used = {f"{role}_us": 1e6 * seconds / jobs for role, seconds in meter.since(start).items()}
    report.measured(series, **fields, **used)
    return fields
