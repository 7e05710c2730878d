# SPDX-License-Identifier: Apache-2.0
"""Compares two pools with one pool of large nodes, for a trace in which a few jobs need much more memory.

Each pool is a copy of the kind run's Deployment and ScaledObject, with nodes of its own. For the cluster a pool is a
kind, and each attempt is a job. hpa/README.md lists the assumptions.
"""

import math
import random
import re
import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from simulator import report
from simulator.broker import Job
from simulator.cluster import Cluster
from simulator.settings import Settings, SettingsError, with_changes
from simulator.traces import FileTrace, Trace

KIND = "run"
EXAMPLE = "4x2560M@0.2016,4x6041M@0.2646"  # m7i.xlarge; r7i.xlarge, the cheapest of that generation for a large job
LARGE_SHARE, FACTOR = 0.02, 8
SEEDS = 3
HEADROOM = 8 / 7  # of maxReplicaCount, as docs/operate/scaling.md advises
LEGEND = f"""\
Means of {SEEDS} seeds. {LARGE_SHARE:.0%} of the jobs are large: they need {FACTOR} times the memory of a small slot. \
cost: of all nodes, from
the order of each to its end. wasted: the share of the busy slots' time in attempts that ran out of memory. p95: seconds
between a job's arrival and the start of its last attempt. saving: of the first line against this one."""


class Pool(NamedTuple):
    name: str
    slots: int
    slot_mib: int
    price: float  # of a node, per hour


class Case(NamedTuple):
    """Sizes are multiples of a small slot."""
    title: str
    pool_count: int
    usual_guess: int
    large_guess: int


CASES = (Case("two pools, memory_max", 2, 1, 1),
         Case("large nodes, all ask for the most", 1, FACTOR, FACTOR),
         Case("large nodes, memory_max", 1, 1, 1),
         Case("two pools, sizes known", 2, 1, FACTOR),
         Case("large nodes, sizes known", 1, 1, FACTOR))


class Result(NamedTuple):
    cost: float
    nodes: float
    wasted: float
    wait: float
    large_wait: float


def parse(text: str) -> list[Pool]:
    """The small pool and the large one."""
    found = re.fullmatch(",".join([r"([1-9]\d{0,3})x([1-9]\d*)([MG])@(\d*\.?\d+)"] * 2), text)
    if not found or not float(found[8]):
        raise SettingsError(f"--pools takes SLOTSxMEMORY@PRICE of a small and a large node, as {EXAMPLE}, not '{text}'")
    small, large = (Pool(name, int(slots), int(memory) * (1024 if unit == "G" else 1), float(price))
                    for name, slots, memory, unit, price in (("small", *found.groups()[:4]),
                                                             ("large", *found.groups()[4:])))
    if large.slots * large.slot_mib < FACTOR * small.slot_mib:
        raise SettingsError(f"--pools: a large job needs {FACTOR * small.slot_mib}M, which the large node lacks")
    return [small, large]


