# SPDX-License-Identifier: Apache-2.0
"""The exceptions of this package. Each message gives the cause and, where possible, the remedy.

    MillraceError
        GatewayAway    no gateway is reachable, or all kept failing; also a ConnectionError
        Refused        a gateway refused the request; docs/reference/errors.md has .status, .code, .subject, .detail
        DiffersFromLocal  a call would give, or gave, another result than in a local pool, or its files are lost
        JobFailed      the job ended without a result; .cause, .code, .detail and .output give the reason
        JobCancelled   the job was cancelled
        ResultInBucket the job wrote its result to an object, which .written describes
        UnknownCall    the id is not that of a call which this sender has spawned; also a LookupError
        WrongPython    the workers have a different Python version than this program

A wait that takes too long raises TimeoutError; a wrong argument raises TypeError or ValueError.
"""
from __future__ import annotations

import json
import re
import sys
import textwrap
from collections.abc import Mapping
from typing import Any

ADVICE = {  # by error code: appended to the gateway's detail
    "no-key": "Set MILLRACE_API_KEY, or pass key=; '@FILE' reads it from a file.",
    "no-blobs": "The gateway needs MILLRACE_BLOB_DIR for large inputs.",
    "key-reused": "Use a new idempotency_key for each job.",
    "busy": "Submit fewer jobs at a time, or pass a longer patience= to Client.",
    "outcome-unknown": "Submit again with the same idempotency_key: there will be one job.",
    "result-gone": "Run the job again. An Executor deletes the results of submit() and map() once it has them; if "
                   "another process needs a call's result, use spawn().",
    "foreign-host": "Use the IP address of the gateway, or list its name in MILLRACE_HOST_NAMES.",
}
IPYTHON_WITH_NOTES = 8, 15
TEXTS_LIMIT = "the texts of one job have at most 4096 bytes in all; send long ones in a file or as the input"
# common/text.c masks the same characters.
STEERING = re.compile(r"\r(?!\n)|[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")


def printable(text: str) -> str:
    """Masks what would steer a terminal, in a text that may be another sender's. Tabs and line ends stay."""
    return STEERING.sub("?", text)


class MillraceError(Exception):
    """The base class of all errors of a gateway or a job."""


class GatewayAway(MillraceError, ConnectionError):
    """No gateway answered in time, or all kept failing."""


class OutageTimeout(GatewayAway, TimeoutError):
    """The timeout of a wait has passed while the fleet was away. Programs may catch either base class."""


class Refused(MillraceError):
    """The gateway rejected the request. Repeating it unchanged will not help."""

    def __init__(self, status: int, code: str, detail: str, subject: str | None = None) -> None:
        super().__init__(status, code, detail)
        self.status, self.code, self.detail, self.subject = status, code, detail, subject

    @classmethod
    def from_problem(cls, status: int, problem: Mapping[str, str]) -> Refused:
        """Builds the exception from an error response, or from the `error` of a line in a batch's response."""
        return cls(status, problem["code"], problem["detail"], problem.get("subject"))

    def __str__(self) -> str:
        text = printable(f"{self.status} {self.code}: {self.detail}")
        advice = None if "is stopping" in self.detail else ADVICE.get(self.code)
        return f"{text.removesuffix('.')}. {advice}" if advice else text


class JobFailed(MillraceError):
    """The job has failed permanently; client.job(id).retry() runs it again with the same input.

    cause is one line; output has the last lines that the job's program printed, if the gateway gave them.
    """

    def __init__(self, job: str, code: str, detail: str, cause: str = "", output: str = "") -> None:
        super().__init__(job, code, detail)
        self.job, self.code, self.detail = job, code, detail
        self.cause, self.output = cause or detail, output

    @classmethod
    def from_error(cls, job: str, error: Mapping[str, str]) -> JobFailed:
        """Builds the exception from a job's `error` object."""
        return cls(job, error.get("code", "unknown"), *(error.get(name, "") for name in ("detail", "cause", "output")))

    def __str__(self) -> str:
        lines = "" if self.output in ("", self.cause) else "\n" + textwrap.indent(self.output, "    ")
        return printable(f"{self.cause} (job {self.job} failed, {self.code}){lines}")


class JobCancelled(MillraceError):
    """The job was cancelled and will have no result."""

    def __init__(self, job: str) -> None:
        super().__init__(job)
        self.job = job

    def __str__(self) -> str:
        return f"job {self.job} was cancelled"


class ResultInBucket(MillraceError):
    """The job has completed with an output object, so the fleet has no copy of its result."""

    def __init__(self, job: str, written: dict[str, Any]) -> None:
        super().__init__(job, written)
        self.job, self.written = job, written

    def __str__(self) -> str:
        return printable(f"job {self.job} wrote its result to {self.written['object']}, and the fleet has no copy. "
                         "Read it with an S3 client; job.wait().written describes it")


class UnknownCall(MillraceError, LookupError):
    """The id is malformed, has expired, or belongs to another sender or to a job that spawn() did not submit."""


class WrongPython(MillraceError):
    """Functions are sent as bytecode, so the workers need the same Python version."""


class DiffersFromLocal(MillraceError):
    """A call lacks something that it would have in a local pool, or what it writes is lost."""


class Advice(Exception):
    """Shows a note in the chain of an exception's causes."""


def add_note(error: BaseException, note: str) -> None:
    """Like error.add_note(), but also for a frozen class, and for an IPython that shows causes but no notes."""
    vars(error).setdefault("__notes__", []).append(note)
    if getattr(sys.modules.get("IPython"), "version_info", IPYTHON_WITH_NOTES) < IPYTHON_WITH_NOTES:
        holder = error.__cause__ or error  # programs read the worker's traceback from error.__cause__
        advice = Advice(note)
        advice.__cause__ = holder.__cause__
        object.__setattr__(holder, "__cause__", advice)


def refusal(url: str, status: int, body: bytes) -> Refused:
    """Builds the exception for an error response, which may also come from a proxy."""
    try:
        return Refused.from_problem(status, json.loads(body))
    except (ValueError, KeyError, TypeError):
        if status in (414, 431):
            return Refused(status, "unknown", f"the request is too long for {url} (32 KiB), or for a proxy before it; "
                           f"{TEXTS_LIMIT}")
        return Refused(status, "unknown", f"{url} does not answer as a gateway does. Is this its address?")
