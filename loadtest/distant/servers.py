# SPDX-License-Identifier: Apache-2.0
"""What busy workers cost Redis and RabbitMQ. Their jobs sleep, and no gateway runs during a measurement."""

import contextlib
import functools
import hashlib
import json
import os
import time
from collections.abc import Callable, Iterator
from typing import Any

import measure
import redis
from bench import Options
from benches import leases
from distant import replay
from report import Report
from rig import QUEUE_TYPES, Failed, Rig, wait_for

LIMIT_FLEETS = ((40, 4), (20, 32))  # workers, slots
LIMIT_RATIO_MAX = 1.5
BUSY_WORKERS = 24
SIMULATED_WORKERS = 500
CYCLE_SECONDS = 3  # the shortest time in which a worker makes all its calls evenly
LARGE_FLEET = 128  # worker/inbox/lanes.c
SETTLE_SECONDS, SECONDS = 2, 5
SENDERS = {"free": "", "limited": ":submit:slots={slots}"}


class Naps:
    """A rig whose workers run the command `nap` for the senders of SENDERS, each with its name as its key."""

    def __init__(self, rig: Rig) -> None:
        self.rig = rig
        self.store: Any = redis.Redis("127.0.0.1", rig.redis_port, decode_responses=True)
        self._files = {name: os.path.join(rig.path, name)
                       for name in ("commands_file", "environments_file", "api_key_file")}
        self._write("commands_file", json.dumps({"nap": {"argv": ["/bin/sleep", "3600"], "input": "none"}}))
        self._write("environments_file", json.dumps({"python3": {"interpreter": "/usr/bin/python3"}}))

    def _write(self, name: str, text: str) -> None:
        with open(self._files[name], "w", encoding="utf-8") as file:
            file.write(text)

    def _call(self, sender: str, method: str, path: str, body: str | None = None) -> None:
        status, answer = self.rig.call(method, path, body, {"Authorization": f"Bearer {sender}"})
        if status >= 300:
            raise Failed(f"{method} {path} was answered by {status}: {answer[:300]}")

    @contextlib.contextmanager
    def workers(self, count: int, slots: int, **settings: str) -> Iterator[None]:
        self._write("api_key_file", "".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}"
                                            f"{rights.format(slots=count * slots)}\n"
                                            for name, rights in SENDERS.items()))
        self.rig.start_gateway(**self._files)
        for _ in range(count):
            self.rig.start_worker(slots, executors=0, grace_seconds=0, commands_file=self._files["commands_file"],
                                  environments_file=self._files["environments_file"], **settings)
        yield
        for worker in self.rig.workers[:]:
            self.rig.stop_worker(worker)
        self.rig.gateway.stop(20)

    @contextlib.contextmanager
    def running(self, sender: str, jobs: int) -> Iterator[None]:
        def count() -> int:
            time.sleep(0.1)
            return int(self.store.zcount("ix:command", 1e13, 2e13))  # lib.lua: the scores of running jobs

        self._call(sender, "POST", "/jobs",
                   json.dumps({"kind": "command", "params": {"command": "nap"}, "array": f"1-{jobs}"}) + "\n")
        wait_for(lambda: count() == jobs, 120, f"{jobs} running jobs")
        self.rig.gateway.stop(20)
        time.sleep(SETTLE_SECONDS)
        yield
        self.rig.start_gateway_again()
        self._call("free", "DELETE", "/jobs?kind=command")
        wait_for(lambda: count() == 0, 60, "the end of the jobs")


def _rates(options: Options, **counters: Callable[[], float]) -> dict[str, float]:
    """By how much each counter grows in a second."""
    start, before = time.monotonic(), {name: read() for name, read in counters.items()}
    time.sleep(options.size(SECONDS, tiny=0.5))
    return {name: (read() - before[name]) / (time.monotonic() - start) for name, read in counters.items()}


