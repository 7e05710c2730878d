# SPDX-License-Identifier: Apache-2.0
"""What a run prints: a line for each burst, and a table of the faults at the end.

It prints counts. Each single finding is a line of a file: burst, excuse or `problem`, what, detail, separated by tabs.
"""

import os
import statistics
import tempfile
from collections import Counter
from dataclasses import dataclass

EXAMPLE_CHARACTERS = 200


@dataclass(frozen=True)
class Finding:
    """Something that is not as it should be."""

    what: str  # the same text for all of its kind
    detail: str = ""  # of a job: its kind and id, and its attempt and error if it has a record
    excuse: str = ""  # the fault that is to blame; empty: it is a problem


class Report:
    def __init__(self):
        self.jobs = 0
        self._path = None  # of the file of findings, once there is one
        self._times = {}  # fault -> seconds from its end until the next job had completed
        self._excused = Counter()  # (verdict, fault) -> jobs

    def add(self, burst, problems, excused, seconds):
        self.jobs += len(burst.ledger.jobs)
        for struck in burst.struck:
            times = self._times.setdefault(struck.fault, [])
            times.append(burst.ledger.recovery(struck.ended))
        self._excused.update((finding.what, finding.excuse) for finding in excused)
        print(f"burst {burst.number}: {len(burst.ledger.jobs)} jobs, {len(burst.struck)} faults, "
              f"{len(problems)} problems, {len(excused)} excused, {seconds:.0f} s", flush=True)
        self.note(burst.number, problems + excused)

    def note(self, burst, findings):
        """Prints how many there are of each kind, with one example of a problem, and writes all to the file."""
        kinds = {}
        for finding in findings:
            kinds.setdefault((finding.excuse, finding.what), []).append(finding.detail)
        for (excuse, what), details in kinds.items():
            line = f"excused by {excuse}: {len(details)} x {what}" if excuse else \
                f"problem: {len(details)} x {what}, such as: {details[0][:EXAMPLE_CHARACTERS]}"
            print(f"  {line}", flush=True)
        if findings:
            self._write(burst, findings)

    def _write(self, burst, findings):
        if not self._path:
            descriptor, self._path = tempfile.mkstemp(prefix="millrace-chaos-", suffix=".tsv")
            os.close(descriptor)
            print(f"findings: {self._path}", flush=True)
        with open(self._path, "a", encoding="utf-8") as file:
            for finding in findings:
                detail = " ".join(finding.detail.split())
                print(burst, finding.excuse or "problem", finding.what, detail, sep="\t", file=file)

    def table(self):
        """In Markdown, as docs/internals/reliability.md has it."""
        print("\n| fault | times | recovery, median | longest |\n|---|---|---|---|")
        for fault, times in sorted(self._times.items()):
            known = [seconds for seconds in times if seconds is not None]
            row = (f"{statistics.median(known):.1f} s", f"{max(known):.1f} s") if known else ("", "")
            print(f"| {fault} | {len(times)} | {' | '.join(row)} |")
        print(f"\n{self.jobs} jobs, {sum(map(len, self._times.values()))} faults of {len(self._times)} kinds")
        for (verdict, fault), count in sorted(self._excused.items()):
            print(f"excused: {count} jobs {verdict}, by {fault}")
