# SPDX-License-Identifier: Apache-2.0
"""What 20,000 busy slots cost Redis; and /readyz and /metrics in fleets of several sizes.

The workers are simulated by load_workers, which has the real store client. They repeat the heartbeat and the offer of
one real worker with the default kinds, and claim the runs of a real sweep.
"""

import contextlib
import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import measure
import redis
from bench import Options
from report import Report
from rig import PROGRAM_KEY, QUEUE_TYPES, Failed, Rig, built, clean_environment, wait_for

WORKERS, SLOTS = 313, 20_000
WORKER_SLOTS = {"large": 64, "small": 4}
CORES_MAX = {"large": 1}  # Redis runs all scripts on one core
CASES = ("steady", "changing")  # commands of load_workers
FLEETS = (1, 313, 5000)  # ascending, because each includes the workers of the one before
ROUTES = ("readyz", "metrics")
ROUTE_RATIO_MAX = 2
CACHE_SECONDS = 1.05  # until /readyz asks Redis again
PROFILE = ("slots", "slot_memory", "drained", "kinds")


def run(report: Report, options: Options) -> None:
    with Rig(options.queue_types(QUEUE_TYPES)[0]) as rig:
        write_sample(rig, _workers(options) * max(WORKER_SLOTS.values()))
        rig.gateway.stop(20)  # its background tasks are not the workers' cost
        for size in WORKER_SLOTS:
            _measure_cores(report, options, rig, size)
        rig.start_gateway_again()
        _measure_routes(report, options, rig)


def _workers(options: Options) -> int:
    return int(options.size(WORKERS, tiny=2))


def _output(*argv: str, env: dict[str, str]) -> str:
    done = subprocess.run(argv, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed(f"{argv[0]} ended with {done.returncode}: {done.stderr[-600:]}")
    return done.stdout


# ---- simulated workers ----

def _store(rig: Rig) -> Any:
    return redis.Redis("127.0.0.1", rig.redis_port, decode_responses=True)


def start_real_worker(rig: Rig, slots: int) -> Any:
    return rig.start_worker(slots, executors=0, grace_seconds=0,
                            environments_file=rig.gateway.program.env["MILLRACE_ENVIRONMENTS_FILE"])


def _sample_worker(rig: Rig) -> dict[str, Any]:
    store = _store(rig)
    store.delete("work:offers")
    worker = start_real_worker(rig, 1)
    offer = wait_for(lambda: [one for one in store.zrange("work:offers", 0, -1) if "versions" in one], 60, "an offer")
    beat = store.get("worker:" + wait_for(lambda: store.zrange("workers", -1, -1), 60, "a heartbeat")[0])
    rig.stop_worker(worker)
    profile = {name: json.loads(beat)[name] for name in PROFILE}
    return {"beat": beat, "kinds": profile["kinds"], "profile": json.dumps(profile), "offer": offer[0]}


def write_sample(rig: Rig, jobs: int) -> None:
    """Starts a gateway, submits the jobs, and writes the file for load_workers."""
    rig.start_for_programs("/usr/bin/python3", slots=1)
    rig.stop_worker(rig.workers[0])
    sample, store = _sample_worker(rig), _store(rig)
    _output(built("millrace"), "sweep", "--detach", "--array", f"1-{jobs}", "--", "sleep", "3600", "{index}",
            env=clean_environment() | {"MILLRACE_URL": f"http://127.0.0.1:{rig.port}", "MILLRACE_API_KEY": PROGRAM_KEY})
    wait_for(lambda: store.zcard("ix:run") == jobs, 60, "all records")
    messages = store.pipeline(transaction=False)
    for job in store.zrange("ix:run", 0, -1):
        messages.hget(f"job:{job}", "message")
    with open(os.path.join(rig.path, "sample.json"), "w", encoding="utf-8") as file:
        json.dump(sample | {"messages": messages.execute()}, file)


@contextlib.contextmanager
def simulated(rig: Rig, workers: int, slots: int) -> Iterator[Callable[[str], None]]:
    """Yields a function that runs one command of load_workers."""
    argv = [built("load_workers"), rig.redis_url, os.path.join(rig.path, "sample.json"), str(workers), str(slots)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def command(word: str) -> None:
            print(word, file=process.stdin, flush=True)
            if not process.stdout or not process.stdout.readline():
                raise Failed(f"load_workers ended with {process.wait()}")

        command("beat")
        yield command


# ---- measurements ----

def _measure_cores(report: Report, options: Options, rig: Rig, size: str) -> None:
    workers, slots = _workers(options), WORKER_SLOTS[size]
    with simulated(rig, workers, slots) as command:
        command("steady")  # the first renewal adds fields to each record
        for _ in range(options.rounds):
            for case in CASES:
                command("beat")
                start, before = time.monotonic(), measure.on_cpu_seconds(rig.redis.pid)
                command(case)
                cores = measure.on_cpu_seconds(rig.redis.pid) - before
                report.measured(f"{size}_{case}", redis_cores=cores * SLOTS / (workers * slots),
                                slowdown=time.monotonic() - start)
    for case in CASES:
        report.bounded(f"{size}_{case}_redis_cores", report.median(f"{size}_{case}", "redis_cores"),
                       CORES_MAX.get(size))


def _measure_routes(report: Report, options: Options, rig: Rig) -> None:
    store = _store(rig)
    names = [f"worker:{name}" for name in store.zrange("workers", 0, -1)]
    wait_for(lambda: not store.exists(*names), 60, "the end of the simulated workers")
    _get_ms(rig, "readyz")  # removes them from the census, which would count as the time for one worker
    fleets = options.size(FLEETS, tiny=(1, 10))
    for workers in fleets:
        with simulated(rig, workers, 1) as command:
            for _ in range(options.rounds):
                command("beat")
                time.sleep(CACHE_SECONDS)
                report.measured(f"workers_{workers}", **{f"{route}_ms": _get_ms(rig, route) for route in ROUTES})
    for route in ROUTES:
        for workers in fleets[1:]:
            report.ratio(f"{route}_ms_{workers}_workers", report.median(f"workers_{workers}", f"{route}_ms"),
                         report.median("workers_1", f"{route}_ms"), at_most=ROUTE_RATIO_MAX)


def _get_ms(rig: Rig, route: str) -> float:
    start = time.monotonic()
    status, body = rig.call("GET", f"/{route}")
    if status != 200:
        raise Failed(f"GET /{route} was answered by {status}: {body[:300]}")
    return 1000 * (time.monotonic() - start)
