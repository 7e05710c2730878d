# SPDX-License-Identifier: Apache-2.0
"""Plans from one seed which fault happens when.

A run is a series of bursts. A burst's plan depends only on the seed and the burst's number, so a single burst can be
repeated.
"""

import random
from dataclasses import dataclass

BURST_SECONDS = 24.0
FAULTS_PER_BURST = 22


@dataclass(frozen=True)
class PlannedFault:
    """One fault of a burst: its start, its duration, and the seed from which it chooses its target."""

    at: float  # seconds from the start of the burst
    fault: str
    seconds: float
    seed: int


@dataclass(frozen=True)
class Seed:
    """Written S, or S:B to begin with burst B."""

    number: int
    first: int = 0

    @classmethod
    def read(cls, text):
        number, _, first = text.partition(":")
        return cls(int(number), int(first or 0))

    def rng(self, *names):
        """Returns a random generator that is the same each time for these names."""
        return random.Random(":".join(map(str, (self.number, *names))))


def plan(seed, burst, faults):
    """Returns the faults of a burst in order of their start. `faults` are rows of faults.FAULTS."""
    rng = seed.rng("plan", burst)
    planned = []
    chosen = rng.choices(faults, [fault.weight for fault in faults], k=FAULTS_PER_BURST) if faults else ()
    for fault in chosen:
        at, seconds = rng.uniform(0, BURST_SECONDS * 0.85), rng.uniform(fault.shortest, fault.longest)
        planned.append(PlannedFault(at, fault.name, seconds, rng.getrandbits(32)))
    return sorted(planned, key=lambda each: each.at)
