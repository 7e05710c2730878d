# SPDX-License-Identifier: Apache-2.0
"""Simulates how the gateway turns jobs into messages (api/queue/bundler.c), and GET /scaling.

A small job is published at once if no bundle waits for its confirm, and otherwise with the next bundle. A kind without
workers bundles only tiny jobs.
"""

import itertools
from collections.abc import Iterator

from simulator.broker import Bundle, Job, Queue
from simulator.clock import Clock
from simulator.demand import Demand, Sums
from simulator.pods import Crew
from simulator.settings import Settings


class Gateway:
    """The gateway's handling of one kind."""

    def __init__(self, clock: Clock, settings: Settings, kind: str, crew: Crew) -> None:
        self._clock, self._kind, self._crew = clock, kind, crew
        self._queue: Queue = crew.queues[kind]
        self._rules, self._scaling = settings.bundles, settings.demand
        self.demand = Demand(self._scaling.horizon, self._scaling.standby)
        if self._scaling.history_lost_at is not None:
            clock.at(self._scaling.history_lost_at, self.demand.lengths.lose_history)
        self._pending: list[Job] = []
        self._work = 0.0  # seconds of work in the pending jobs
        self._unconfirmed = 0

    def expect(self, program: str, seconds: float) -> None:
        """Before the run: what is known about a program whose jobs take so long on average."""
        if self._scaling.length == "history":
            self.demand.lengths.set_history(program, seconds * self._scaling.error)
        elif self._scaling.length == "formula":
            self.demand.lengths.set_formula(program, seconds * self._scaling.error)

    # ---- GET /scaling ----

    def answers(self) -> bool:
        scaling = self._scaling
        return scaling.away_from is None or not scaling.away_from <= self._clock.now < scaling.away_until

    def _waiting(self) -> Iterator[Job]:
        """The jobs of a bundle are never claimed, so they count as waiting until they have ended."""
        queue = self._queue
        bundles = itertools.chain(queue.bundles, (each for each in self._running() if isinstance(each, Bundle)))
        reserving = (job for job in self._crew.reserving.values() if job.kind == self._kind)
        jobs = itertools.chain(queue.ready, reserving, (job for b in bundles for job in b.jobs))
        return iter(()) if queue.is_paused else jobs

    def _running(self) -> Iterator[Job | Bundle]:
        return (each for each in self._crew.running if each.kind == self._kind)

    def sums(self) -> Sums:
        running = {job: self._crew.running[job] for job in self._running() if isinstance(job, Job)}
        return self.demand.sums(self._clock.now, running, list(self._waiting()), self._queue.is_paused)

    def slots_needed(self) -> int:
        return self.sums().slots()

    def needs_slots(self) -> bool:
        """The same as slots_needed() > 0, but fast: KEDA asks for this more often."""
        self.demand.note_backlog(self._clock.now, self._waiting())
        stands_by = self.demand.was_active(self._clock.now) and not self._queue.is_paused
        return stands_by or any(self._running()) or any(self._waiting())

    # ---- submits ----

    def submit(self, job: Job) -> None:
        rules = self._rules
        job.submitted = self._clock.now
        self.demand.arrived(job)
        has_worker = self._clock.now < self._crew.serves_until + rules.read_for
        longest = rules.work if has_worker else rules.tiny
        if job.seconds > longest or job.kind not in rules.kinds or self._queue.is_paused:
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

    def _confirmed(self) -> None:
        self._unconfirmed -= 1
        if self._pending and not self._unconfirmed:
            self._publish()
