# SPDX-License-Identifier: Apache-2.0
"""Simulates how the gateway turns jobs into messages (api/queue/bundler.c and api/repair/requeue.c).

A small job is published at once if no bundle waits for its confirm, and otherwise with the next bundle. Bundles are
used only while a worker is known to read them. Otherwise each job gets its own message, and queued bundles are split.
"""

from simulator.broker import Bundle, Job, Queue
from simulator.clock import Clock, Diary
from simulator.pods import Crew
from simulator.settings import Bundles


class Gateway:
    """The gateway's handling of one kind."""

    def __init__(self, clock: Clock, diary: Diary, rules: Bundles, queue: Queue, crew: Crew) -> None:
        self._clock, self._diary, self._rules, self._queue, self._crew = clock, diary, rules, queue, crew
        self._pending: list[Job] = []
        self._work = 0.0  # seconds of work in the pending jobs
        self._unconfirmed = 0
        self._is_polling = False

    def _has_bundle_reader(self) -> bool:
        return self._clock.now < self._crew.serves_until + self._rules.read_for

    def submit(self, job: Job) -> None:
        rules = self._rules
        if (job.seconds > rules.work or job.kind not in rules.kinds or self._queue.is_paused
                or not self._has_bundle_reader()):
            self._crew.submit(job)
            return
        if self._work + job.seconds > rules.work:
            self._publish()
        self._pending.append(job)
        self._work += job.seconds
        if not self._unconfirmed or len(self._pending) == rules.jobs:
            self._publish()

    def _publish(self) -> None:
        self._crew.submit(Bundle(self._pending))
        self._pending, self._work = [], 0.0
        self._unconfirmed += 1
        self._clock.after(self._rules.confirm, self._confirmed)
        if not self._is_polling:  # start the timer late: most traces have no bundle, and polling slows long ones
            self._is_polling = True
            self._clock.every(self._rules.look, self._clock.now, self._split_unread_bundles)

    def _confirmed(self) -> None:
        self._unconfirmed -= 1
        if self._pending and not self._unconfirmed:
            self._publish()

    def _split_unread_bundles(self) -> None:
        bundles = self._queue.bundles
        if not bundles or self._queue.is_paused or self._has_bundle_reader():
            return
        self._diary.note("gateway", "no worker reads bundles: the {} jobs of {} get their own messages",
                         sum(len(bundle.jobs) for bundle in bundles), len(bundles))
        while bundles:
            for job in bundles.popleft().jobs:
                self._crew.submit(job)
