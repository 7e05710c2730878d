# SPDX-License-Identifier: Apache-2.0
"""After a burst: is every promised job accounted for?

Each job has a verdict, empty if all is well. One that docs/internals/delivery.md does not
promise is excused by the fault that destroyed something (EXCUSES), and listed.
"""

import re
import time
from collections import Counter

from client import Client, Unanswered
from harness import patience
from ledger import LIVE, Job
from report import Finding

STILL_SECONDS = 45  # nothing has moved for so long: nothing will; a product in tiles looks around every half minute
LOST_SECONDS = 100  # the same where messages may be lost: such a job ends after more than a minute
PATIENCE_MAX = 3  # these waits are for timers: a job that is only slow shows its progress

COMPLETED = re.compile(r'"event":"job-completed","job_id":"([0-9a-f-]+)"')  # a result was accepted
ENDED = re.compile(r'"event":"job-ended-before","job_id":"([0-9a-f-]+)"')  # earlier, as another worker has seen

# verdict, fault, and whether this loss is to blame; `lost` has all of the burst
EXCUSES = (
    ("gone", "store-emptied", lambda loss, job, lost: job.id in loss.jobs),
    ("gone", "queue-deleted", lambda loss, job, lost: was_in(loss, job) and has_emptied(lost)),
    ("handed out twice", "store-emptied", lambda loss, job, lost: job.id in loss.jobs),
    ("completed twice", "store-emptied", lambda loss, job, lost: job.sent < loss.at),
    ("completed twice", "store-failed-over", lambda loss, job, lost: job.sent < loss.at),
    ("failed: message-lost", "queue-deleted", lambda loss, job, lost: was_in(loss, job)),
    ("failed: message-lost", "store-emptied", lambda loss, job, lost: job.id in loss.jobs),
    ("failed: message-lost", "store-failed-over", lambda loss, job, lost: job.ran and "worker" in loss.dead),
    ("gone", "store-failed-over", lambda loss, job, lost: job.ran and loss.dead == {"gateway", "worker"}),
    ("gone", "store-failed-over", lambda loss, job, lost: job.id in loss.jobs and "gateway" in loss.dead),  # the outbox
    ("handed out twice", "store-failed-over", lambda loss, job, lost: "gateway" in loss.dead),
    ("completed: None", "store-emptied", lambda loss, job, lost: job.sent < loss.at),  # though it was cancelled
    ("completed: None", "store-failed-over", lambda loss, job, lost: job.sent < loss.at and "gateway" in loss.dead),
    ("failed: no-blob", "blob-truncated", lambda loss, job, lost: True),
    ("failed: io", "blob-truncated", lambda loss, job, lost: True),
    ("result: 410", "blob-truncated", lambda loss, job, lost: loss.blob.startswith(job.id)),
    ("result: 500", "blob-truncated", lambda loss, job, lost: loss.blob.startswith(job.id)),
)


def has_emptied(lost):
    """Then a job whose message was lost, too, is nowhere."""
    return any(loss.fault == "store-emptied" for loss in lost)


def was_in(loss, job):
    """Whether the job's message may have been in the queue that was deleted."""
    return job.kind == loss.kind and job.sent < loss.at