def slot_limit(report: Report, options: Options) -> None:
    """Redis's commands while a sender fills its `slots=`, against a sender without a limit."""
    with Rig(options.queue_types(QUEUE_TYPES)[0]) as rig:
        naps = Naps(rig)
        for count, slots in options.size(LIMIT_FLEETS, tiny=((2, 2),)):
            jobs = count * slots
            with naps.workers(count, slots, kinds="command"):
                for sender in SENDERS:
                    with naps.running(sender, jobs):
                        report.measured(f"{sender}_{jobs}",
                                        **_rates(options, commands=lambda: rig.redis_info("total_commands_processed")))
            report.paired_ratio(f"slot_limit_commands_{jobs}_jobs", f"limited_{jobs}", f"free_{jobs}", "commands",
                                at_most=LIMIT_RATIO_MAX)


def busy_workers(report: Report, options: Options) -> None:
    """Both servers' CPU for workers of one slot and the default kinds, which take their fleet for a large one."""
    workers = options.size(BUSY_WORKERS, tiny=2)
    with Rig(options.queue_types(QUEUE_TYPES)[0]) as rig:
        naps = Naps(rig)
        counters = {"broker_ms": lambda: 1000 * measure.on_cpu_seconds(rig.broker.pid),
                    "redis_ms": lambda: 1000 * measure.on_cpu_seconds(rig.redis.pid),
                    "redis_commands": lambda: rig.redis_info("total_commands_processed"),
                    "redis_reads": lambda: rig.redis_info("total_reads_processed")}
        naps.store.zadd("workers", {f"other-{number}": 2**52 for number in range(LARGE_FLEET)})
        with naps.workers(workers, 1), naps.running("free", workers):
            rates = [_rates(options, **counters) for _ in range(options.rounds)]
        time.sleep(SETTLE_SECONDS)
        idle = _rates(options, **counters)
    for busy in rates:
        report.measured("busy_worker", **{field: (busy[field] - idle[field]) / workers for field in counters})
    for field in counters:
        report.fact(f"busy_worker_{field}", report.median("busy_worker", field))


def many_workers(report: Report, options: Options) -> None:
    """Redis's CPU for simulated workers of one slot, more than a machine could run. They take turns with the floor,
    which is their commands without the scripts' logic."""
    workers = options.size(SIMULATED_WORKERS, tiny=10)
    with Rig(options.queue_types(QUEUE_TYPES)[0]) as rig, contextlib.ExitStack() as stack:
        leases.write_sample(rig, workers)
        rig.gateway.stop(20)
        cycle = functools.partial(_run_cycle, stack.enter_context(leases.simulated(rig, workers, 1)))
        cycle()  # the first renewal adds fields to each record
        calls = replay.record(rig.redis_port, cycle)
        report.measured("commands_by_key", calls=len(calls), **replay.commands_by_key(calls))
        floor = functools.partial(stack.enter_context(replay.replaying(rig.redis_port, calls, workers)), CYCLE_SECONDS)
        for sync in "always", "everysec":
            rig.configure_redis("appendfsync", sync)
            for _ in range(options.rounds):
                report.measured(f"{sync}_workers", **_cost_of_a_worker(rig, cycle, workers))
                report.measured(f"{sync}_floor", **_cost_of_a_worker(rig, floor, workers))
                cycle()  # the floor has written old times, so the next reports would cost more than usual
            report.paired_ratio(f"many_workers_redis_ms_{sync}", f"{sync}_workers", f"{sync}_floor", "redis_ms")


def _run_cycle(command: Callable[[str], None]) -> None:
    for _ in range(CYCLE_SECONDS):
        command("steady")


def _cost_of_a_worker(rig: Rig, turn: Callable[[], None], workers: int) -> dict[str, float]:
    cpu, commands = measure.on_cpu_seconds(rig.redis.pid), rig.redis_info("total_commands_processed")
    turn()
    worker_seconds = CYCLE_SECONDS * workers
    return {"redis_ms": 1000 * (measure.on_cpu_seconds(rig.redis.pid) - cpu) / worker_seconds,
            "commands": (rig.redis_info("total_commands_processed") - commands) / worker_seconds}
