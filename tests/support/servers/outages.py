# SPDX-License-Identifier: Apache-2.0
"""Outages of Redis under a steady load, for tests/faults/test_redis_outages.py and ./run bench failover.

Submits are sent on schedule, whether or not earlier ones have been answered, and are not retried. They are judged by
the ids that the client got, because the counters of /stats and the audit roll back together with the records.
"""

import contextlib
import hashlib
import http.client
import itertools
import json
import threading
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from harness import eventually, patience

STOPPED_SECONDS = 10
CUT_SECONDS = 20  # much longer than programs keep their writes for a replay
CALM_SECONDS = 3  # of load before and after an event
ANSWER_SECONDS = 70  # longer than any hold
QUIET_SECONDS = 30  # without a further result, after which the missing ones count as lost
SUBMITS_MAX = 20_000
CONNECTIONS_MAX = 900


# ---- events


def single_stopped(server):
    server.stop()
    time.sleep(STOPPED_SECONDS)
    server.start()
    server.wait_ready()


def primary_killed(nodes):
    old = nodes.wait_healthy()
    old.kill9()
    nodes.wait_replaced(old)
    old.start()
    nodes.wait_healthy()


def planned_failover(nodes):
    nodes.fail_over()
    nodes.wait_healthy()


def primary_cut_off(nodes):
    old = nodes.wait_healthy()
    with nodes.cut_off(old):
        time.sleep(CUT_SECONDS)
        nodes.wait_replaced(old)
    nodes.wait_healthy()


def all_restarted(nodes):
    nodes.restart_in_turn()


EVENTS_OF_THREE = (primary_killed, planned_failover, primary_cut_off, all_restarted)


# ---- the load


@dataclass
class Submit:
    """The request for a hash whose input is unique, and its answer."""

    path: str
    data: bytes
    headers: dict
    job: str = ""  # empty if it was refused
    refusal: str = ""
    late_seconds: float = 0.0  # from its time in the schedule until it was sent
    seconds: float = 0.0  # from then until its answer

    @property
    def value(self):
        return hashlib.sha512(self.data).hexdigest()


@dataclass
class Outcome:
    submits: int
    refused: list  # the answers
    lost: list  # ids of accepted jobs that have no right result, or are missing from their group's ends
    duplicates: list  # ids of jobs whose input has a second result or a second end
    longest_wait_s: float
    client_late_s: float  # the most that the client fell behind its schedule


class Load:
    """One client of one gateway."""

    def __init__(self, gateway, per_second):
        self.submits = []
        self._address, self._per_second = gateway.url.removeprefix("http://"), per_second
        self._group = self.ask("POST", "/groups")["id"]

    def _call(self, method, path, body=None, headers=None):
        """Returns the status and the document; without an answer, 0 and the error."""
        with contextlib.closing(http.client.HTTPConnection(self._address, timeout=ANSWER_SECONDS)) as connection:
            try:
                connection.request(method, path, body, headers or {})
                answer = connection.getresponse()
                return answer.status, json.loads(answer.read())
            except (OSError, http.client.HTTPException) as error:
                return 0, repr(error)

    def ask(self, method, path, body=None, headers=None):
        """A request that is not measured, and is repeated while the fleet is unavailable."""
        def answered():
            status, document = self._call(method, path, body, headers)
            assert status not in (0, 503), document
            return [document]
        return eventually(answered, deadline=60, what=f"an answer to {path}")[0]

    @contextlib.contextmanager
    def running(self):
        """Submits during the block, and then waits for all answers."""
        is_over = threading.Event()
        with ThreadPoolExecutor(CONNECTIONS_MAX) as threads:
            schedule = threads.submit(self._schedule, threads, is_over)
            try:
                yield
            finally:
                is_over.set()
                self.submits = [future.result() for future in schedule.result()]

    def _schedule(self, threads, is_over):
        """Plain, keyed and group submits take turns. A deadline gives a job its own message instead of a bundle."""
        sorts = itertools.cycle(itertools.product(("", "&deadline=3600"), ("", f"&group={self._group}"), (False, True)))
        start, futures = time.monotonic(), []
        for number, (deadline, group, has_key) in zip(range(SUBMITS_MAX), sorts):
            due, name = start + number / self._per_second, str(uuid.uuid4())
            if is_over.wait(max(0.0, due - time.monotonic())):
                break
            headers = {"Idempotency-Key": name} if has_key else {}
            submit = Submit(f"/jobs/hash?iterations=1{deadline}{group}", name.encode(), headers)
            futures.append(threads.submit(self._send, submit, due))
        return futures

    def _send(self, submit, due):
        sent = time.monotonic()
        status, document = self._call("POST", submit.path, submit.data, submit.headers)
        submit.late_seconds, submit.seconds = sent - due, time.monotonic() - sent
        if status == 202:
            submit.job = document["id"]
        else:
            submit.refusal = f"{submit.path}: {status} {document}"
        return submit

    @property
    def accepted(self):
        return [submit for submit in self.submits if submit.job]

    def judge(self, results):
        """`results` has all items of pullCompleted."""
        values, ends = Counter(item["value"] for item in results), self._group_ends()
        lost, duplicates = [], []
        for submit in self.accepted:
            is_right = self.ask("GET", f"/jobs/{submit.job}/result").get("value") == submit.value
            if not is_right or not values[submit.value] or (self._group in submit.path and not ends[submit.job]):
                lost.append(submit.job)
            elif values[submit.value] > 1 or ends[submit.job] > 1 or self._has_lost_key(submit):
                duplicates.append(submit.job)
        refused = [submit.refusal for submit in self.submits if not submit.job]
        return Outcome(len(self.submits), refused, lost, duplicates, max(submit.seconds for submit in self.submits),
                       max(submit.late_seconds for submit in self.submits))

    def _has_lost_key(self, submit):
        """Whether a repeated request makes a second job."""
        return submit.headers and self.ask("POST", submit.path, submit.data, submit.headers).get("id") != submit.job

    def _group_ends(self):
        ends, after = Counter(), 0
        while (page := self.ask("GET", f"/groups/{self._group}/ends?limit=1000&after={after}")).get("ends"):
            ends.update(end["id"] for end in page["ends"])
            after = page["next"]
        return ends


def pull_results(loads):
    """Returns when all accepted jobs have a result and no more follow, or when none has come for QUIET_SECONDS."""
    missing = {submit.job for load in loads for submit in load.accepted}
    results, changed = [], time.monotonic()
    while time.monotonic() < changed + (QUIET_SECONDS * patience() if missing else 1):
        if items := loads[0].ask("POST", "/pullCompleted?top=1000"):
            results += items
            missing -= {item["id"] for item in items}
            changed = time.monotonic()
        time.sleep(0.1)
    return results


def under_load(event, target, gateways, per_second):
    """Runs event(target) while each gateway gets this many submits a second. Returns an Outcome for each."""
    loads = [Load(gateway, per_second) for gateway in gateways]
    with contextlib.ExitStack() as stack:
        for load in loads:
            stack.enter_context(load.running())
        time.sleep(CALM_SECONDS)
        event(target)
        time.sleep(CALM_SECONDS)
    results = pull_results(loads)
    return [load.judge(results) for load in loads]
