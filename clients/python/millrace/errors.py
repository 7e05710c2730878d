# SPDX-License-Identifier: Apache-2.0
"""What can go wrong. Each message names the fault and, where the caller can do something, what.

    MillraceError
        GatewayAway    no gateway can be reached, or each went on failing; also a ConnectionError
        Refused        a gateway refused the request; .status, .code and .detail are those of docs/reference/errors.md
        JobFailed      the job has ended without a result; .code and .detail say why
        JobCancelled   somebody cancelled the job
    WrongPython    the workers have another version of Python than this program

A wait that takes too long is a TimeoutError, a wrong argument a TypeError or a ValueError.
"""
from __future__ import annotations

import json

ADVICE = {  # by code: what the sentence of the gateway leaves open
    "no-key": "Set MILLRACE_API_KEY, or pass key=; '@FILE' reads it from a file.",
    "no-blobs": "The gateway needs MILLRACE_BLOB_DIR for large inputs.",
    "key-reused": "Take a new idempotency_key for each job.",
    "busy": "Submit fewer jobs at a time, or pass a longer patience= to Client.",
    "outcome-unknown": "Submit again with the same idempotency_key: there will be one job.",
    "result-gone": "Fetch results sooner, or raise MILLRACE_RETENTION_SECONDS of the fleet.",
    "no-programs": "Until an operator sets MILLRACE_ENVIRONMENTS_FILE, nobody can send functions.",
    "foreign-host": "Use the IP address of the gateway, or list its name in MILLRACE_HOST_NAMES.",
}


class MillraceError(Exception):
    """Any fault of a gateway or a job."""


class GatewayAway(MillraceError, ConnectionError):
    """No gateway answered in time, or each went on failing."""


class Refused(MillraceError):
    """The gateway will not do this, now or ever: repeating the call changes nothing."""

    def __init__(self, status: int, code: str, detail: str) -> None:
        super().__init__(status, code, detail)
        self.status, self.code, self.detail = status, code, detail

    def __str__(self) -> str:
        advice = ADVICE.get(self.code)
        return f"{self.status} {self.code}: {self.detail}" + (f" {advice}" if advice else "")


class JobFailed(MillraceError):
    """The job has failed for good; client.job(id).retry() runs it again with the same input."""

    def __init__(self, job: str, code: str, detail: str) -> None:
        super().__init__(job, code, detail)
        self.job, self.code, self.detail = job, code, detail

    def __str__(self) -> str:
        return f"job {self.job} failed, {self.code}: {self.detail}"


class JobCancelled(MillraceError):
    """The job was cancelled and will have no result."""

    def __init__(self, job: str) -> None:
        super().__init__(job)
        self.job = job

    def __str__(self) -> str:
        return f"job {self.job} was cancelled"


class WrongPython(MillraceError):
    """Functions travel as bytecode, which only the same version of Python understands."""


def refusal(url: str, status: int, body: bytes) -> Refused:
    """The problem in an answer. A proxy before the gateway may have answered instead."""
    try:
        problem = json.loads(body)
        return Refused(status, problem["code"], problem["detail"])
    except (ValueError, KeyError, TypeError):
        return Refused(status, "unknown", f"{url} does not answer as a gateway does. Is this its address?")
