# SPDX-License-Identifier: Apache-2.0
"""Sends requests to a fleet, with retries and failover to the next gateway where that is safe.

The rules match the `millrace` program (docs/reference/cli.md). A lost connection or a 502, 503 or 504 is retried with
exponential backoff or after Retry-After, for as long as patience.py allows. A 429 does not count as a failure: the
request waits for the key's quota, and only a bounded() one gives up.
"""
from __future__ import annotations

import hmac
import json
import logging
import ssl
import time
from collections.abc import Callable
from email.message import Message
from email.utils import mktime_tz, parsedate_tz
from typing import Any, NamedTuple

from ..errors import TEXTS_LIMIT, GatewayAway, MillraceError, Refused, refusal
from .connections import Connections, Lost, NotSent, OtherUser, ProxyRefused, Request, read
from .download import Receiver
from .patience import Patience, Retries, raise_if_abandoned
from .probe import NO_ANSWER, SILENT_SECONDS, USER_AGENT, Probe
from .settings import Access, http_proxy
from .silence import Unanswered

OVER_LIMIT = 429
AGAIN = (502, 503, 504)
NOTICE_SECONDS = 60  # minimum interval between warnings about a 429
CONNECT_SECONDS, CONNECT_SOON_SECONDS = 10, 3  # the shorter one applies if there are several gateways
RETRY_AFTER_MAX_SECONDS = 86400
TARGET_BYTES_MAX = 32000  # with the headers, more exceeds the 32 KiB of a gateway
CLOCK_ERRORS = (9, 10)  # of OpenSSL: not yet valid, expired
NAME_ERRORS = (62, 64)  # host name mismatch, IP address mismatch


class Answer(NamedTuple):
    status: int
    headers: Message
    body: bytes  # empty if it went to a file

    def json(self) -> Any:
        return json.loads(self.body)


class Failure(NamedTuple):
    """A failed attempt that may be retried."""

    fault: GatewayAway
    retry_after: float | None = None
    is_untrusted: bool = False  # the certificate was refused


class Gateways:
    """The gateways of one fleet. Thread-safe."""

    def __init__(self, access: Access, patience: float | None) -> None:
        urls, key, trust, *_ = self._access = access
        seconds = CONNECT_SECONDS if len(urls) == 1 else CONNECT_SOON_SECONDS
        self._gateways = [Connections(url, seconds, trust, http_proxy()) for url in urls]
        self._probes = [Probe(gateway) for gateway in self._gateways]
        self._current = 0
        self._headers = {**USER_AGENT, **({"Authorization": f"Bearer {key}"} if key else {})}
        self._patience = Patience(patience)
        self._notice_at = 0.0
        self.make_room: Callable[[], None] = lambda: None  # called when the key's byte quota is full
        if access.is_key_found:
            self.refuse_other_users()

    def refuse_other_users(self) -> None:
        """Sends nothing over plain HTTP to a port of another user of this machine. Call it before any request."""
        for gateway in self._gateways:
            gateway.refuses_other_users = True

    def send(self, request: Request, into: Receiver | None = None,
             check: Callable[[Answer], Failure | None] | None = None) -> Answer:
        """Returns a response with a status below 400, or raises.

        check   returns a Failure if a successful response must be retried anyway
        """
        if len(request.path) > TARGET_BYTES_MAX:  # the gateway would close the connection, as in an outage
            raise Refused(400, "bad-parameter", f"the parameters take {len(request.path)} bytes, too many for a "
                          f"request of 32 KiB; {TEXTS_LIMIT}", "length")
        request = request._replace(headers={**self._headers, **request.headers})
        retries = Retries(self._patience, len(self._gateways))
        failures: dict[int, Failure] = {}  # the last of each gateway
        while True:
            raise_if_abandoned()
            number, received = self._current, into.received if into else 0
            attempt = Attempt(self._gateways[number], self._probes[number], self._patience, retries, self._access)
            outcome = attempt.run(request, into)
            if isinstance(outcome, Answer) and outcome.status == OVER_LIMIT:
                refused = refusal(self._gateways[number].url, outcome.status, outcome.body)
                if not retries.may_wait_for_quota(_retry_after(outcome.headers) or 1):
                    raise refused
                self.wait_for_limit(_retry_after(outcome.headers), refused)
                retries = Retries(self._patience, len(self._gateways))
                continue
            if isinstance(outcome, Answer):
                failure = check(outcome) if check else None
                if not failure:
                    return outcome
                outcome = failure
            if into and into.received > received:
                retries = Retries(self._patience, len(self._gateways))  # the download made progress
            if self._current == number:  # only the first thread that fails switches the gateway
                self._current = (number + 1) % len(self._gateways)
            failures[number] = outcome
            retries.pause_or_raise(self._distrust(failures) or outcome.fault, outcome.retry_after)

    def _distrust(self, failures: dict[int, Failure]) -> GatewayAway | None:
        """Returns the error of a refused certificate, if any. An old address of an invitation may now be another
        machine's, so this raises it only if no address has led to the fleet."""
        fault = next((one.fault for one in failures.values() if one.is_untrusted), None)
        if fault and len(failures) == len(self._gateways) and not self._patience.has_reached_fleet:
            raise fault
        return fault

    def wait_for_limit(self, retry_after: float | None, refused: Refused) -> None:
        """Sleeps after a 429. Logs a warning now and then, so that the program does not seem to hang."""
        if refused.subject == "bytes":
            self.make_room()
        if time.monotonic() >= self._notice_at:
            self._notice_at = time.monotonic() + NOTICE_SECONDS
            logging.getLogger("millrace").warning("millrace waits: %s", refused.detail)
        time.sleep(retry_after or 1)

    def explain(self, error: MillraceError) -> None:
        """For an error in a successful response, such as the refusal of a line in a batch."""
        self._probes[self._current].explain(error)

    def keyed_digest(self, data: bytes) -> str:
        """Returns an HMAC with the bearer key, from which others cannot guess the secrets in data."""
        return hmac.new(self._access.key.encode(), data, "sha256").hexdigest()

    def close(self) -> None:
        for gateway in self._gateways:
            gateway.close()


