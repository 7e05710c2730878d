# SPDX-License-Identifier: Apache-2.0
"""The alarms of RabbitMQ, during which it blocks publishers. Other faults of the broker and power cuts go on meanwhile.

Queued jobs must still run. So each alarm meets a backlog of jobs that time out, and whose retries cannot be published.
Until rabbitmqctl has raised the alarm, which can take long, other jobs fill the slots.
"""

import contextlib
import time

from check import STALL_SECONDS, scaled_stall
from client import Client, Unanswered
from loads import is_in_outbox
from program_faults import Unexpected
from server_faults import on, try_lock

POOL_SLOTS = 4  # of the pool `large`, without joiners
BACKLOG, WAITING_MAX = 16, 6  # some may wait for the alarm's end: a failover can lose a claim
SLEEP = "/jobs/run?arg=sleep&arg=50&pool=large"


def alarm(limit):
    @on("alarm")
    def fault(testbed, rng):
        node = rng.choice(testbed.broker.nodes)
        with contextlib.closing(Jobs(testbed, rng)) as fillers, contextlib.closing(Jobs(testbed, rng)) as backlog:
            with try_lock(testbed.busy["broker"]):
                fillers.submit(POOL_SLOTS, SLEEP)
                backlog.submit(BACKLOG, f"{SLEEP}&timeout=1")
                testbed.broker.set_limit(node, limit.command, limit.exceeded)
            try:
                fillers.close()
                yield
                backlog.expect_starts()
            finally:
                with testbed.busy["broker"]:
                    testbed.broker.set_limit(node, limit.command, limit.usual)
    return fault


class Jobs:
    """Jobs with one label, which are not in the ledger."""

    def __init__(self, testbed, rng):
        self._testbed, self._label = testbed, f"alarm-{rng.getrandbits(64)}"
        self._client = Client(testbed.urls, rng, self._is_late)
        self._since = time.monotonic()
        self._in_broker = []  # ids

    def submit(self, count, path):
        """Ends at the first obstacle, so that the alarm begins in time."""
        with contextlib.suppress(Unanswered):
            for _ in range(count):
                answer = self._client.request_once("POST", f"{path}&label={self._label}")
                if answer.status != 202:
                    raise Unexpected(f"POST {path}: {answer.status} {answer.body[:300]}")
                if is_in_outbox(answer):
                    return
                self._in_broker.append(answer.json()["id"])

    def expect_starts(self):
        """The other faults end by themselves, so only this one can keep the jobs from starting."""
        self._since, waiting = time.monotonic(), self._in_broker
        while len(waiting := list(filter(self._has_not_started, waiting))) > WAITING_MAX:
            if any(loss.queue == "run-large" for loss in self._testbed.lost):
                return
            if self._is_late():
                raise Unexpected(f"{len(waiting)} queued jobs did not start during the alarm: {' '.join(waiting)}")
            time.sleep(1)

    def close(self):
        """Cancels them."""
        self._since = time.monotonic()
        with contextlib.suppress(Unanswered):  # they also end by themselves
            self._client.request("DELETE", f"/jobs?label={self._label}")
        self._client.close()

    def _has_not_started(self, job):
        try:
            return self._client.request_once("GET", f"/jobs/{job}").json().get("attempt") == 0
        except Unanswered:
            return True

    def _is_late(self):
        return time.monotonic() > self._since + scaled_stall(STALL_SECONDS)
