# SPDX-License-Identifier: Apache-2.0
"""Reads the results of an Executor's jobs, and deletes them from the fleet.

A large result stays there if its values are only arguments of other calls. It is downloaded if the program asks for it.
"""
from __future__ import annotations

import atexit
import json
import os
import sys
import threading
import weakref
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from .. import unpacking
from .._http.download import MemoryDownload
from .._http.patience import cleanup
from .._pickles.records import Outcome, Report, Snapshot, Span
from ..client import Client
from ..errors import MillraceError, Refused
from .ends import End

if TYPE_CHECKING:
    from .collecting import Collector

HEAD_BYTES = 16384  # the first line of most results is shorter
DELETE_AT_ONCE = 100


class RemoteResult:
    """The result of a job that was left in the fleet. It is deleted there when this object is."""

    def __init__(self, owner: Results, job: str) -> None:
        self.owner, self.job = owner, job
        self.lock = threading.RLock()
        self.data: memoryview | None = None  # once it is downloaded


class RemoteValue:
    """One call's value in a RemoteResult. spans: its pickle, then the pickle's buffers."""

    def __init__(self, result: RemoteResult, spans: list[Span], definitions: Sequence[Any]) -> None:
        self.result, self.spans, self._definitions = result, spans, definitions
        self._value: list[Any] = []

    def fetch(self) -> Any:
        with self.result.lock:
            if not self._value:
                self.result.data = self.result.data or self.result.owner.download(self.result.job)
                self._value.append(unpacking.value_at(self.result.data, self.spans, self._definitions))
            return self._value[0]


class Results:
    """Thread-safe."""

    def __init__(self, client: Client, collector: Collector | None = None) -> None:
        self._client, self._collector = client, collector
        self.group = ""  # of the jobs
        self._unneeded: deque[str] = deque()  # job ids
        self._has_large = False  # among them
        self._remote: weakref.WeakSet[RemoteResult] = weakref.WeakSet()
        atexit.register(self._delete_all, os.getpid())  # now, so that it runs after the shutdown at exit

    def read(self, end: End, calls: Sequence[Snapshot], is_wanted: bool) -> Report:
        """is_wanted: the program is expected to ask for a value."""
        if end.is_large and not is_wanted and (report := self._leave(end.job, calls)):
            return report
        if self._collector:
            report = _collect(self._collector, end, calls)
        else:
            data = self.download(end.job) if end.data is None else memoryview(bytearray(end.data))
            report = unpacking.unpack(data, calls, end.job)
        self._unneeded.append(end.job)
        self._has_large |= end.data is None
        return report

    def download(self, job: str) -> memoryview:
        return download(self._client, f"/jobs/{job}/result")

    def _leave(self, job: str, calls: Sequence[Snapshot]) -> Report | None:
        """Reads only the first line of the result. Returns None if more is needed, such as an exception."""
        if not (line := head_of_success(self._client, job)):
            return None
        head = json.loads(line)
        if any(head.get("collected", {}).values()):
            return None
        result = RemoteResult(self, job)
        self._remote.add(result)
        weakref.finalize(result, self._unneeded.append, job).atexit = False
        return unpacking.report(head, [
            Outcome(None, None, seconds, RemoteValue(result, spans, call.definitions.objects))
            for call, (_, seconds, spans) in zip(calls, unpacking.entries(head, len(line) + 1, job))])

    def is_deletion_due(self) -> bool:
        return self._has_large or len(self._unneeded) >= DELETE_AT_ONCE

    def delete_unneeded(self) -> None:
        self._has_large = False
        with suppress(MillraceError):  # the fleet deletes them itself after a day
            while jobs := self._take_unneeded():
                self._delete(jobs)

    def _take_unneeded(self) -> list[str]:
        jobs: list[str] = []
        with suppress(IndexError):
            while len(jobs) < DELETE_AT_ONCE:
                jobs.append(self._unneeded.popleft())
        return jobs

    def _delete(self, jobs: list[str]) -> None:
        with suppress(Refused):  # Redis may have lost the group
            self._client.call("DELETE", f"/groups/{self.group}/results", ids=",".join(jobs), is_repeatable=True)
            return
        for job in jobs:
            with suppress(Refused):
                self._client.call("DELETE", f"/jobs/{job}/result", is_repeatable=True)

    def close(self) -> None:
        """The futures stay valid after a shutdown, so their results are deleted when the program exits."""
        if not self._remote:
            atexit.unregister(self._delete_all)

    def _delete_all(self, process: int) -> None:
        if process == os.getpid():
            self._unneeded.extend(result.job for result in self._remote)
            with cleanup(is_urgent=True):
                self.delete_unneeded()


def _collect(collector: Collector, end: End, calls: Sequence[Snapshot]) -> Report:
    """A call fails if one of its files cannot be written here, as it would locally."""
    with collector.open(end) as result:
        collected = collector.place(result)
    report = unpacking.unpack(result.data, calls, end.job)
    for place, error in collected.errors.items():
        error.__context__ = report.outcomes[place].error
        report.outcomes[place] = Outcome(None, error, report.outcomes[place].seconds)
    return collected.without_own_files(report)._replace(size=report.size + sum(file.size for file in result.files))


def download(client: Client, path: str) -> memoryview:
    receiver = MemoryDownload()
    client.receive(path, receiver)
    return receiver.data


def head_of_success(client: Client, job: str) -> bytes | None:
    """Returns the first line of a job's result if that is short and shows that all calls have returned."""
    start = client.call("GET", f"/jobs/{job}/result", headers={"Range": f"bytes=0-{HEAD_BYTES - 1}"}).body
    line, is_whole, _ = start.partition(b"\n")
    return line if is_whole and all(has_returned for has_returned, _, _ in json.loads(line)["calls"]) else None


def show_output(client: Client, job: str) -> None:
    """Copies what the job has printed to standard error."""
    with suppress(MillraceError, OSError, ValueError, AttributeError):  # stderr may be closed, or None
        sys.stderr.write(client.call("GET", f"/jobs/{job}/output").body.decode(errors="replace"))
        sys.stderr.flush()
