# SPDX-License-Identifier: Apache-2.0
"""The gateway, as far as it decides what a message is: api/queue/bundler.c and api/repair/requeue.c.

A small job leaves at once if no bundle waits for its confirm, else with the next
one. That holds while a worker is known to read bundles. Where none is, each job
is a message of its own, and those of waiting bundles become such.
"""

from simulator.broker import Bundle, Job, Queue
from simulator.clock import Clock, Diary
from simulator.pods import Crew
from simulator.settings import Bundles


class Gateway:
    """For one kind."""

    def __init__(self, clock: Clock, diary: Diary, rules: Bundles, queue: Queue, crew: Crew) -> None:
        self._clock, self._diary, self._rules, self._queue, self._crew = clock, diary, rules, queue, crew
        self._gathered: list[Job] = []
        self._work = 0.0  # of those
        self._unconfirmed = 0
        self._is_looking = False

    def _is_read(self) -> bool:
        return self._clock.now < self._crew.serves_until + self._rules.read_for

    def submit(self, job: Job) -> None:
        rules = self._rules
        if job.seconds > rules.work or job.kind not in rules.kinds or self._queue.is_paused or not self._is_read():
            self._crew.submit(job)
            return
        if self._work + job.seconds > rules.work:
            self._send()
        self._gathered.append(job)
        self._work += job.seconds
        if not self._unconfirmed or len(self._gathered) == rules.jobs:
            self._send()

    def _send(self) -> None:
        self._crew.submit(Bundle(self._gathered))
        self._gathered, self._work = [], 0.0
        self._unconfirmed += 1
        self._clock.after(self._rules.confirm, self._confirmed)
        if not self._is_looking:  # most traces have no bundle, and a week has many seconds
            self._is_looking = True
            self._clock.every(self._rules.look, self._clock.now, self._look)

    def _confirmed(self) -> None:
        self._unconfirmed -= 1
        if self._gathered and not self._unconfirmed:
            self._send()

    def _look(self) -> None:
        bundles = self._queue.bundles
        if not bundles or self._queue.is_paused or self._is_read():
            return
        self._diary.note("gateway", "no worker reads bundles: the {} jobs of {} go on alone",
                         sum(len(bundle.jobs) for bundle in bundles), len(bundles))
        while bundles:
            for job in bundles.popleft().jobs:
                self._crew.submit(job)
