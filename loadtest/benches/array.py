# SPDX-License-Identifier: Apache-2.0
"""Submits 100,000 tiny jobs with one `millrace submit --array`, and times until all have ids and all are completed.

Then repeats that with the gateway killed and restarted half way.
"""

import contextlib
import json
import subprocess
import time
from typing import Any

import measure
from report import Report
from rig import Failed, Rig, built, clean_environment, wait_for

JOBS = 100_000
ACCEPT_SECONDS = 10
WARM_JOBS = 1000
DONE_SECONDS = 60


def run(report: Report, options: Any) -> None:
    for queue_type in options.queue_types(("quorum",)):
        with Rig(queue_type) as rig:
            rig.start_gateway()
            rig.start_worker(2)
            submit(rig, WARM_JOBS)
            _wait_completed(rig, WARM_JOBS)
            for _ in range(options.rounds):
                _measure(report, rig, "array")
                _measure(report, rig, "killed", kill_after=JOBS // 2 - 500)  # the last ids of a call may be buffered
    report.bounded("accept_seconds", report.median("array", "accept_seconds"), at_most=ACCEPT_SECONDS)
    report.bounded("accept_seconds_killed", report.median("killed", "accept_seconds"), at_most=ACCEPT_SECONDS)


def _measure(report: Report, rig: Rig, name: str, kill_after: int = 0) -> None:
    before, meter = _jobs(rig)["completed"], measure.CpuMeter(rig.cpu_roles())
    start, cpu = time.monotonic(), meter.start()
    submit(rig, JOBS, kill_after=kill_after)
    accepted = time.monotonic() - start
    _wait_completed(rig, before + JOBS)
    done, used = time.monotonic() - start, {} if kill_after else meter.since(cpu)
    jobs = _jobs(rig)
    if jobs["accepted"] != before + JOBS or jobs["completed"] != jobs["accepted"]:
        raise Failed(f"{JOBS} jobs were counted as {jobs}")
    report.measured(name, jobs=JOBS, accept_seconds=accepted, done_seconds=done,
                    gateway_rss_mb=measure.memory_mb(rig.gateway.pid)["peak_rss_mb"],
                    **{f"{role}_us": seconds / JOBS * 1e6 for role, seconds in used.items()})


def _wait_completed(rig: Rig, count: int) -> None:
    wait_for(lambda: _jobs(rig)["completed"] >= count, DONE_SECONDS, f"{count} jobs completed")


def _jobs(rig: Rig) -> dict[str, int]:
    counts: dict[str, int] = json.loads(rig.call("GET", "/stats")[1])["jobs"]
    return counts


def _kill_gateway(rig: Rig) -> None:
    """Kills and restarts the gateway in the middle of the client's next request."""
    before = _jobs(rig)["accepted"]
    wait_for(lambda: _jobs(rig)["accepted"] > before + WARM_JOBS, DONE_SECONDS, "more jobs accepted")
    rig.gateway.kill()
    rig.start_gateway_again()


def submit(rig: Rig, count: int, *more: str, kill_after: int = 0) -> float:
    """Submits the jobs and returns the client's peak RSS in MB. Kills the gateway after `kill_after` ids, unless 0."""
    command = [built("millrace"), "submit", "hash", "iterations=1", "--array", f"1-{count}", "-f", "-", *more]
    ids, peak_mb = set(), 0.0
    with subprocess.Popen(command, env={**clean_environment(), "MILLRACE_URL": f"http://127.0.0.1:{rig.port}"},
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        assert client.stdin and client.stdout
        client.stdin.write(b"{index}")
        client.stdin.close()
        for job in client.stdout:
            ids.add(job)
            if len(ids) % 5000 == 1:
                with contextlib.suppress(OSError, KeyError):  # the client may have exited
                    peak_mb = measure.memory_mb(client.pid)["peak_rss_mb"]
            if len(ids) == kill_after:
                _kill_gateway(rig)
    if client.returncode or len(ids) != count:
        raise Failed(f"{len(ids)} of {count} jobs have an id; the client ended with {client.returncode}")
    return peak_mb