class Check:
    def __init__(self, stage, ledger, dice, before):
        """before: the store's counters before the burst; None: they cannot be compared."""
        self.stage, self.ledger, self._before = stage, ledger, before
        self._changed = time.monotonic()  # when the fleet last made progress, or the check a step
        self.client = Client(stage.urls, dice, self._is_still)
        self.problems, self.excused = [], []  # of Finding
        self._verdicts = []  # (job, (what is wrong, its record))
        self._returned = set()  # ids that were live after the fleet had looked quiet
        self._stored = Counter()  # id -> results that were accepted
        self.is_quiet = False  # no job is live any more

    def run(self):
        self.problems += [Finding("a client was surprised", text) for text in self.ledger.surprises]
        try:
            self._look_at_all()
        except Unanswered as error:
            self.problems.append(Finding("no gateway answers", str(error)))

    def _look_at_all(self):
        self._wait_quiet()
        self._judge_jobs()
        while self.is_quiet and self.stage.has_forgotten() and self._wait_known():
            self._wait_quiet()
            self._judge_jobs()
        for job, (what, record) in self._verdicts:
            self._note(job, what, record)
        for job in set(self.ledger.twice):
            if job in self.ledger.jobs:
                self._note(self.ledger.jobs[job], "handed out twice")
        for job, times in self._stored.items():
            if times > 1:
                self._note(self.ledger.jobs.get(job, Job(job, "tile")), "completed twice")
        self._count()
        if not self.is_quiet:
            self._name_stuck()
        if not self.problems:
            self._audit()

    def _is_still(self):
        """Whether nothing has changed for so long that nothing will."""
        seconds = LOST_SECONDS if self.stage.lost else STILL_SECONDS
        return time.monotonic() > self._changed + seconds * min(patience(), PATIENCE_MAX)

    def _ask(self, method, path, **headers):
        """A call that has the whole patience, however long the check has taken so far."""
        self._changed = time.monotonic()
        return self.client.ask(method, path, **headers)

    def _wait_quiet(self):
        """Until no job is live, or nothing changes any more."""
        last, self._changed = None, time.monotonic()
        while not self._is_still():
            jobs = self.client.ask("GET", "/stats").json()["jobs"]
            self.is_quiet = not sum(jobs[state] for state in LIVE)
            if self.is_quiet:
                return
            seen = jobs, self.stage.store.progress()
            if seen != last:
                last, self._changed = seen, time.monotonic()
            time.sleep(0.2)

    def _wait_known(self):
        """Returns whether the verdicts are outdated. A fleet looks quiet while the messages of jobs that Redis has
        lost are still in a queue or a delay queue: such a job is unknown until one arrives, and then live again."""
        live = {job.id for job, (what, _) in self._verdicts if what.startswith("stuck")}
        if live - self._returned:
            self._returned |= live
            return True
        unknown = [job for job, (what, _) in self._verdicts if what == "gone" and not self._excuse(job, what)]
        self._changed = time.monotonic()
        while unknown and not self._is_still():
            if any(self.client.ask("GET", f"/jobs/{job.id}").status == 200 for job in unknown):
                return True
            time.sleep(1)
        return False

    def _judge_jobs(self):
        self._pull()
        self.stage.mourn()
        lines = self.stage.worker_lines()
        self._stored.update(COMPLETED.findall(lines))
        ended = set(ENDED.findall(lines))
        for job in self.ledger.jobs.values():
            job.ran = job.ran or job.id in self._stored or job.id in ended
        self._verdicts = [(job, self._verdict(job)) for job in self.ledger.jobs.values()]

    def _pull(self):
        items = True
        while items:
            items = self._ask("POST", "/pullCompleted?top=1000", idempotency_key=f"check {time.time()}").json()
            self.ledger.hand_out(items)

    def _verdict(self, job):
        """What is wrong with it, if anything, and its record."""
        if job.id in self.ledger.pulled:
            return "" if self.ledger.pulled[job.id] == job.value else "wrong result", None
        answer = self._ask("GET", f"/jobs/{job.id}")
        if answer.status != 200:
            return "gone", None
        record = answer.json()
        state = record["state"]
        if state in LIVE:
            return f"stuck: {state}", record
        if state not in job.ends:
            return f"{state}: {record.get('error', {}).get('code')}", record
        if state != "completed" or job.value is None:
            return "", record
        if job.kind == "hash":
            self._pull()  # it may have completed since the last one
            return self._verdict(job) if job.id in self.ledger.pulled else ("not handed out", record)
        result = self._ask("GET", f"/jobs/{job.id}/result")
        if result.status != 200:
            return f"result: {result.status}", record
        return "" if job.value(result.body) else "wrong result", record

    def _excuse(self, job, what):
        """The fault that is to blame for this verdict, or an empty text."""
        for excusable, fault, is_to_blame in EXCUSES:
            losses = [loss for loss in self.stage.lost if loss.fault == fault]
            if what == excusable and any(is_to_blame(loss, job, self.stage.lost) for loss in losses):
                return fault
        return ""

    def _note(self, job, what, record=None):
        if not what:
            return
        detail = f" attempt={record['attempt']} {record.get('error', {}).get('detail', '')}" if record else ""
        finding = Finding(what, f"{job.kind} {job.id}{detail}".rstrip(), self._excuse(job, what))
        (self.excused if finding.excuse else self.problems).append(finding)

    def _name_stuck(self):
        held = self._ask("GET", "/stats").json()["outbox"]["count"]
        if held:
            self.problems.append(Finding("messages stay in the outbox", str(held)))
        if not self.problems:
            self.problems.append(Finding("jobs that no client knows are stuck"))

    def _count(self):
        """As many hashes as the clients know of, and those that were never answered; all states add up."""
        if self._before is None or self.stage.has_forgotten():
            return  # the counters, too, or a key: then its repeated request makes another job
        after = self.stage.counts()
        accepted = after.get("accepted:hash", 0) - self._before.get("accepted:hash", 0)
        known = sum(job.kind == "hash" for job in self.ledger.jobs.values())
        if not known <= accepted <= known + self.ledger.unanswered:
            detail = f"{accepted} accepted; the clients know {known}, {self.ledger.unanswered} submits had no answer"
            self.problems.append(Finding("hashes are miscounted", detail))

    def _audit(self):
        audit = self._ask("GET", "/audit").json()
        while not audit["ok"] and not self._is_still():
            time.sleep(1)
            audit = self.client.ask("GET", "/audit").json()
        if not audit["ok"]:
            self.problems.append(Finding("the audit is not content", str(audit)))
