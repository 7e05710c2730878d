# SPDX-License-Identifier: Apache-2.0
"""Puts a cluster together, lets a trace run through it, and measures.

    jobs -> gateway -> queue -> crew of pods     KEDA, HPA -> deployment -> scheduler -> nodes <- Cluster Autoscaler
"""

import itertools
import statistics
from array import array
from collections import defaultdict

from simulator import autoscaler, hpa, keda
from simulator.broker import Queue
from simulator.builtin import Builtin, Queues
from simulator.client import WindowClient
from simulator.clock import Clock, Diary
from simulator.gateway import Gateway
from simulator.nodes import Cloud
from simulator.pods import RESIDENT, Crew, Pod
from simulator.replicaset import Deployment
from simulator.scheduler import Scheduler
from simulator.settings import BUILTIN

SAMPLES = 1500            # points of the curves of a run
KNOWN_JOBS = 1000         # the mean of so many first jobs stands for an earlier run of the same load
REST_MAX_SECONDS = 86400  # a cluster that has not come to rest so long after the last job never will


class Tally:
    """What happened to the jobs."""

    def __init__(self, clock, workloads, on_done):
        self._clock, self._on_done = clock, on_done
        self._cores = {kind: workload.cores for kind, workload in workloads.items()}
        self.submitted = 0
        self.completed = 0
        self.kills = 0
        self.used = 0.0        # core-seconds of jobs that completed
        self.used_by_resident = 0.0
        self.waits = array("d")

    def waited(self, job):
        self.waits.append(self._clock.now - job.arrived)

    def done(self, job):
        self.completed += 1
        self.used += job.seconds * self._cores[job.kind]
        if job.pod == RESIDENT:
            self.used_by_resident += job.seconds * self._cores[job.kind]
        self._on_done(job)

    def killed(self, job):
        self.kills += len(job.jobs)


class Sample:
    __slots__ = ("time", "backlog", "busy", "slots", "pods", "nodes", "cores")

    def __init__(self, **values):
        for name, value in values.items():
            setattr(self, name, value)


