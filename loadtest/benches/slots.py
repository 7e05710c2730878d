# SPDX-License-Identifier: Apache-2.0
"""Many slots in real workers, with jobs that sleep: what the fleet itself costs at that size.

The same slots are measured as a few large workers and as many small ones, as on a cluster. Each fleet is first idle,
then runs three jobs for each slot, and at last has a job in every slot that does not end, and as many that wait.
With --seconds, only the time of jobs in large workers is measured, in rounds of one job for each slot.
"""

import contextlib
import itertools
import json
import os
import statistics
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

import measure
from bench import Options
from report import Report, note
from rig import QUEUE_TYPES, Failed, Rig, built, clean_environment

WORKER_SLOTS = {"large": 250, "small": 4}
RATIO_MAX = 1.25
SLOTS_PER_CPU = 1250  # watching more commands leaves no CPU for the servers, although the jobs sleep
WORKERS_PER_CPU = 150  # when more start jobs at once, Redis gets so little CPU that its clients time out
ROUTES = ("scaling", "stats", "metrics")
REQUESTS = 10  # of each route
WAIT_SECONDS = 600
SCRIPTS = "cmdstat_fcall:calls"
COMMANDS = {"sleep": {"argv": ["/bin/sleep", "{seconds}"], "parameters": {"seconds": {"pattern": "[0-9]+"}},
                      "timeout_s": 7200}}


@dataclass
class Size:
    slots: int
    job_seconds: int
    watch_seconds: int  # over which the CPU of a steady state is measured
    jobs_per_slot: int = 3  # in each round


def run(report: Report, options: Options) -> None:
    size = options.size(Size(1000, 20, 8), quick=Size(40, 2, 1), tiny=Size(12, 1, 1))
    size.slots = options.slots or size.slots
    if options.job_seconds:
        _measure_rounds(report, options, replace(size, job_seconds=options.job_seconds, jobs_per_slot=1))
        return
    for name, worker_slots in WORKER_SLOTS.items():
        slots_max = min(SLOTS_PER_CPU, WORKERS_PER_CPU * worker_slots) * measure.cpu_count()
        has_jobs = options.slots is None or options.slots <= slots_max
        if not has_jobs:
            note(f"with {name} workers, these CPUs can run jobs in at most {slots_max} slots, "
                 "so only the idle fleets are measured")
        with _fleet(report, options, name, size) as rig:
            report.measured(f"{name}_idle", **_cores(rig, size.watch_seconds), **_memory(rig), **_connections(rig))
            if has_jobs:
                report.measured(f"{name}_jobs", **_run_jobs(rig, size))
                _measure_busy(report, name, rig, size)
                _report_ratio(report, options, name, size)


def _measure_rounds(report: Report, options: Options, size: Size) -> None:
    if size.slots > (slots_max := SLOTS_PER_CPU * measure.cpu_count()):
        raise Failed(f"these CPUs can run jobs in at most {slots_max} slots; lower --slots")
    with _fleet(report, options, "large", size) as rig:
        for _ in range(options.rounds):
            report.measured("large_jobs", **_run_jobs(rig, size))
        _report_ratio(report, options, "large", size)


def _report_ratio(report: Report, options: Options, name: str, size: Size) -> None:
    report.ratio(f"{name}_seconds", report.median(f"{name}_jobs", "seconds"), size.jobs_per_slot * size.job_seconds,
                 at_most=None if options.is_quick else RATIO_MAX)


@contextlib.contextmanager
def _fleet(report: Report, options: Options, name: str, size: Size) -> Iterator[Rig]:
    with Rig(options.queue_types(QUEUE_TYPES)[0]) as rig:
        commands = os.path.join(rig.path, "commands.json")
        with open(commands, "w", encoding="utf-8") as file:
            json.dump(COMMANDS, file)
        rig.start_gateway(commands_file=commands)
        report.measured(f"{name}_empty", **_memory(rig))
        report.measured(f"{name}_start", **_start_workers(rig, size.slots, WORKER_SLOTS[name], commands))
        yield rig
        for worker in rig.workers:
            worker.terminate()  # all at once: the rig would wait for one after the other


def _measure_busy(report: Report, name: str, rig: Rig, size: Size) -> None:
    _submit(rig, 2 * size.slots, 3600)
    _wait_running(rig, size.slots, size.slots)
    cores = _cores(rig, size.watch_seconds)
    report.measured(f"{name}_busy", **cores, **_memory(rig), **_processes(rig))
    for route in ROUTES:
        report.measured(f"{name}_{route}", **_requests(rig, f"/{route}", cores))


def _start_workers(rig: Rig, slots: int, worker_slots: int, commands: str) -> dict[str, float]:
    """One after the other. The executors of commands start later, with their first job."""
    meter = measure.exact_meter({"broker": [rig.broker.pid]})
    cpu, start = meter.start(), time.monotonic()
    for first in range(0, slots, worker_slots):
        rig.start_worker(min(worker_slots, slots - first), executors=0, kinds="command", commands_file=commands,
                         grace_seconds=0)
    return {"slots": slots, "workers": len(rig.workers), "seconds": time.monotonic() - start,
            "broker_ms": 1000 * meter.since(cpu)["broker"] / len(rig.workers)}


# ---- jobs ----

