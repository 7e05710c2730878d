#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Estimates pi on a fleet: throws points at a square, and counts those inside the circle."""
import random

import millrace

POINTS = 1_000_000


def simulate(seed: int) -> int:
    rng = random.Random(seed)
    return sum(rng.random() ** 2 + rng.random() ** 2 < 1 for _ in range(POINTS))


if __name__ == "__main__":
    with millrace.Executor() as fleet:
        hits = list(fleet.map(simulate, range(20)))
    print(4 * sum(hits) / len(hits) / POINTS)
