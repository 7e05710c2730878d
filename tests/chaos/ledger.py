# SPDX-License-Identifier: Apache-2.0
"""Records the jobs that were accepted during a burst, and the results that the clients received."""

import threading
import time
from dataclasses import dataclass, field

LIVE = ("pending", "in-progress", "retrying")  # a job in one of these states has not ended


@dataclass
class Job:
    """A job that was answered with 202."""

    id: str
    kind: str
    value: object = None  # a hash's expected value; for other kinds, a function that checks the result
    ends: tuple = ("completed",)  # the allowed final states, each alone or as "STATE: ERROR CODE"
    sent: float = 0.0  # time.time() before its first request
    done: float = 0.0  # when a client learned that the job had ended
    error: str = ""  # the detail of the error in its record
    output: str = ""  # the key of its output object, whose bytes `value` checks
    accepted: float = field(default_factory=time.time)
    in_outbox: bool = False  # according to its 202
    pool: str = ""  # where it must end; only for the jobs of pool_loads.py
    changes_pool: bool = False  # it begins in another
    judge: object = None  # a function that checks its record
    has_grown: bool = False  # according to its completed record
    is_removed: bool = False  # a client has deleted it


class Ledger:
    def __init__(self):
        self._lock = threading.Lock()
        self.jobs = {}
        self.pulled = {}  # id -> value, of hashes
        self.twice = []  # ids that pullCompleted returned again
        self.unanswered = 0  # submits without a response or an idempotency key, which may have created a job
        self.calls = []  # (job, verdict) of Python calls without the right value; the job's id is a description
        self.unexpected = []  # responses that no client should get
        self.excused = []  # the Findings of such responses that a loss of data explains

    def add_job(self, job):
        with self._lock:
            self.jobs[job.id] = job
        return job

    def add_pulled(self, items):
        with self._lock:
            for item in items:
                if item["id"] in self.pulled:
                    self.twice.append(item["id"])
                self.pulled[item["id"]] = item["value"]
                if item["id"] in self.jobs:
                    self.jobs[item["id"]].done = time.time()

    def recovery(self, since):
        """Seconds from `since` until the first job submitted after it had completed, or None if no job did."""
        times = [job.done for job in list(self.jobs.values()) if job.done and job.sent >= since]
        return min(times) - since if times else None
