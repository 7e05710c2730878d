# SPDX-License-Identifier: Apache-2.0
"""The two queues of a kind in RabbitMQ, and what its management API says about them, which is older.

The numbers of a queue reach the API in two steps: every so often the queue
tells its node (quorum_tick_interval), and every so often a collector takes
a sample of what the node knows, which is what the API reads
(sample_retention_policies). The two know nothing of each other. ./run bench lag
measures it: with RabbitMQ 3.10 and the defaults of 5 s twelve messages showed
after 1 to 10 s.
"""

from collections import deque


class Job:
    __slots__ = ("arrived", "seconds", "kind", "program", "is_in_open_group", "submitted", "begun", "slots", "pod")

    def __init__(self, arrived, seconds, kind, program="", is_in_open_group=False, slots=1):
        self.slots = slots
        self.pod = ""             # the name of the one that runs it
        self.arrived = arrived
        self.submitted = arrived  # later if its client holds it back
        self.program = program    # jobs of one program share their history
        self.is_in_open_group = is_in_open_group
        self.seconds = seconds
        self.kind = kind
        self.begun = None  # when its first run began

    @property
    def jobs(self):
        """Those of this message."""
        return (self,)


class Bundle:
    """Small jobs in one message: a slot computes them in a row."""
    __slots__ = ("jobs", "seconds", "kind")
    slots = 1

    def __init__(self, jobs):
        self.jobs = jobs
        self.kind = jobs[0].kind
        self.seconds = sum(job.seconds for job in jobs)


class Queue:
    def __init__(self, clock, intervals, name):
        dice = clock.dice(f"statistics {name}")
        self._clock = clock
        self._collects_every = intervals.sample_interval
        self._collected_first = dice.random() * self._collects_every
        self._told = deque([(-1.0, 0, 0)])  # (time, ready, unacknowledged), as the queue told its node
        self.ready = deque()
        self.bundles = deque()  # ready, in the second queue
        self.unacknowledged = 0  # of both
        self._had_bundle = False  # the two take turns
        self.is_paused = False  # its kind: nobody consumes
        clock.every(intervals.queue_interval, dice.random() * intervals.queue_interval, self._tell)

    def _tell(self):
        now, told = self._clock.now, self._told
        told.append((now, *self.counted()))
        while told[1][0] <= now - self._collects_every:  # every collection from now on finds a later one
            told.popleft()

    def _place(self, message):
        return self.bundles if isinstance(message, Bundle) else self.ready

    def publish(self, message):
        self._place(message).append(message)

    def take(self):
        self.unacknowledged += 1
        self._had_bundle = bool(self.bundles) and not (self._had_bundle and self.ready)
        return (self.bundles if self._had_bundle else self.ready).popleft()

    def acknowledge(self):
        self.unacknowledged -= 1

    def requeue(self, message):
        """Handed back, or lost with its consumer: it goes where it came from."""
        self.acknowledge()
        self._place(message).appendleft(message)

    def __len__(self):
        return len(self.ready) + len(self.bundles) + self.unacknowledged

    def backlog(self):
        """Jobs that wait."""
        return len(self.ready) + sum(len(bundle.jobs) for bundle in self.bundles)

    def counted(self):
        """(ready, unacknowledged) messages of the queues that the scaler asks for, at this moment."""
        return len(self.ready) + len(self.bundles), self.unacknowledged

    def as_reported(self):
        """(ready, unacknowledged), as the API says at this moment."""
        ticks = (self._clock.now - self._collected_first) // self._collects_every
        collected = self._collected_first + ticks * self._collects_every
        for time, ready, unacknowledged in reversed(self._told):
            if time <= collected:
                return ready, unacknowledged
        return 0, 0
