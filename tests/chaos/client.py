# SPDX-License-Identifier: Apache-2.0
"""An HTTP client that retries, each time on a randomly chosen gateway, until it gets a response."""

import http.client
import json
import time
import urllib.parse
from dataclasses import dataclass

RETRY_STATUSES = (429, 502, 503, 504, 507)
PAUSE_SECONDS = 0.1
SENDERS = ("ann", "bob", "carl")  # each sender's key is its name
TIMEOUT_SECONDS = 20  # socket timeout; longer than any long poll, and than a gateway holds a request


class Unanswered(Exception):
    """The request got no response, or a status that asks for a retry."""


@dataclass
class Answer:
    status: int
    body: bytes

    def json(self):
        return json.loads(self.body)


class Client:
    """Uses one connection at a time. Stops retrying once `is_over()` is true."""

    def __init__(self, urls, rng, is_over):
        self.is_over = is_over
        self._addresses = [urllib.parse.urlsplit(url).netloc for url in urls]
        self._rng = rng
        self._connection = None
        self._key = f"Bearer {rng.choice(SENDERS)}"

    def request(self, method, path, body=b"", **headers):
        """Returns the first response that needs no retry. Headers are keywords, such as idempotency_key."""
        while True:
            try:
                return self.request_once(method, path, body, **headers)
            except Unanswered:
                if self.is_over():
                    raise
                time.sleep(PAUSE_SECONDS * (0.5 + self._rng.random()))

    def request_once(self, method, path, body=b"", **headers):
        if not self._connection:
            self._connection = http.client.HTTPConnection(self._rng.choice(self._addresses), timeout=TIMEOUT_SECONDS)
        try:
            fields = {"Authorization": self._key} | {name.replace("_", "-"): text for name, text in headers.items()}
            self._connection.request(method, path, body, fields)
            response = self._connection.getresponse()
            answer = Answer(response.status, response.read())
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise Unanswered(f"{method} {path}: {error!r}") from error
        if answer.status in RETRY_STATUSES:
            self.close()  # another gateway may do better
            raise Unanswered(f"{method} {path}: {answer.status} {answer.body[:200]}")
        return answer

    def close(self):
        if self._connection:
            self._connection.close()
            self._connection = None
