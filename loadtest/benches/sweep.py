# SPDX-License-Identifier: Apache-2.0
"""`millrace sweep` beside `submit --array` with the same jobs, and beside GNU parallel with the same runs."""

import contextlib
import subprocess
import time
from collections.abc import Iterator

import measure
from bench import Options
from report import Report
from rig import PROGRAM_KEY, QUEUE_TYPES, Failed, Rig, built, clean_environment

MANY, FEW, RUNS = 100_000, 10_000, 2000
SLOTS = 2
SUBMITS = {  # name: the client's verb, and the number of jobs
    "plain_array": (["submit"], MANY),
    "array": (["submit", "--name", "array"], MANY),  # the same jobs: in a group, with index, values and label
    "sweep": (["sweep", "--detach"], MANY),
    "short_sweep": (["sweep", "--detach"], FEW),
}


def run(report: Report, options: Options) -> None:
    for _ in range(options.rounds):
        for name, (verb, count) in SUBMITS.items():
            with _fleet() as rig:  # a new one, so that each submit finds an empty queue
                rig.call("POST", "/kinds/run/pause")
                _time(report, name, rig, [built("millrace"), *verb, "--array", f"1-{count}", "--", "true", "{index}"])
    numbers = [":::", *map(str, range(RUNS))]
    with _fleet() as rig:
        sweep = [built("millrace"), "sweep", "--", "true"]
        _time(report, "first_runs", rig, [*sweep, *numbers[:10]])  # starts the executors
        for _ in range(options.rounds):
            _time(report, "runs", rig, [*sweep, *numbers])
            _time(report, "parallel", rig, ["parallel", "--will-cite", "--keep-order", f"-j{SLOTS}", "true", *numbers])
    report.paired_ratio("accept_seconds", "sweep", "array", "seconds", at_most=1.2)
    report.paired_ratio("accept_seconds_to_plain_jobs", "sweep", "plain_array", "seconds")
    report.paired_ratio("client_peak_mb", "sweep", "short_sweep", "peak_mb", at_most=1.1)
    report.paired_ratio("run_seconds", "runs", "parallel", "seconds", at_most=1.5)


@contextlib.contextmanager
def _fleet() -> Iterator[Rig]:
    with Rig(QUEUE_TYPES[0]) as rig:
        rig.start_for_programs("/usr/bin/python3", slots=SLOTS)
        yield rig


def _time(report: Report, name: str, rig: Rig, argv: list[str]) -> None:
    env = clean_environment() | {"MILLRACE_URL": f"http://127.0.0.1:{rig.port}", "MILLRACE_API_KEY": PROGRAM_KEY}
    start = time.monotonic()
    with subprocess.Popen(argv, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, text=True) as client:
        peak = measure.watch_peak_mb(client.pid)
        said = client.communicate()[1]
    if client.returncode:
        raise Failed(f"{name} ended with {client.returncode}: {said[-300:]}")
    report.measured(name, seconds=time.monotonic() - start, peak_mb=peak.result())
