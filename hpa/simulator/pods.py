# SPDX-License-Identifier: Apache-2.0
"""A worker pod, from its creation to its last breath, and the jobs that it runs in between.

    pending -> starting -> running -> (deleted: drains) -> gone

It starts to consume as soon as it runs. Deleted while it runs jobs, it takes no
more, finishes what it has, and goes; what is still running when its grace ends
is cut short and goes back to the queue.

A job of several slots waits in the pod that has received it until enough are free (worker/slot/multislot.c).
"""

import math
from collections import deque

REQUEUE_SECONDS = 5  # plus the job's age: so long it waits for slots in one pod
RESIDENT = "resident"  # the name of its pod


class Pod:
    __slots__ = ("name", "uid", "workload", "created", "node", "running_since", "is_deleted", "is_gone", "jobs",
                 "cost_kept", "cost_falls_at", "is_waiting", "deleted_at", "free", "requeue_at")

    def __init__(self, name, uid, workload, created):
        self.name = name
        self.uid = uid                # random, which decides between equals
        self.workload = workload
        self.created = created
        self.node = None
        self.running_since = None
        self.is_deleted = False
        self.is_gone = False
        self.deleted_at = None
        self.jobs = {}                # job, or bundle of them -> when it began here
        self.free = 0                 # slots
        self.requeue_at = None        # of the job that waits for slots here
        self.cost_kept = 0            # slots that its deletion cost still stands for, and how long at least
        self.cost_falls_at = 0.0
        self.is_waiting = False       # it stands in the workload's row for the next message


