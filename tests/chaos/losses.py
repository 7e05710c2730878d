# SPDX-License-Identifier: Apache-2.0
"""Records of the data that faults have destroyed. EXCUSES in check.py lists the outcomes that each explains."""

import math
import os
import time
from dataclasses import dataclass, field

from harness import events_of

END_EVENTS = ("job-completed", "job-failed", "job-ended-before", "job-stopped")


@dataclass
class Loss:
    """Data that a fault has destroyed. Only a Loss can excuse a job's outcome."""

    fault: str
    began: float  # time.time()
    at: float = math.inf  # the loss had happened by this time
    jobs: set = field(default_factory=set)
    queue: str = ""
    blob: str = ""


class Failover(Loss):
    """SENTINEL FAILOVER, which loses only the writes of programs that die before they have replayed them.

    Programs die all the time, so a window of time would excuse nearly everything. Their logs show who had not yet
    reached the new primary, and which jobs such a worker had ended since the fault began (`jobs`)."""

    def __init__(self, old_address, logs):
        super().__init__("redis-planned-failover", time.time())
        self.dead = set()  # the roles ("gateway", "worker") of these programs
        self._old_address = old_address
        self._offsets = {log: os.path.getsize(log) for log in logs}

    def record_death(self, role, log):
        """Call it before the program starts again."""
        if log not in self._offsets:
            return
        with open(log, encoding="utf-8", errors="replace") as file:
            file.seek(self._offsets.pop(log))
            text = file.read()
            if self.at == math.inf:  # the next process may also write to the old primary
                self._offsets[log] = file.tell()
        if all(line["ip"] == self._old_address for line in events_of(text, "store-up")):
            self.dead.add(role)
            self.jobs |= {line["job_id"] for line in events_of(text, *END_EVENTS)}