class Attempts:
    """A trace of first attempts, and their successors. The same seed gives each case the same large jobs."""

    def __init__(self, trace: Trace | FileTrace, pools: list[Pool], case: Case, seed: int) -> None:
        self.seconds, self.pools, self._unit_mib = trace.seconds, pools[-case.pool_count:], pools[0].slot_mib
        self.first: list[Job] = []
        self.last: list[Job] = []
        self.last_of_large: list[Job] = []
        self.successors: dict[Job, Job] = {}
        dice = random.Random(f"{seed}/memory")  # noqa: S311 - a simulation
        for job in trace.jobs():
            is_large, peak_at = dice.random() < LARGE_SHARE, dice.random() * job.seconds
            size, attempts = case.large_guess if is_large else case.usual_guess, []
            while is_large and size < FACTOR:
                attempts.append(self._place(job, size, peak_at))
                size *= 2
            attempts.append(self._place(job, size, job.seconds))
            self.successors.update(zip(attempts, attempts[1:], strict=False))
            self.first.append(attempts[0])
            self.last.append(attempts[-1])
            if is_large:
                self.last_of_large.append(attempts[-1])

    def _place(self, job: Job, size: int, seconds: float) -> Job:
        mib = size * self._unit_mib
        pool = next(pool for pool in self.pools if mib <= pool.slots * pool.slot_mib)
        return Job(job.arrived, seconds, pool.name, job.program, job.is_in_open_group, math.ceil(mib / pool.slot_mib))

    def jobs(self) -> Iterator[Job]:
        return iter(self.first)

    def busy_pods(self, pool: Pool) -> float:
        """The mean over the trace."""
        seconds = sum(job.seconds / (pool.slots // job.slots) for job in (*self.successors, *self.last)
                      if job.kind == pool.name)
        return float(seconds / max(self.seconds, 1))


class GrowingCluster(Cluster):
    """Publishes the successor of an attempt that ran out of memory."""

    def __init__(self, settings: Settings, attempts: Attempts, seed: int) -> None:
        super().__init__(settings, list(settings.scales), seed)
        self._successors = attempts.successors
        for name, gateway in self.gateways.items():
            gateway.demand.lengths = self.gateways["large"].demand.lengths  # a program has one history
            gateway.demand.declared_slots = settings.workloads[name].slots

    def _ended(self, job: Job) -> None:
        if successor := self._successors.get(job):
            self.tally.submitted += 1
            self.gateways[job.kind].demand.forget(job)
            self.gateways[successor.kind].demand.arrived(successor)
            self.clock.after(0, self.crews[successor.kind].submit, successor)
        else:
            super()._ended(job)


def _settings_for(shipped: Settings, attempts: Attempts) -> Settings:
    """Requests and allocatable resources stay as shipped, so a pod still fills a node."""
    pod = shipped.workloads[KIND]
    group = next((group for group in shipped.groups if group.takes(pod) and group.capacity(pod) == 1), None)
    if not shipped.flags or not group:
        raise SettingsError("--pools needs a Cluster Autoscaler and a node for each pod, as in the overlay eks")
    scales, workloads, groups = {}, {}, []
    for pool in attempts.pools:
        name, labels = pool.name, (("millrace/pool", pool.name),)
        most = max(1, math.ceil(HEADROOM * attempts.busy_pods(pool)))
        scales[name] = replace(shipped.scales[KIND], queue=name, value=pool.slots, max=most)
        workloads[name] = replace(pod, name=name, kind=name, slots=pool.slots, selector=labels)
        groups.append(replace(group, name=name, cores=pool.slots, labels=labels, max=len(attempts.first)))
    return replace(shipped, scales=scales, workloads=workloads, groups=tuple(groups),
                   flags=replace(shipped.flags, nodes_max=math.inf))


def _p95(jobs: list[Job]) -> float:
    waits: list[float] = sorted(job.begun - job.arrived for job in jobs)
    return waits[int(0.95 * len(waits))] if waits else 0.0


def simulate(shipped: Settings, changes: Mapping[str, str], attempts: Attempts, seed: int) -> Result:
    cluster = GrowingCluster(with_changes(_settings_for(shipped, attempts), changes), attempts, seed)
    run = cluster.run(attempts)
    if not 0 < run.completed == run.submitted:
        raise SettingsError(f"--pools: nothing to compare, since {run.completed} of {run.submitted} attempts ended")
    wasted, useful = (sum(job.seconds * job.slots for job in jobs) for jobs in (attempts.successors, attempts.last))
    cost = sum(cluster.cloud.paid(pool.name) / pool.slots / 3600 * pool.price for pool in attempts.pools)
    return Result(cost, run.peaks["nodes"], wasted / (wasted + useful), _p95(attempts.last),
                  _p95(attempts.last_of_large))


def compare(shipped: Settings, changes: Mapping[str, str], pools: list[Pool],
            traces: Mapping[int, Trace | FileTrace]) -> str:
    """The table. traces: by seed."""
    results = defaultdict(list)
    for seed, trace in traces.items():
        if trace.window:
            raise SettingsError(f"--pools does not simulate the client of the trace {trace.name}")
        for case in CASES:
            results[case].append(simulate(shipped, changes, Attempts(trace, pools, case, seed), seed))
    lines = [["fleet", "cost", "nodes", "wasted", "p95 all", "p95 large", "saving"]]
    for case, runs in results.items():
        mean = Result(*map(statistics.fmean, zip(*runs, strict=True)))
        savings = [1 - first.cost / run.cost for first, run in zip(results[CASES[0]], runs, strict=True)]
        lines.append([case.title, f"{mean.cost:.2f}", f"{mean.nodes:.0f}", f"{mean.wasted:.1%}", f"{mean.wait:.0f}",
                      f"{mean.large_wait:.0f}", f"{min(savings):.0%} to {max(savings):.0%}" * (case != CASES[0])])
    return str(report.table(lines))
