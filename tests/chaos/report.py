# SPDX-License-Identifier: Apache-2.0
"""The output of a run: a line for each burst, and a table of the faults at the end.

Only counts are printed. Each finding is a tab-separated line in a file: burst, excuse or `problem`, what, detail.
"""

import os
import statistics
import tempfile
from collections import Counter
from dataclasses import dataclass

EXAMPLE_CHARACTERS = 200
UNEXPECTED = "a client got an unexpected response"


@dataclass(frozen=True)
class Finding:
    """A problem, or an outcome that a fault excuses."""

    what: str  # the same text for all findings of one type
    detail: str = ""  # for a job: its kind and id, and its attempt and error if it has a record
    excuse: str = ""  # the fault that explains the finding; empty for a problem


class Report:
    def __init__(self):
        self.jobs = 0
        self._grown = []  # for each job that grew and completed: whether it changed its pool
        self._path = None  # the file of findings, created on first use
        self._times = {}  # fault -> seconds from its end until the next job had completed
        self._excused = Counter()  # (verdict, fault) -> jobs

    def add(self, burst, problems, excused, seconds):
        self.jobs += len(burst.ledger.jobs)
        self._grown += [job.changes_pool for job in burst.ledger.jobs.values() if job.has_grown]
        for injected in burst.injected:
            times = self._times.setdefault(injected.fault, [])
            times.append(burst.ledger.recovery(injected.ended))
        self._excused.update((finding.what, finding.excuse) for finding in excused)
        print(f"burst {burst.number}: {len(burst.ledger.jobs)} jobs, {len(burst.injected)} faults, "
              f"{len(problems)} problems, {len(excused)} excused, {seconds:.0f} s", flush=True)
        self.note(burst.number, problems + excused)

    def note(self, burst, findings):
        """Prints the count of each type of finding, with an example for problems, and writes all to the file."""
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
        """Prints the recovery times of each fault as a Markdown table."""
        print("\n| fault | times | recovery, median | longest |\n|---|---|---|---|")
        for fault, times in sorted(self._times.items()):
            known = [seconds for seconds in times if seconds is not None]
            row = (f"{statistics.median(known):.1f} s", f"{max(known):.1f} s") if known else ("", "")
            print(f"| {fault} | {len(times)} | {' | '.join(row)} |")
        print(f"\n{self.jobs} jobs, {sum(map(len, self._times.values()))} faults of {len(self._times)} kinds")
        print(f"{len(self._grown)} jobs grew and completed, {sum(self._grown)} of them after a change of pool")
        for (verdict, fault), count in sorted(self._excused.items()):
            print(f"excused: {count} x {verdict}, by {fault}")
