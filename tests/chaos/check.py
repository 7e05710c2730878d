# SPDX-License-Identifier: Apache-2.0
"""Checks after a burst that every accepted job is accounted for.

Each job gets a verdict, which is empty if nothing is wrong. A verdict that docs/reference/guarantees.md allows is
excused by the fault that destroyed the data (EXCUSES), and is still listed.
"""

import re
import time
from collections import Counter

from client import Client, Unanswered
from harness import patience
from ledger import LIVE, Job
from report import UNEXPECTED, Finding

STALL_SECONDS = 45  # no change for this long means stuck; a tiled product checks its tiles every 30 s
LOST_SECONDS = 180  # the same after a fault of a server: a job without a message is published again within this time
PATIENCE_MAX = 3  # caps the slow-machine factor: these waits are for timers, and a slow job shows progress

COMPLETED = re.compile(r'"event":"job-completed","job_id":"([0-9a-f-]+)"')  # a result was accepted

STORE_ERRORS = ("not-found", "wrong-state", "no-blob", "message-lost", "lost")
BLOB_ERRORS = ("no-blob", "io", "result-gone")
FAILOVER = "redis-planned-failover"  # it is a loss only if a program has died before its replay


def ran_during(loss, job, _lost):
    """An Executor's jobs and blobs are not in the ledger, so any loss while its program ran counts."""
    return job.sent < loss.at and loss.began < job.done


# Rows of (verdict, fault, whether this loss explains the verdict). `lost` lists all losses of the burst.
EXCUSES = (
    # A process that dies in its first job: the call may be the cause.
    ("call failed: command-failed", "kept-process-killed", ran_during),

    ("completed twice", FAILOVER, lambda loss, job, lost: was_live(loss, job)),
    ("object of another attempt", FAILOVER, lambda loss, job, lost: was_live(loss, job)),
    ("failed: message-lost", FAILOVER, lambda loss, job, lost: job.id in loss.jobs),
    ("gone", FAILOVER, lambda loss, job, lost: was_accept_lost(loss, job) and (job.in_outbox or job.id in loss.jobs)),
    ("handed out twice", FAILOVER, lambda loss, job, lost: was_live(loss, job) and "gateway" in loss.dead),
    ("completed: None", FAILOVER, lambda loss, job, lost: was_live(loss, job) and "gateway" in loss.dead),
    ("returned after its removal", FAILOVER, lambda loss, job, lost: was_live(loss, job) and "gateway" in loss.dead),
    *((f"call failed: {code}", FAILOVER, ran_during) for code in STORE_ERRORS),

    # The rest needs a fault of --data-loss.
    ("gone", "store-emptied", lambda loss, job, lost: job.id in loss.jobs),
    ("handed out twice", "store-emptied", lambda loss, job, lost: job.id in loss.jobs),
    ("completed twice", "store-emptied", lambda loss, job, lost: job.sent < loss.at),
    ("object of another attempt", "store-emptied", lambda loss, job, lost: job.sent < loss.at),
    ("failed: message-lost", "store-emptied", lambda loss, job, lost: job.id in loss.jobs),
    ("completed: None", "store-emptied", lambda loss, job, lost: job.sent < loss.at),  # it had been cancelled
    ("returned after its removal", "store-emptied", lambda loss, job, lost: job.sent < loss.at),
    *((f"call failed: {code}", "store-emptied", ran_during) for code in STORE_ERRORS),
    *((what, "queue-deleted", lambda loss, job, lost: was_in_queue(loss, job) and was_store_emptied(lost))
      for what in ("gone", "failed: message-lost")),
    *((what, "blob-truncated", lambda loss, job, lost: loss.blob in job.error)
      for what in ("failed: no-blob", "failed: io")),
    *((what, "blob-truncated", lambda loss, job, lost: loss.blob.startswith(job.id))
      for what in ("result: 410", "result: 500", "failed: message-lost")),
    *((f"call failed: {code}", "blob-truncated", ran_during) for code in BLOB_ERRORS),
)


def was_store_emptied(lost):
    """Whether Redis was emptied. A job whose message was lost as well then exists nowhere."""
    return any(loss.fault == "store-emptied" for loss in lost)


def was_live(loss, job):
    """Whether the job was submitted before the fault ended, and not known to have ended before it began."""
    return job.sent < loss.at and not 0 < job.done < loss.began


