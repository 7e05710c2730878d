# SPDX-License-Identifier: Apache-2.0
"""`millrace sweep` beside `submit --array` and GNU parallel, each with the same runs."""

import contextlib
import subprocess
import time
from collections.abc import Iterator

import measure
from bench import Options
from report import Report
from rig import PROGRAM_KEY, QUEUE_TYPES, Failed, Rig, built, clean_environment

MANY, RUNS = 100_000, 2000
SLOTS = 2
SWEEP = ["sweep", "--detach"]


def run(report: Report, options: Options) -> None:
    many = options.size(MANY, tiny=1000)
    for _ in range(options.rounds):
        _accept(report, "sweep", SWEEP, many)
        _accept(report, "array", ["submit", "--name", "array"], many)  # the same jobs: group, index, values, label
    numbers = [":::", *map(str, range(options.size(RUNS, tiny=20)))]
    with _fleet() as rig:
        sweep = [built("millrace"), "sweep", "--", "true"]
        _time(report, "first_runs", rig, [*sweep, *numbers[:10]])  # starts the executors
        for _ in range(options.rounds):
            _time(report, "runs", rig, [*sweep, *numbers])
            _time(report, "parallel", rig, ["parallel", "--will-cite", "--keep-order", f"-j{SLOTS}", "true", *numbers])
        submit_paused(report, "short_sweep", rig, SWEEP, many // 10)
    report.paired_ratio("accept_seconds", "sweep", "array", "seconds")
    report.ratio("client_peak_mb", report.median("sweep", "peak_mb"), report.median("short_sweep", "peak_mb"),
                 at_most=1.1)
    report.paired_ratio("run_seconds", "runs", "parallel", "seconds")


def submit_paused(report: Report, name: str, rig: Rig, verb: list[str], count: int) -> None:
    """Pauses the kind `run`, and submits `count` runs of `true`."""
    rig.call("POST", "/kinds/run/pause")
    _time(report, name, rig, [built("millrace"), *verb, "--array", f"1-{count}", "--", "true", "{index}"])


def _accept(report: Report, name: str, verb: list[str], count: int) -> None:
    with _fleet() as rig:  # a new one, so that each submit finds an empty queue
        submit_paused(report, name, rig, verb, count)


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
