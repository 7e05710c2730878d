# SPDX-License-Identifier: Apache-2.0
"""What the clients of a burst were promised, and what they were given."""

import threading
import time
from dataclasses import dataclass

LIVE = ("pending", "in-progress", "retrying")  # a job in one of these states has not ended


@dataclass
class Job:
    """A job that was answered with 202."""

    id: str
    kind: str
    value: object = None  # of a hash the one that pullCompleted gives; of others whether the result's bytes are right
    ends: tuple = ("completed",)  # how it may end
    sent: float = 0.0  # time.time() before its first request
    done: float = 0.0  # when a client heard of its end
    ran: bool = False  # a worker's log says that it had ended


class Ledger:
    def __init__(self):
        self._lock = threading.Lock()
        self.jobs = {}
        self.pulled = {}  # id -> value, of hashes
        self.twice = []  # ids that were handed out again
        self.unanswered = 0  # submits without a key: nobody knows whether there is a job
        self.surprises = []  # answers that no client should get

    def promise(self, job):
        with self._lock:
            self.jobs[job.id] = job
        return job

    def hand_out(self, items):
        with self._lock:
            for item in items:
                if item["id"] in self.pulled:
                    self.twice.append(item["id"])
                self.pulled[item["id"]] = item["value"]
                if item["id"] in self.jobs:
                    self.jobs[item["id"]].done = time.time()

    def recovery(self, since):
        """Seconds from then until a job that was sent after it had completed; None: there is none."""
        times = [job.done for job in list(self.jobs.values()) if job.done and job.sent >= since]
        return min(times) - since if times else None