def _run_jobs(rig: Rig, size: Size) -> dict[str, float]:
    """The time from the first submit until no job is left, and the CPU milliseconds for a job."""
    count, meter = size.jobs_per_slot * size.slots, measure.CpuMeter(rig.cpu_roles())
    before = _get(rig, "/stats")["jobs"]["completed"]
    cpu, start = meter.start(), time.monotonic()
    _submit(rig, count, size.job_seconds)
    waits_ms = _wait_running(rig, 0, 0, not_before=start + size.job_seconds)
    seconds, used = time.monotonic() - start, meter.since(cpu)
    jobs = _get(rig, "/stats")["jobs"]
    if jobs["completed"] != before + count:
        raise Failed(f"{before + count} jobs were counted as {jobs}")
    return {"jobs": count, "seconds": seconds, **{f"{role}_ms": 1000 * each / count for role, each in used.items()},
            "scaling_p50_ms": statistics.median(waits_ms), "scaling_max_ms": max(waits_ms)}


def _submit(rig: Rig, count: int, seconds: int) -> None:
    done = subprocess.run([built("millrace"), "submit", "command", "command=sleep", f"seconds={seconds}", "--array",
                           f"1-{count}"], env=clean_environment() | {"MILLRACE_URL": f"http://127.0.0.1:{rig.port}"},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed(f"millrace submit ended with {done.returncode}: {done.stderr[-300:]}")


def _wait_running(rig: Rig, running: int, waiting: int, not_before: float = 0) -> list[float]:
    """Asks /scaling once a second until it has these counts. Returns the milliseconds that each answer took.
    not_before (monotonic): earlier answers may not include the new jobs yet."""
    waits_ms, deadline = [], max(time.monotonic(), not_before) + WAIT_SECONDS
    while (start := time.monotonic()) < deadline:
        status, body = rig.call("GET", "/scaling")
        waits_ms.append(1000 * (time.monotonic() - start))
        if status != 200:  # a burst of starts can leave the servers too little CPU
            note(f"GET /scaling was answered by {status}: {body[:300]}")
        elif start >= not_before:
            demand = json.loads(body)["kinds"]["command"]
            if (demand["running"], demand["waiting"]) == (running, waiting):
                return waits_ms
        time.sleep(1)
    raise Failed(f"{running} running and {waiting} waiting jobs: not within {WAIT_SECONDS} s; {body[:1000]}")


def _get(rig: Rig, path: str) -> Any:
    return json.loads(_body(rig, path))


def _body(rig: Rig, path: str) -> bytes:
    status, body = rig.call("GET", path)
    if status != 200:
        raise Failed(f"GET {path} was answered by {status}: {body[:300]}")
    return bytes(body)


# ---- costs ----

def _pids(rig: Rig) -> dict[str, list[int]]:
    """By role. The executors include the programs that they run."""
    workers = [worker.pid for worker in rig.workers]
    return {"broker": [rig.broker.pid], "redis": [rig.redis.pid], "gateway": [rig.gateway.pid], "worker": workers,
            "executors": [pid for worker in workers for pid in measure.descendants(worker)]}


def _cores(rig: Rig, seconds: int) -> dict[str, float]:
    """The CPU seconds a second of each role and the scripts of Redis, while no client sends anything."""
    meter = measure.exact_meter(_pids(rig))
    scripts, start, cpu = rig.redis_info(SCRIPTS), time.monotonic(), meter.start()
    time.sleep(seconds)
    scripts, elapsed = rig.redis_info(SCRIPTS) - scripts, time.monotonic() - start
    return {**{f"{role}_cores": used / elapsed for role, used in meter.since(cpu).items()},
            "scripts_per_second": scripts / elapsed}


def _requests(rig: Rig, path: str, cores: dict[str, float]) -> dict[str, float]:
    """Latency of a route, and its CPU time beyond `cores`, which the fleet uses anyway."""
    meter = measure.exact_meter({"redis": [rig.redis.pid], "gateway": [rig.gateway.pid]})
    cpu, times = meter.start(), [time.monotonic()]
    for _ in range(REQUESTS):
        size = len(_body(rig, path))
        times.append(time.monotonic())
    extra = {f"{role}_ms": 1000 * (used - cores[f"{role}_cores"] * (times[-1] - times[0])) / REQUESTS
             for role, used in meter.since(cpu).items()}
    return {"p50_ms": 1000 * statistics.median(b - a for a, b in itertools.pairwise(times)), "bytes": size, **extra}


def _memory(rig: Rig) -> dict[str, float]:
    return {f"{role}_mb": sum(measure.memory_mb(pid)["pss_mb"] for pid in pids) for role, pids in _pids(rig).items()}


def _processes(rig: Rig) -> dict[str, int]:
    """Of one worker."""
    pid = rig.workers[0].pid
    return {"worker_descriptors": len(os.listdir(f"/proc/{pid}/fd")), "worker_children": len(measure.descendants(pid))}


def _connections(rig: Rig) -> dict[str, int]:
    """As the servers count them, the gateway's included."""
    channels = [int(word) for word in rig.rabbitmqctl("--silent", "list_connections", "channels").split()]
    return {"broker_connections": len(channels), "broker_channels": sum(channels),
            "redis_connections": int(rig.redis_info("connected_clients")) - 1}