class Crew:
    """All pods of one workload as their queues see them: consumers with as many messages at a time as slots.

    queues: by kind. Those that have messages take turns (worker/inbox/consume_pick.c)."""

    def __init__(self, clock, diary, workload, world, queues, tally):
        self._clock, self._diary, self._workload, self.queues, self._tally = clock, diary, workload, queues, tally
        self._turns = deque(queues.values())
        self._world = world
        self.cores = workload.cores
        self._cost_after = math.inf if workload.cost_after is None else workload.cost_after
        self._row = deque()  # pods with a free slot; the broker serves them in turn
        self.running = {}    # job, or bundle of them -> when it began
        self.reserving = {}  # pod -> the job that waits for slots there
        self.slots = 0       # of the pods that consume
        self.serves_until = -math.inf  # when the last of them was deleted; inf while there is one
        self.on_gone = None  # told of each pod that has ended

    @property
    def busy(self):
        """Slots with a job."""
        return sum(job.slots for job in self.running)

    def submit(self, job):
        self.queues[job.kind].publish(job)
        if self._row:
            self._deliver()

    def pause(self, is_paused):
        for queue in self._turns:
            queue.is_paused = is_paused
        self._deliver()

    def begin(self, pod):
        """Its process runs and consumes."""
        if pod.is_deleted:
            return
        pod.running_since = self._clock.now
        pod.free = pod.workload.slots
        self.slots += pod.free
        self.serves_until = math.inf
        self._join(pod)
        self._deliver()

    def end(self, pod, grace=None):
        """SIGTERM. grace: seconds, where less than the pod's own are granted."""
        if pod.running_since is not None and not pod.is_deleted:
            self.slots -= pod.workload.slots
            self.serves_until = math.inf if self.slots else self._clock.now
        pod.is_deleted = True
        pod.deleted_at = self._clock.now
        self._stop_reserving(pod)
        if not pod.jobs:
            self._clock.after(self._world.pod_end if pod.running_since is not None else 0.0, self._leave, pod)
            return
        grace = min(self._workload.grace if grace is None else grace, self._workload.grace, self._workload.job_grace)
        self._clock.after(grace, self._cut, pod)

    def _join(self, pod):
        if not pod.is_waiting:
            pod.is_waiting = True
            self._row.append(pod)

    def _next_queue(self):
        """The one whose turn it is, which is then the first. None if no message waits."""
        turns = self._turns
        for _ in range(len(turns)):
            if (turns[0].ready or turns[0].bundles) and not turns[0].is_paused:
                return turns[0]
            turns.rotate(-1)
        return None

    def _deliver(self):
        row, clock = self._row, self._clock
        while row and (queue := self._next_queue()) is not None:
            pod = row.popleft()
            pod.is_waiting = False
            if pod.is_deleted:
                continue
            job = queue.take()
            self._turns.rotate(-1)
            if job.slots <= pod.free:
                self._start(pod, job)
            else:
                self.reserving[pod] = job
                pod.requeue_at = clock.now + REQUEUE_SECONDS + clock.now - job.submitted
                clock.at(pod.requeue_at, self._stop_reserving, pod)

    def _start(self, pod, job):
        clock = self._clock
        for one in job.jobs:
            one.pod = pod.name
            if one.begun is None:
                one.begun = clock.now
                self._tally.waited(one)
        if pod.cost_kept > len(pod.jobs) and pod.cost_falls_at <= clock.now:
            pod.cost_kept = len(pod.jobs)
        pod.jobs[job] = clock.now
        pod.free -= job.slots
        self.running[job] = clock.now
        clock.after(job.seconds, self._finish, pod, job)
        if pod.free:
            self._join(pod)

    def _stop_reserving(self, pod):
        if pod in self.reserving and (pod.is_deleted or pod.requeue_at <= self._clock.now):
            job = self.reserving.pop(pod)
            self.queues[job.kind].requeue(job)
            self._join(pod)
            self._deliver()

    def cost(self, pod):
        """The deletion cost that the worker has told the cluster (worker/report/pod.c), in slots: those that have been at the
        same job for long. Busy with shorter jobs it keeps up what it told; with fewer it takes that back after a while.
        Worked out when somebody asks."""
        if pod.running_since is None:
            return 0
        kept = pod.cost_kept if self._clock.now < pod.cost_falls_at else min(len(pod.jobs), pod.cost_kept)
        return max(self._long(pod), kept)

    def _long(self, pod):
        return sum(began + self._cost_after <= self._clock.now for began in pod.jobs.values())

    def _note_cost(self, pod, began):
        """A job that began then has ended."""
        now, raised_at = self._clock.now, began + self._cost_after
        if raised_at <= now:
            pod.cost_kept = max(pod.cost_kept, 1 + self._long(pod))
            pod.cost_falls_at = max(raised_at + self._workload.cost_pause, now + self._workload.cost_hold)
        elif pod.cost_falls_at <= now:
            pod.cost_kept = min(pod.cost_kept, len(pod.jobs))

    def _finish(self, pod, job):
        if job not in pod.jobs:
            return  # it was cut short
        began = pod.jobs.pop(job)
        pod.free += job.slots
        del self.running[job]
        self.queues[job.kind].acknowledge()
        for one in job.jobs:
            self._tally.done(one)
        if pod.is_deleted:
            if not pod.jobs:
                self._clock.after(self._world.pod_end, self._leave, pod)
            return
        if pod not in self.reserving:
            self._join(pod)
        elif self.reserving[pod].slots <= pod.free:
            self._start(pod, self.reserving.pop(pod))
        self._deliver()
        self._note_cost(pod, began)

    def _cut(self, pod):
        if not pod.jobs:
            return
        self._diary.note(pod.name, "its grace of {:g} s is over: {} jobs are cut short",
                         self._clock.now - pod.deleted_at, len(pod.jobs))
        for job in reversed(pod.jobs):
            self.queues[job.kind].requeue(job)
            self._tally.killed(job)
            del self.running[job]
        pod.jobs.clear()
        self._leave(pod)
        self._deliver()

    def _leave(self, pod):
        if not pod.is_gone:
            pod.is_gone = True
            self.on_gone(pod)
