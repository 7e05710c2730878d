# SPDX-License-Identifier: Apache-2.0
"""Submits jobs at a steady rate during a change of the fleet, and judges by its own list of ids.

No submit is repeated or waits for an earlier one. Each job hashes other bytes, so a mixed-up result is noticed.
"""

import collections
import contextlib
import hashlib
import http.client
import json
import secrets
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import eventually

RATE = 40  # submits a second
SUBMITS_MAX = 600 * RATE
OPEN_MAX = 500  # requests; fewer than one gateway of the chart holds
CONNECT_SECONDS = 10  # connections to a dead node must not use up OPEN_MAX
CONNECTS_MAX = 5  # for a result
MARGIN = 2 * RATE  # jobs that are accepted before the change, and again after it


def request(client, method, path, body=None):
    """Returns the status and the text. client.call would take several times the CPU time, which the pods need."""
    connection = http.client.HTTPConnection(client.url.removeprefix("http://"), timeout=CONNECT_SECONDS)
    with contextlib.closing(connection):
        connection.connect()
        connection.sock.settimeout(120)
        connection.request(method, path, body, client.headers)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


class Traffic:
    def __init__(self, client):
        self._client = client
        self.accepted = []  # id, input
        self.refusals = []
        self.refused_at = []  # when each of those submits was sent, by time.monotonic
        self.seconds = []  # of each submit

    def run(self, is_over):
        start = time.monotonic()
        with ThreadPoolExecutor(OPEN_MAX) as pool:
            submits = []
            while len(submits) < SUBMITS_MAX and not is_over.wait(start + len(submits) / RATE - time.monotonic()):
                submits.append(pool.submit(self._submit))
        for submit in submits:
            submit.result()

    def _submit(self):
        data, start = secrets.token_bytes(32), time.monotonic()
        try:
            status, text = request(self._client, "POST", "/jobs/hash?iterations=1", data)
            if status == 202:
                self.accepted.append((json.loads(text)["id"], data))
            else:
                self._note_refusal(f"{status} {text[:240]}", start)
        except (OSError, http.client.HTTPException) as error:
            self._note_refusal(type(error).__name__, start)
        self.seconds.append(time.monotonic() - start)

    def _note_refusal(self, cause, sent_at):
        self.refusals.append(cause)
        self.refused_at.append(sent_at)

    def wait_for_margin(self):
        wanted = len(self.accepted) + MARGIN
        eventually(lambda: len(self.accepted) >= wanted, deadline=60, what="submits are accepted")


def has_result(client, job, data, iterations=1):
    """Waits until the hash job has ended. False if it is unknown, has failed or has a wrong result."""
    def is_right():
        # For two minutes, a port that was used towards a dead node leads there again.
        for _ in range(CONNECTS_MAX - 1):
            with contextlib.suppress(TimeoutError):
                return has_digest()
        return has_digest()

    def has_digest():
        return data.hex() in request(client, "GET", f"/jobs/{job}/result")[1]

    for _ in range(iterations):
        data = hashlib.sha512(data).digest()
    return is_right() or bool(client.job(job) and client.wait_end(job, deadline=180) and is_right())


@contextlib.contextmanager
def under_load(client, may_refuse=False):
    """Asserts that no submit of the block is refused, and that each job gets its result. Yields the Traffic."""
    traffic, is_over = Traffic(client), threading.Event()
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(traffic.run, is_over)
        try:
            traffic.wait_for_margin()
            yield traffic
            traffic.wait_for_margin()
        finally:
            is_over.set()
            running.result()
            refused = dict(collections.Counter(traffic.refusals))
            span = max(traffic.refused_at, default=0) - min(traffic.refused_at, default=0)
            print(f"{len(traffic.accepted)} accepted, refused: {refused or 'none'}, the refused ones were sent within "
                  f"{span:.1f} s, the longest submit took {max(traffic.seconds):.1f} s")
    lost = [job for job, data in traffic.accepted if not has_result(client, job, data)]
    assert not lost and (may_refuse or not refused), f"{len(lost)} lost: {lost[:10]}; refused: {refused}"