class Cluster:
    """One run. settings: of settings.Settings; kinds: those that the trace has; pause: (from, to), seconds in which all
    of them are paused."""

    def __init__(self, settings, kinds, seed=1, is_explained=False, pause=None):
        self.clock = clock = Clock(seed)
        self.diary = diary = Diary(clock, is_explained)
        self.settings = settings
        self.workloads = {kind: settings.workloads[settings.workers_of(kind)] for kind in kinds}
        self.tally = Tally(clock, self.workloads, self._ended)
        self._client = None
        self.cloud = Cloud(clock, diary, settings.world, settings.groups)
        self.scheduler = Scheduler(clock, diary, self.cloud, settings.world)
        self.cloud.on_ready = lambda node: self.scheduler.turn()
        self.scheduler.on_bound = lambda pod: self.crews[pod.workload.kind].begin(pod)
        self.gateways, self.queues = {}, {}    # by kind
        self.crews, self.deployments = {}, {}  # by the names of settings.workloads
        for name in dict.fromkeys(map(settings.workers_of, kinds)):
            self._add(name, [kind for kind in kinds if settings.workers_of(kind) == name])
        for crew in self.crews.values() if pause else ():
            clock.after(pause[0], crew.pause, True)
            clock.after(pause[1], crew.pause, False)
        if settings.flags:
            autoscaler.Autoscaler(clock, diary, settings.flags, settings.world, self.cloud, self.scheduler, self._evict)
        self.samples = []
        self._next_sample = 0.0
        self._last_job_at = 0.0
        self._peaks = dict.fromkeys(("backlog", "pods", "nodes"), 0)

    def _add(self, name, kinds):
        settings, clock, diary = self.settings, self.clock, self.diary
        workload, scale = settings.workloads[name], settings.scales[name]
        queues = {kind: Queue(clock, settings.broker, scale.queue) for kind in kinds}
        crew = self.crews[name] = Crew(clock, diary, workload, settings.world, queues, self.tally)
        crew.on_gone = self._gone
        gateways = {kind: Gateway(clock, settings, kind, crew) for kind in kinds}
        self.queues.update(queues)
        self.gateways.update(gateways)
        deployment = self.deployments[name] = Deployment(clock, diary, workload, settings.world, crew, self.scheduler)
        deployment.resize(scale.min)
        if name == BUILTIN:
            if settings.resident:
                crew.begin(Pod(RESIDENT, 0.0, settings.resident, 0.0))
            triggers = keda.Triggers(Queues(list(queues.values())), Builtin(clock, gateways, crew, crew.slots), scale)
        else:
            triggers = keda.Triggers(queues[name], gateways[name], scale)
        keda.Operator(clock, diary, scale, deployment, triggers)
        hpa.Autoscaler(clock, diary, scale, deployment, triggers, settings.world.hpa_sync)

    def _ended(self, job):
        self.gateways[job.kind].demand.ended(job)
        if self._client:
            self.clock.after(0, self._client.ended)

    def _tell_lengths(self, trace):
        lengths = defaultdict(list)
        for job in itertools.islice(trace.jobs(), KNOWN_JOBS):
            lengths[job.kind, job.program].append(job.seconds)
        for (kind, program), seconds in lengths.items():
            self.gateways[kind].expect(program, statistics.fmean(seconds))

    def _gone(self, pod):
        if pod.node:
            pod.node.remove(pod)
            self.scheduler.turn()

    def _evict(self, pod, grace):
        """By the Cluster Autoscaler, which waits no longer than grace."""
        if not pod.is_deleted:
            kind = pod.workload.kind
            self.crews[kind].end(pod, grace)
            self.deployments[kind].lost(pod)

    # ---- measuring ---------------------------------------------------------

    def _sample(self):
        nodes = self.cloud.nodes
        now = Sample(time=self.clock.now, backlog=sum(queue.backlog() for queue in self.queues.values()),
                     busy=sum(crew.busy * crew.cores for crew in self.crews.values()),
                     slots=sum(sum(pod.running_since is not None for pod in deployment.pods) * deployment.workload.slots
                               * deployment.workload.cores for deployment in self.deployments.values()),
                     pods=sum(len(deployment.pods) for deployment in self.deployments.values()),
                     nodes=len(nodes), cores=sum(node.group.cores for node in nodes))
        for name in self._peaks:
            self._peaks[name] = max(self._peaks[name], getattr(now, name))
        return now

    def _look(self, every):
        now = self._sample()
        if self.clock.now >= self._next_sample:
            self.samples.append(now)
            self._next_sample += every

    def _is_over(self):
        """Every job done, every pod gone but the least there has to be, every node ended."""
        tally = self.tally
        if self.clock.now > self._last_job_at + REST_MAX_SECONDS:
            return True
        if tally.completed < tally.submitted or any(node.group.min < self.cloud.count(node.group)
                                                    for node in self.cloud.nodes):
            return False
        return all(deployment.replicas <= self.settings.scales[kind].min
                   for kind, deployment in self.deployments.items())

    def run(self, trace, window=None):
        """trace: traces.Trace. window: of its client, as a function of the fleet's slots. Returns an Outcome."""
        every = max(1.0, trace.seconds / SAMPLES)
        self.clock.every(min(1.0, every) if trace.seconds < 7200 else every, 0.0, lambda: self._look(every))
        self._last_job_at = trace.seconds
        self._tell_lengths(trace)

        def submit(job):
            self.gateways[job.kind].submit(job)
        if window:
            self._client = WindowClient(self.clock, window, lambda: sum(crew.slots for crew in self.crews.values()),
                                        submit)

        def arrive(job):
            self.tally.submitted += 1
            (self._client.add if window else submit)(job)
        self.clock.run(trace.jobs(), arrive, self._is_over)
        self.samples.append(self._sample())
        return Outcome(self)


class Outcome:
    """The numbers of one run."""

    def __init__(self, cluster):
        tally = cluster.tally
        self.settings = cluster.settings
        self.seconds = cluster.clock.now
        self.submitted, self.completed, self.killed = tally.submitted, tally.completed, tally.kills
        self.used, self.paid = tally.used, cluster.cloud.paid()
        self.used_by_resident = tally.used_by_resident
        self.waits = sorted(tally.waits)
        self.samples = cluster.samples
        self.peaks = cluster._peaks
        self.diary = cluster.diary.lines

    @property
    def ratio(self):
        """Of the workers' nodes. 0 if none was ordered."""
        used = self.used - self.used_by_resident
        return self.paid / used if used > 1e-9 else float("inf") if self.paid else 0.0

    @property
    def whole_ratio(self):
        """With the system nodes, and the work that the resident did on them."""
        return (self.paid + self.settings.system_cores * self.seconds) / self.used if self.used else float("inf")

    def wait(self, share):
        """The wait that this share of the jobs did not exceed."""
        return self.waits[min(len(self.waits) - 1, int(share * len(self.waits)))] if self.waits else 0.0

    def wait_beyond_boot(self, share):
        """Without what the boot of a node takes on the average."""
        world = self.settings.world
        boot = (world.boot_least + world.boot_most) / 2 if self.settings.flags else 0.0
        return max(0.0, self.wait(share) - boot)
