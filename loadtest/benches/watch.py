# SPDX-License-Identifier: Apache-2.0
"""The CPU time that a worker and its executors use while their jobs sleep, beside a worker of release 0.3.0.

Both workers serve one fleet and are measured in the same seconds. Nothing is subtracted: the time includes leases,
heartbeats and checkpoints.
"""

import contextlib
import hashlib
import json
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Iterator

import measure
import released
from bench import Options
from report import Report
from rig import BUILD, PROGRAM_KEY, QUEUE_TYPES, REPOSITORY, Failed, Rig, clean_environment

SLOTS = 32  # of each worker
JOBS = 2 * SLOTS
ROUND_SECONDS = 10  # so that each round has all periodic work, including one full reading of /proc
SETTLE_SECONDS = 3
START_SECONDS = 120
RATIO_MAX = 0.25
FILES = {"commands_file": json.dumps({"sleep": {"argv": ["/bin/sleep", "3600"], "timeout_s": 3600}}),
         "environments_file": json.dumps({"python3": {"interpreter": sys.executable}}),
         "program_key_file": f"bench:{hashlib.sha256(PROGRAM_KEY.encode()).hexdigest()}\n"}
KEY = {"Authorization": f"Bearer {PROGRAM_KEY}"}
PATHS = {"command": "/jobs/command?command=sleep", "run": "/jobs/run?arg=sleep&arg=3600"}
CALLS = f"""
import millrace, time
executor = millrace.Executor()
list(executor.map(time.sleep, [3600] * {JOBS}, chunksize=1))
"""


def run(report: Report, options: Options) -> None:
    builds = {"new": BUILD, "old": released.build("0.3.0")}
    with Rig(options.queue_types(QUEUE_TYPES)[0]) as rig:
        files = {name: pathlib.Path(rig.path, name) for name in FILES}
        for name, text in FILES.items():
            files[name].write_text(text, encoding="utf-8")
        rig.start_gateway(**files)
        workers = {}
        for side, build in builds.items():
            rig.build = build
            workers[side] = rig.start_worker(SLOTS, executors=0, kinds="command,run", grace_seconds=0, **files).pid
        for name in (*PATHS, "call"):
            with _programs(rig, PATHS[name]) if name in PATHS else _calls(rig):
                _wait_asleep(rig)
                for _ in range(options.rounds):
                    _measure(report, name, workers)
            report.paired_ratio(f"{name}_us", f"{name}_new", f"{name}_old", "us", at_most=RATIO_MAX)


@contextlib.contextmanager
def _programs(rig: Rig, path: str) -> Iterator[None]:
    jobs = [rig.submit("POST", path, b"", KEY) for _ in range(JOBS)]
    yield
    for job in jobs:
        rig.call("DELETE", f"/jobs/{job}", headers=KEY)


@contextlib.contextmanager
def _calls(rig: Rig) -> Iterator[None]:
    env = clean_environment() | {"MILLRACE_URL": f"http://127.0.0.1:{rig.port}", "MILLRACE_API_KEY": PROGRAM_KEY,
                                 "PYTHONPATH": os.path.join(REPOSITORY, "clients", "python"), "HOME": rig.path}
    with subprocess.Popen([sys.executable, "-c", CALLS], env=env, cwd=rig.path, stdin=subprocess.DEVNULL) as client:
        try:
            yield
        finally:
            client.kill()


def _wait_asleep(rig: Rig) -> None:
    """Until each executor has a program, and none of them has run for a while."""
    before, deadline = None, time.monotonic() + START_SECONDS
    while time.monotonic() < deadline:
        time.sleep(SETTLE_SECONDS)
        with contextlib.suppress(OSError):  # a process has just ended
            now = [[measure.on_cpu_seconds(pid) for pid in measure.descendants(executor)]
                   for worker in rig.workers for executor in measure.children(worker.pid)]
            if now == before and sum(len(processes) > 1 for processes in now) == JOBS:
                return
            before = now
    raise Failed(f"{JOBS} sleeping jobs: not within {START_SECONDS} s")


def _measure(report: Report, name: str, workers: dict[str, int]) -> None:
    """Microseconds of CPU for each job and second."""
    meters = {side: measure.exact_meter({"worker": [pid], "executors": measure.descendants(pid)})
              for side, pid in workers.items()}
    starts = {side: meter.start() for side, meter in meters.items()}
    time.sleep(ROUND_SECONDS)
    for side, meter in meters.items():
        used = {f"{role}_us": 1e6 * each / SLOTS / ROUND_SECONDS for role, each in meter.since(starts[side]).items()}
        report.measured(f"{name}_{side}", us=sum(used.values()), **used)
