# SPDX-License-Identifier: Apache-2.0
"""What ./run test prints at the end of a part and at the very end, and the file with the time of each test."""

import csv
from collections import Counter, defaultdict
from pathlib import Path

from suite.outcomes import Outcome

SHOWN = 10  # how many of the slowest tests and files are printed


def times(part: str, outcomes: list[Outcome], seconds: float, folder: Path) -> None:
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
    print(f"{part} took {seconds:.0f} s; {path} has the time of each test\n", flush=True)


def total(outcomes: list[Outcome]) -> bool:
    """Names the skipped and the failed tests, and prints the totals. True if some passed and none failed."""
    for verdict, label in (("skipped", "skipped"), ("failed", "FAILED ")):
        for outcome in outcomes:
            if outcome.verdict == verdict:
                print(f"{label}  {outcome.name}" + (f": {outcome.reason}" if outcome.reason else ""))
    counts = Counter(outcome.verdict for outcome in outcomes)
    print(f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return counts["passed"] > 0 and not counts["failed"]
