# SPDX-License-Identifier: Apache-2.0
"""Submits jobs in batches of thousands per request: docs/reference/api.md, "Many jobs in one call"."""
from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ._http.body import Body
from ._http.connections import Request
from ._http.gateways import OVER_LIMIT, Answer, Failure, Gateways
from .errors import GatewayAway, Refused
from .parameters import plain

JOBS_MAX, BYTES_MAX = 10_000, 4 * 1024 ** 2  # per request; the last line may exceed BYTES_MAX
JOBS_MIN = 100  # batch size after a 429, plus the jobs that were accepted
ARRAY_MAX = 10 ** 9  # checked here, because the gateway sees only slices of a range

Reply = dict[str, Any] | Refused


class Lines:
    """Jobs with a line each."""

    def __init__(self, lines: list[bytes]) -> None:
        self._lines = lines
        self.count = len(lines)

    def part(self, start: int, stop: int) -> bytes:
        return b"".join(self._lines[start:stop])


class Array:
    """The jobs of one line with a range."""

    def __init__(self, job: Mapping[str, Any], first: int, last: int) -> None:
        self._job, self._first = job, first
        self.count = last - first + 1

    def part(self, start: int, stop: int) -> bytes:
        return _line({**self._job, "array": f"{self._first + start}-{self._first + stop - 1}"})


def submit_many(gateways: Gateways, path: str, jobs: Iterable[Mapping[str, Any]], key: str,
                waits_for_bytes: bool = True) -> Iterator[Reply]:
    """Yields each job's response or refusal, in order. Resends jobs that got a 429, unless it is for the key's `bytes`
    and waits_for_bytes is False."""
    number, limit = 1, JOBS_MAX
    for batch in _batches(jobs):
        start = 0
        while start < batch.count:
            stop = min(start + limit, batch.count)
            body = Body("application/x-ndjson", batch.part(start, stop))
            request = Request("POST", f"{path}?first={number}", {"Idempotency-Key": key}, body)
            limit = min(2 * limit, JOBS_MAX)
            for taken, answer in enumerate(_answers(gateways.send(request, check=_server_error))):
                error = answer.get("error")
                refused = Refused.from_problem(error["status"], error) if error else None
                if refused and refused.status == OVER_LIMIT and (waits_for_bytes or refused.subject != "bytes"):
                    gateways.wait_for_limit(answer["error"].get("retry_after"), refused)
                    stop, limit = start + taken, taken + JOBS_MIN
                    break
                if refused:
                    gateways.explain(refused)
                yield refused or answer
                number += 1
            start = stop


def _line(job: Mapping[str, Any]) -> bytes:
    if isinstance(job.get("params"), Mapping):
        job = {**job, "params": plain(job["params"])}
    return json.dumps(job).encode() + b"\n"


def _array(job: Mapping[str, Any]) -> Array | None:
    """Also returns None for a malformed range, so that the gateway reports the error."""
    ends = re.fullmatch(r"(0|[1-9][0-9]*)-(0|[1-9][0-9]*)", str(job["array"])) if "array" in job else None
    return Array(job, int(ends[1]), int(ends[2])) if ends and int(ends[1]) <= int(ends[2]) <= ARRAY_MAX else None


def _batches(jobs: Iterable[Mapping[str, Any]]) -> Iterator[Lines | Array]:
    lines: list[bytes] = []
    size = 0
    for job in jobs:
        array = _array(job)
        if not array:
            lines.append(_line(job))
            size += len(lines[-1])
        if array or len(lines) == JOBS_MAX or size >= BYTES_MAX:
            yield Lines(lines)
            lines, size = [], 0
        if array:
            yield array
    yield Lines(lines)


def _answers(answer: Answer) -> Iterator[dict[str, Any]]:
    return map(json.loads, answer.body.splitlines())


def _server_error(answer: Answer) -> Failure | None:
    """Finds a 5xx for any job. The whole request is then resent, which creates no job twice."""
    for one in _answers(answer) if b'"error"' in answer.body else ():
        error = one.get("error")
        if error and error["status"] >= 500:
            return Failure(GatewayAway(f"{error['status']} {error['code']}: {error['detail']}"))
    return None