class Attempt:
    """Sends a request once, to one gateway."""

    def __init__(self, gateway: Connections, probe: Probe, patience: Patience, retries: Retries,
                 access: Access) -> None:
        self._gateway, self._probe, self._patience, self._access = gateway, probe, patience, access
        self._deadline = retries.deadline

    def run(self, request: Request, into: Receiver | None) -> Answer | Failure:
        try:
            answer = self._exchange(request, into)
        except Lost as lost:
            fault = _away(self._gateway, lost, self._access)
            is_untrusted = isinstance(lost.__cause__, ssl.SSLCertVerificationError)
            is_final = is_untrusted and not self._access.is_invited or isinstance(lost, (OtherUser, ProxyRefused))
            if is_final or not (request.is_repeatable or isinstance(lost, NotSent)):
                raise fault from lost
            return Failure(fault, is_untrusted=is_untrusted)
        if answer.status < 400 or answer.status == OVER_LIMIT:
            return answer
        refused = refusal(self._gateway.url, answer.status, answer.body)
        if self._access.is_invited and refused.subject == "bearer":
            raise Refused(refused.status, refused.code, "the invitation was revoked or is suspended; ask the fleet's "
                          "owner for a new one.", refused.subject)
        self._probe.explain(refused)
        if answer.status not in AGAIN or refused.code == "store-unsafe":  # which lasts until a person acts
            raise refused
        return Failure(GatewayAway(str(refused)), _retry_after(answer.headers))

    def _exchange(self, request: Request, into: Receiver | None) -> Answer:
        if into:
            request = request._replace(headers={**request.headers, **into.headers()})
        with self._gateway.answer_to(request, self._on_silence, lambda _: self._on_outage(NO_ANSWER)) as response:
            if response.status < 300 or response.headers.get_content_type() == "application/problem+json":
                self._patience.note_answer(response.status)
            if into and response.status in (200, 206):
                into.take(response)
                return Answer(response.status, response.headers, b"")
            return Answer(response.status, response.headers, read(response))

    def _on_silence(self, seconds: float) -> None:
        """A healthy gateway may take longer than the timeout, such as for a large result."""
        if (seconds >= SILENT_SECONDS or time.monotonic() >= self._deadline) and (finding := self._probe.find_outage()):
            self._on_outage(finding)

    def _on_outage(self, finding: str) -> None:
        self._patience.report_once(f"{self._gateway.url} {finding}")
        if time.monotonic() >= self._deadline:
            raise Unanswered(f"the gateway {finding}")


def _away(gateway: Connections, lost: Lost, access: Access) -> GatewayAway:
    hint = f". {_advice(lost.__cause__, access)}" if isinstance(lost, NotSent) else ""
    route = " through MILLRACE_PROXY" if gateway.proxy and not isinstance(lost, ProxyRefused) else ""
    return GatewayAway(f"{gateway.url}{route}: {lost}{hint}")


def _advice(cause: BaseException | None, access: Access) -> str:
    """For a connection that could not be opened."""
    if not isinstance(cause, ssl.SSLCertVerificationError):
        if access.is_invited:
            return (f"Ask the owner whether the fleet runs with --share at {access.urls[0]}, and for a new invitation "
                    "if it has moved")
        return "Does a fleet run there? MILLRACE_URL or Client(url) names another"
    if cause.verify_code in CLOCK_ERRORS:
        return "Check the certificate's dates, and the clocks of both machines"
    if cause.verify_code in NAME_ERRORS:
        return "Use a name that the certificate has; `up --share=HOST` adds one"
    if access.is_invited:
        return "The invitation is old (after --new-token), or for another fleet: ask for a new one"
    return "MILLRACE_TLS_GATEWAY_CA_FILE or Client(ca_file=) names an authority to trust"


def _retry_after(headers: Message) -> float | None:
    """Returns Retry-After in seconds, or None. A proxy may send a date instead of a number."""
    text = headers.get("Retry-After", "").strip()
    date = parsedate_tz(text)
    try:
        seconds = mktime_tz(date) - time.time() if date else int(text)
    except (ValueError, OverflowError):
        return None
    return min(seconds, RETRY_AFTER_MAX_SECONDS) if seconds > 0 else None
