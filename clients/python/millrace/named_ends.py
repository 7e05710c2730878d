# SPDX-License-Identifier: Apache-2.0
"""Follows the ends of a named map's jobs until each index has its outcome (docs/reference/groups.md, "All results").

A rerun replaces a completed job with one that has only the calls that raised, and the old job stays in the group. So an
index has a chain of jobs: the last, and before it those that still hold the results of other calls.
"""
from __future__ import annotations

import http.client
import json
import time
from collections import defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

from ._executor.ends import End, end_of_line
from ._executor.slots import Slots
from ._http.connections import FAULTS, Lost
from .client import Client
from .durations import Duration
from .errors import MillraceError
from .group import Group, wait_for_jobs
from .job import ENDS

INLINE_BYTES = 16 * 1024  # a larger result is downloaded shortly before its turn
PAGE_LINES = 2000
WAIT_SECONDS = 5  # for the next end; then the group is checked for missing jobs
SUBMIT_SECONDS = 30  # after this time without a new job, the submit into an open group has broken off


class MapIncomplete(MillraceError):
    """Calls of a named map have no outcome and will get none: its submit broke off, or the fleet has lost them."""


class Chain(NamedTuple):
    index_in_map: int
    replaced: list[End]
    last: End
    is_skipped: bool = False  # the reader wants only failed calls, and has found none


class Page:
    """A Receiver for gateways.py that reads the first lines of a group's results."""

    received = 0

    def __init__(self) -> None:
        self.lines: list[dict[str, Any]] = []

    def headers(self) -> dict[str, str]:
        return {}

    def take(self, response: http.client.HTTPResponse) -> None:
        try:
            while len(self.lines) < PAGE_LINES and (text := response.readline()).endswith(b"\n"):
                if text.strip():
                    self.lines.append(json.loads(text))
        except FAULTS as error:
            if not self.lines:
                raise Lost(error) from error


class Chains:
    """One reading of a map with this number of jobs. The timeout starts now."""

    def __init__(self, client: Client, group: Group, jobs: int, slots: Slots, timeout: Duration | None) -> None:
        self._client, self._group, self._jobs, self._slots = client, group, jobs, slots
        self._waiting = wait_for_jobs(group, timeout)
        self._position = 0  # of the last line
        self._awaited = 0  # the position of the last end that ended a wait; a replaced job's end has no line
        self._idle: tuple[Any, float] | None = None  # the counts without a live job, and since when they are so

    def in_order(self) -> Iterator[list[Chain]]:
        early: dict[int, Chain] = {}
        index = 1
        for chains in self.as_ended():
            early.update((chain.index_in_map, chain) for chain in chains)
            first = index
            while index in early:
                index += 1
            yield [early.pop(due) for due in range(first, index)]

    def as_ended(self) -> Iterator[list[Chain]]:
        """Yields the chains that one request has completed. Raises MapIncomplete after the last if others are missing,
        or TimeoutError."""
        missing = set(range(1, self._jobs + 1))
        replaced: defaultdict[int, dict[str, End]] = defaultdict(dict)
        while missing:
            with self._waiting:
                lines = self._read()
            chains = []
            for line in lines:
                if (index := line.get("index", 0)) not in missing or line["state"] not in ENDS:
                    continue
                if "replaced_by" not in line:
                    missing.remove(index)
                    chains.append(Chain(index, list(replaced.pop(index, {}).values()), end_of_line(line)))
                elif line["state"] == "completed":
                    replaced[index][line["id"]] = end_of_line(line)
            yield chains
            if missing and len(lines) < PAGE_LINES:
                with self._waiting:
                    self._wait(len(missing), has_read=bool(lines))

    def _read(self) -> list[dict[str, Any]]:
        page = Page()
        query: dict[str, Any] = {"from": self._position, "inline": INLINE_BYTES}
        self._client.receive(f"/groups/{self._group.id}/results", page, **query)
        self._position = max([self._position, *(line.get("position", 0) for line in page.lines)])
        return page.lines

    def _wait(self, missing: int, has_read: bool) -> None:
        """Returns when there may be another line. Only after a read without any can jobs be known to be missing."""
        if has_read:
            self._idle = None
            return
        if self._has_stopped():
            raise MapIncomplete(_describe_missing(self._group) or (
                f"the fleet no longer has {missing} of the {self._jobs} jobs of the map {self._group.name!r}: they "
                "have expired or were deleted, or Redis has lost its data. as_completed() gives the other results. "
                "Start a new map for the rest; retain= keeps it for longer"))
        if (seconds := round(min(self._waiting.until - time.monotonic(), WAIT_SECONDS), 3)) <= 0:
            raise TimeoutError(f"{missing} jobs of the map {self._group.name!r} have not ended; they keep running")
        self._slots.check_group(self._group)
        self._awaited = self._group.ends(max(self._awaited, self._position), seconds)["next"]

    def _has_stopped(self) -> bool:
        """Whether no job is live or coming, both before and after the last read."""
        record = self._group.refresh().record
        counts, before = (record["jobs"], record["ends"]), self._idle
        if sum(record["jobs"][state] for state in ENDS) < record["jobs"]["accepted"] or record["state"] == "closed":
            self._idle = None
        elif not before or before[0] != counts:
            self._idle = counts, time.monotonic()
        else:
            return record["state"] == "ended" or time.monotonic() - before[1] > SUBMIT_SECONDS
        return False


def _describe_missing(group: Group) -> str | None:
    """Explains that the fleet has not got all jobs, if that is so."""
    accepted, size = group.record["jobs"]["accepted"], group.record.get("size") or 0
    if accepted >= size:
        return None
    state = "is still running, or it broke off" if group.record["state"] == "open" else "broke off"
    return (f"only {accepted} of the {size} jobs of the map {group.name!r} were submitted: the submit {state}. If its "
            f"program has ended, stop the calls with `millrace cancel {group.id}`, and start the map again")
