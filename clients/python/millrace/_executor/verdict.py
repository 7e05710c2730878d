# SPDX-License-Identifier: Apache-2.0
"""Decides what happens to a collected file whose name is taken. It does no I/O.

cli/results/files/verdict.c is the same function; tests/unit/clients/test_collect_rules.py compares the two for all
inputs.
"""
from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple

from .._worker.watching import APPENDED, REWRITTEN
from .ledger import Origin


class By(IntEnum):
    """Who wrote the local file."""

    USER = 0  # the ledger does not have these contents
    EARLIER_JOB = 1
    OTHER_COMMAND = 2  # only the C client knows commands
    NEWER_JOB = 3
    OTHER_RUN = 4  # of the same map
    SAME_RUN = 5
    SAME_PROCESS = 6  # calls have at most appended in between


class Contents(IntEnum):
    """The new file, compared with the local one."""

    BOTH_EMPTY = 0
    EQUAL = 1
    LONGER = 2
    OTHER = 3


class Sent(IntEnum):
    """The file of this name that the call got."""

    NONE = 0
    LOCAL = 1
    OTHER = 2


class Facts(NamedTuple):
    writer: By
    contents: Contents
    sent: Sent
    opened: str  # REWRITTEN, APPENDED, or "" if that is unknown
    origin: int  # the Origin of the local file
    had_appends: bool  # calls appended to the local file
    is_writable: bool
    is_renamed: bool  # the name, or that of a folder above, comes from a conflict
    has_grown: bool  # later calls appended to the new file
    is_recent: bool  # the local file arrived since the last map began

    @property
    def has_appends(self) -> bool:
        return self.has_grown or self.opened == APPENDED


class Verdict(IntEnum):
    """All but KEEP and REPLACE come with a warning."""

    KEEP = 0
    KEEP_EQUAL_APPENDS = 1
    REPLACE = 2
    REPLACE_EARLIER_JOB = 3
    REPLACE_OTHER_COMMAND = 4
    REPLACE_NEWER_JOB = 5
    RENAME_TWO_RUNS = 6
    RENAME_LOCAL_FILE = 7
    RENAME_READ_ONLY = 8
    RENAME_KEPT_COPY = 9
    RENAME_PARTIAL = 10
    RENAME_CHANGED = 11

    @property
    def renames(self) -> bool:
        return self >= Verdict.RENAME_TWO_RUNS

    @property
    def replaces(self) -> bool:
        return self >= Verdict.REPLACE and not self.renames


def verdict_of(facts: Facts) -> Verdict:
    verdict = _if_writable(facts)
    return Verdict.RENAME_READ_ONLY if verdict.replaces and not facts.is_writable else verdict


def origin_of(facts: Facts, is_extension: bool) -> int:
    """Returns the Origin for the ledger. is_extension: the new file is the local one with more bytes."""
    if not verdict_of(facts).replaces:
        return facts.origin
    if facts.sent == Sent.LOCAL:
        return Origin.EXTENDED if is_extension else Origin.REWRITTEN
    return facts.origin if facts.sent == Sent.OTHER else Origin.UNSENT


def _if_writable(facts: Facts) -> Verdict:
    is_equal = facts.contents == Contents.EQUAL
    if facts.writer == By.SAME_PROCESS:
        return Verdict.REPLACE if facts.contents == Contents.LONGER else Verdict.KEEP
    if facts.contents == Contents.BOTH_EMPTY or is_equal and facts.sent == Sent.LOCAL:
        return Verdict.KEEP
    if is_equal and facts.writer == By.USER:
        return Verdict.KEEP_EQUAL_APPENDS if facts.has_appends else Verdict.KEEP
    if is_equal and not facts.has_appends:
        is_repeated = facts.sent == Sent.OTHER and facts.origin == Origin.EXTENDED and facts.writer != By.SAME_RUN
        return Verdict.KEEP_EQUAL_APPENDS if is_repeated else Verdict.KEEP
    if facts.is_renamed:
        return Verdict.RENAME_KEPT_COPY
    if facts.writer in (By.OTHER_RUN, By.SAME_RUN):
        return _within_map(facts)
    if facts.sent == Sent.LOCAL:
        return Verdict.REPLACE
    return Verdict.RENAME_LOCAL_FILE if facts.writer == By.USER else _between_jobs(facts)


def _within_map(facts: Facts) -> Verdict:
    if facts.had_appends or facts.has_appends:
        return Verdict.REPLACE if facts.sent == Sent.LOCAL and facts.opened == APPENDED else Verdict.RENAME_PARTIAL
    return Verdict.REPLACE if facts.writer == By.SAME_RUN else Verdict.RENAME_TWO_RUNS


def _between_jobs(facts: Facts) -> Verdict:
    if facts.sent == Sent.OTHER and facts.origin != Origin.UNSENT:
        return Verdict.RENAME_CHANGED
    if _may_be_partial(facts):
        return Verdict.RENAME_PARTIAL
    if facts.writer != By.EARLIER_JOB:
        return Verdict.REPLACE_NEWER_JOB if facts.writer == By.NEWER_JOB else Verdict.REPLACE_OTHER_COMMAND
    is_independent = facts.opened == REWRITTEN and facts.sent == Sent.NONE
    return Verdict.REPLACE if is_independent else Verdict.REPLACE_EARLIER_JOB


def _may_be_partial(facts: Facts) -> bool:
    """Whether a local call might have kept what earlier calls wrote there."""
    if facts.opened == REWRITTEN:
        return facts.has_grown and facts.is_recent
    return facts.has_appends or facts.had_appends or facts.is_recent
