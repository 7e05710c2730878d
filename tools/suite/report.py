# SPDX-License-Identifier: Apache-2.0
"""What ./run test prints at the end of a part and at the very end, and the file with the time of each test."""

import contextlib
import csv
import os
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from suite.outcomes import Outcome

SHOWN = 10  # how many of the slowest tests and files are printed


@dataclass
class Stopwatch:
    """Adds up wall time, and the CPU time of the child processes that have ended, with their descendants."""

    seconds: float = 0.0
    cpu_seconds: float = 0.0

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        start = os.times()
        yield
        end = os.times()
        self.seconds += end.elapsed - start.elapsed
        self.cpu_seconds += end.children_user + end.children_system - start.children_user - start.children_system


def times(outcomes: list[Outcome], folder: Path) -> None:
    path = folder / "times.csv"
    with path.open("w", encoding="utf-8", newline="") as file:
        table = csv.writer(file)
        table.writerow(("variant", "file", "test", "verdict", "seconds", "cpu_seconds"))
        table.writerows((o.variant, o.file, o.test, o.verdict, o.seconds, o.cpu_seconds) for o in outcomes)

    print("\nslowest tests:")
    for outcome in sorted(outcomes, key=lambda o: -o.seconds)[:SHOWN]:
        print(f"{outcome.seconds:7.1f} s  {outcome.name}")
    by_file: dict[str, float] = defaultdict(float)
    for outcome in outcomes:
        by_file[outcome.file] += outcome.cpu_seconds
    print(f"CPU time of the Python tests and their servers: {sum(by_file.values()):.0f} s")
    for name, cpu_seconds in sorted(by_file.items(), key=lambda item: -item[1])[:SHOWN]:
        if cpu_seconds:
            print(f"{cpu_seconds:7.1f} s  {name}")
    print(f"{path} has the time of each test")


def cost(part: str, used: Stopwatch, cpu_budget: int | None) -> None:
    """Only warns above the budget, because the cause may be a slow machine."""
    budget = f" of a budget of {cpu_budget}" if cpu_budget else ""
    print(f"{part} took {used.seconds:.0f} s, and {used.cpu_seconds:.0f} CPU seconds{budget}")
    if cpu_budget and used.cpu_seconds > cpu_budget:
        print("warning: that is over budget. Unless this machine is slow, make the files above cheaper, "
              "or give variants the mark not_core")
    print(flush=True)


def total(outcomes: list[Outcome]) -> bool:
    """Names the skipped and the failed tests, and prints the totals. True if some passed and none failed."""
    for verdict, label in (("skipped", "skipped"), ("failed", "FAILED ")):
        for outcome in outcomes:
            if outcome.verdict == verdict:
                print(f"{label}  {outcome.name}" + (f": {outcome.reason}" if outcome.reason else ""))
    counts = Counter(outcome.verdict for outcome in outcomes)
    print(f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return counts["passed"] > 0 and not counts["failed"]
