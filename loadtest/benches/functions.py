# SPDX-License-Identifier: Apache-2.0
"""Times short Python calls by millrace.Executor on two slots, alternating with a local pool of two processes."""

import hashlib
import json
import os
import resource
import subprocess
import sys

import measure
from bench import Options
from report import Report
from rig import QUEUE_TYPES, REPOSITORY, Failed, Rig, clean_environment

CALLS, CALLS_QUICK = 1000, 300
JOBS = 200
KEY = "bench"


def run(report: Report, options: Options) -> None:
    with Rig(QUEUE_TYPES[0]) as rig:
        environments, keys = os.path.join(rig.path, "environments.json"), os.path.join(rig.path, "keys")
        with open(environments, "w", encoding="utf-8") as file:
            json.dump({"python3": {"interpreter": "/usr/bin/python3", "modules": ["numpy"]}}, file)
        with open(keys, "w", encoding="utf-8") as file:
            file.write(f"bench:{hashlib.sha256(KEY.encode()).hexdigest()}\n")
        rig.start_gateway(environments_file=environments, program_key_file=keys)
        # spin is included because the rig waits for an executor, and those of `run` start only with the first job.
        rig.start_worker(slots=2, environments_file=environments, kinds="run,spin")
        meter = measure.CpuMeter(rig.cpu_roles())
        for _ in range(options.rounds):
            for side in "fleet", "pool":
                start, own = meter.start(), _cpu_of_children()
                seconds = _seconds(rig, side, CALLS if options.rounds > 1 else CALLS_QUICK)
                servers = sum(meter.since(start).values()) if side == "fleet" else 0
                report.measured(side, seconds=seconds, cpu_seconds=_cpu_of_children() - own + servers)
            start = meter.start()
            _seconds(rig, "jobs", JOBS)
            used = {role: 1000 * seconds / JOBS for role, seconds in meter.since(start).items()}
            report.measured("job", cpu_ms=sum(used.values()), **{f"{role}_ms": ms for role, ms in used.items()})
    report.bounded("cpu_ms_of_a_job_with_numpy", report.median("job", "cpu_ms"), at_most=20)
    report.paired_ratio("fleet_to_pool", "fleet", "pool", "seconds", at_most=1.3)
    report.paired_ratio("cpu_of_fleet_to_pool", "fleet", "pool", "cpu_seconds", at_most=1.3)  # valid on a busy machine


def _cpu_of_children() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def _seconds(rig: Rig, side: str, calls: int) -> float:
    env = {**clean_environment(), "MILLRACE_URL": f"http://127.0.0.1:{rig.port}", "MILLRACE_API_KEY": KEY}
    command = [sys.executable, os.path.join(REPOSITORY, "loadtest", "calls.py"), side, str(calls)]
    ended = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    if ended.returncode:
        raise Failed(f"calls.py ended with {ended.returncode}: {ended.stderr[-500:]}")
    return float(ended.stdout)