def was_accept_lost(loss, job):
    """Whether the job was accepted during a failover in which a gateway died with its writes."""
    return "gateway" in loss.dead and loss.began < job.accepted and job.sent < loss.at


def was_in_queue(loss, job):
    """Whether the job's message may have been in the queue that was deleted."""
    return loss.queue in (job.kind, f"run-{job.pool}") and job.sent < loss.at


def scaled_stall(seconds):
    """How long nothing may change at the machine's present load."""
    return seconds * min(patience(), PATIENCE_MAX)


class Check:
    def __init__(self, testbed, ledger, rng, before, stall_seconds):
        """`before` is the store's counters before the burst, or None if they cannot be compared."""
        self.testbed, self.ledger, self._before, self._stall_seconds = testbed, ledger, before, stall_seconds
        self._changed = time.monotonic()  # when the fleet or the check last made progress
        self.client = Client(testbed.urls, rng, self._is_stalled)
        self.problems, self.excused = [], []  # of Finding
        self._verdicts = []  # (job, (verdict, record))
        self._revived = set()  # ids of jobs that were live after the fleet had seemed idle
        self._stored = Counter()  # id -> number of accepted results
        self._stuck = []  # ids of jobs that did not end while there was traffic
        self.is_idle = False  # no job is live any more

    def run(self, traffic):
        """The jobs of the burst must end while this LightTraffic runs. Its own jobs are checked too."""
        self._wait_for_burst()
        traffic.stop()
        self.problems += [Finding(UNEXPECTED, text) for text in self.ledger.unexpected]
        self.excused += self.ledger.excused
        for job, what in self.ledger.calls:
            self._add_finding(job, what)
        try:
            self._check_all()
        except Unanswered as error:
            self.problems.append(Finding("no gateway answers", str(error)))

    def _check_all(self):
        if not self._stuck:
            self._wait_idle()
        self._judge_jobs()
        while self.is_idle and self.testbed.store_lost_data() and self._wait_known():
            self._wait_idle()
            self._judge_jobs()
        for job, (what, record) in self._verdicts:
            self._add_finding(job, what, record)
        for job in set(self.ledger.twice):
            if job in self.ledger.jobs:
                self._add_finding(self.ledger.jobs[job], "handed out twice")
        for job, times in self._stored.items():
            if times > 1:
                self._add_finding(self.ledger.jobs.get(job, Job(job, "tile")), "completed twice")
        self._check_counts()
        if not self.is_idle:
            self._report_stuck()
        if not self.problems:
            self._audit()

    def _is_stalled(self):
        """Whether nothing has changed for so long that nothing will."""
        return time.monotonic() > self._changed + scaled_stall(self._stall_seconds)

    def _request(self, method, path, **headers):
        """Makes a request with a fresh deadline, however long the check has taken so far."""
        self._changed = time.monotonic()
        return self.client.request(method, path, **headers)

    def _wait_for_burst(self):
        """Waits for the jobs that are live now. The progress of later ones does not extend the wait."""
        store = self.testbed.store
        waiting, last = store.live(), None
        while waiting and not self._is_stalled():
            time.sleep(0.2)
            waiting = {job: score for job, score in store.live().items() if job in waiting}
            seen = waiting, {job: done for job, done in store.progress().items() if job in waiting}
            if seen != last:
                last, self._changed = seen, time.monotonic()
        self._stuck = list(waiting)

    def _wait_idle(self):
        """Waits until no job is live, or until nothing changes any more."""
        last, self._changed = None, time.monotonic()
        while not self._is_stalled():
            jobs = self.client.request("GET", "/stats").json()["jobs"]
            self.is_idle = not sum(jobs[state] for state in LIVE)
            if self.is_idle:
                return
            seen = jobs, self.testbed.store.progress()
            if seen != last:
                last, self._changed = seen, time.monotonic()
            time.sleep(0.2)

    def _wait_known(self):
        """Returns whether the verdicts are outdated. A fleet seems idle while the messages of jobs that Redis has lost
        are still in a queue or a delay queue. Such a job is unknown until its message arrives, and then live again."""
        live = {job.id for job, (what, _) in self._verdicts if what.startswith("stuck")}
        if live - self._revived:
            self._revived |= live
            return True
        unknown = [job for job, (what, _) in self._verdicts if what == "gone" and not self._excuse(job, what)]
        self._changed = time.monotonic()
        while unknown and not self._is_stalled():
            if any(self.client.request("GET", f"/jobs/{job.id}").status == 200 for job in unknown):
                return True
            time.sleep(1)
        return False

    def _judge_jobs(self):
        self._pull()
        self._stored.update(COMPLETED.findall(self.testbed.worker_lines()))
        self._verdicts = [(job, self._verdict(job)) for job in self.ledger.jobs.values()]

    def _pull(self):
        items = True
        while items:
            items = self._request("POST", "/pullCompleted?top=1000", idempotency_key=f"check {time.time()}").json()
            self.ledger.add_pulled(items)

    def _verdict(self, job):
        """Returns what is wrong with the job (empty if nothing), and its record."""
        if job.is_removed:
            return "" if self._request("GET", f"/jobs/{job.id}").status == 404 else "returned after its removal", None
        if job.id in self.ledger.pulled and not job.output:
            return "" if self.ledger.pulled[job.id] == job.value else "wrong result", None
        answer = self._request("GET", f"/jobs/{job.id}")
        if answer.status != 200:
            return "gone", None
        record = answer.json()
        state, job.error = record["state"], record.get("error", {}).get("detail", "")
        if state in LIVE:
            return f"stuck: {state}", record
        end = f"{state}: {record.get('error', {}).get('code')}"
        if state not in job.ends and end not in job.ends:
            return end, record
        is_whole = not (self.testbed.store_lost_data() or self.testbed.has_failed_over)  # claims wait for no replica
        if job.judge and (verdict := job.judge(record, is_whole)):
            return verdict, record
        job.has_grown = state == "completed" and "grown_from" in record
        if state != "completed" or job.value is None:
            return "", record
        if job.output:
            return self.testbed.buckets.verdict(job, record), record
        if job.kind == "hash":
            self._pull()  # the job may have completed since the last pull
            return self._verdict(job) if job.id in self.ledger.pulled else ("not handed out", record)
        result = self._request("GET", f"/jobs/{job.id}/result")
        if result.status != 200:
            return f"result: {result.status}", record
        return "" if job.value(result.body) else "wrong result", record

    def _excuse(self, job, what):
        """The fault that explains this verdict, or an empty string."""
        for excusable, fault, explains in EXCUSES:
            losses = [loss for loss in self.testbed.lost if loss.fault == fault]
            if what == excusable and any(explains(loss, job, self.testbed.lost) for loss in losses):
                return fault
        return ""

    def _add_finding(self, job, what, record=None):
        if not what:
            return
        detail = f" attempt={record['attempt']} {job.error}" if record else ""
        self._add(Finding(what, f"{job.kind} {job.id}{detail}".rstrip(), self._excuse(job, what)))

    def _add(self, finding):
        (self.excused if finding.excuse else self.problems).append(finding)

    def _report_stuck(self):
        held = self._request("GET", "/stats").json()["outbox"]["count"]
        if held:
            self.problems.append(Finding("messages stay in the outbox", str(held)))
        if self._stuck:
            self.problems.append(Finding("jobs did not end under traffic", " ".join(self._stuck)))
        if not self.problems:
            self.problems.append(Finding("jobs that no client knows are stuck"))

    def _check_counts(self):
        """Checks the count of accepted hashes: those that the clients know, plus at most the unanswered submits."""
        if self._before is None or was_store_emptied(self.testbed.lost):
            return  # the counters may be lost, or an idempotency key, whose retry then creates a second job
        after = self.testbed.counts()
        accepted = after.get("accepted:hash", 0) - self._before.get("accepted:hash", 0)
        known = sum(job.kind == "hash" for job in self.ledger.jobs.values())
        if not known <= accepted <= known + self.ledger.unanswered:
            detail = f"{accepted} accepted; the clients know {known}, {self.ledger.unanswered} submits had no answer"
            what = "too few hashes are counted" if accepted < known else "too many hashes are counted"
            self._add(Finding(what, detail, self.testbed.store_lost_data()))

    def _audit(self):
        audit = self._request("GET", "/audit").json()
        while not audit["ok"] and not self._is_stalled():
            time.sleep(1)
            audit = self.client.request("GET", "/audit").json()
        if not audit["ok"]:
            self.problems.append(Finding("the audit found inconsistencies", str(audit)))
