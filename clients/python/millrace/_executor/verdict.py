# SPDX-License-Identifier: Apache-2.0
"""Decides what happens to a collected file whose name is taken. It does no I/O.

cli/results/files/verdict.c has the same functions; tests/unit/clients/test_collect_rules.py compares the two for all
inputs. placing.py first applies what only Python has seen: how a call opened the file.
"""
from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple

from .ledger import Origin


class By(IntEnum):
    """Who wrote the local file."""

    USER = 0  # the ledger does not have these contents
    OTHER_COMMAND = 1
    SAME_COMMAND = 2  # an earlier executor of a program with this command line
    OTHER_RUN = 3  # of the same map
    SAME_RUN = 4


class Contents(IntEnum):
    """The new file, compared with the local one."""

    NO_DATA = 0  # both are empty, or the same link
    EQUAL = 1
    OTHER = 2


class Sent(IntEnum):
    """The file of this name that the call got."""

    NONE = 0
    LOCAL = 1
    OTHER = 2


class Facts(NamedTuple):
    writer: By
    contents: Contents
    sent: Sent
    origin: int  # the Origin of the local file
    is_writable: bool
    is_in_zarr: bool  # a store reads a missing file as zeros, so none may leave its name


class Verdict(IntEnum):
    """Each RENAME is a conflict: the local file stays, and the call raises."""

    KEEP = 0
    REPLACE = 1
    REPLACE_EARLIER = 2
    SHARE = 3  # both files get the names of their runs
    RENAME_TWO_RUNS = 4
    RENAME_LOCAL_FILE = 5
    RENAME_READ_ONLY = 6
    RENAME_OTHER_COMMAND = 7
    RENAME_CHANGED = 8

    @property
    def renames(self) -> bool:
        return self >= Verdict.SHARE

    @property
    def replaces(self) -> bool:
        return self in (Verdict.REPLACE, Verdict.REPLACE_EARLIER)


def verdict_of(facts: Facts) -> Verdict:
    verdict = _if_writable(facts)
    return Verdict.RENAME_READ_ONLY if verdict.replaces and not facts.is_writable else verdict


def origin_of(facts: Facts, verdict: Verdict, is_extension: bool) -> int:
    """Returns the Origin for the ledger. is_extension: the new file is the local one with more bytes."""
    if not verdict.replaces:
        return Origin.FOUND if facts.writer in (By.USER, By.OTHER_COMMAND) else facts.origin
    if facts.sent == Sent.LOCAL:
        return Origin.EXTENDED if is_extension else Origin.REWRITTEN
    return facts.origin if facts.writer == By.SAME_RUN else Origin.UNSENT


def _adds_nothing(facts: Facts) -> bool:
    """Equal files count twice if each run may have added its own row."""
    if facts.contents != Contents.EQUAL:
        return facts.contents == Contents.NO_DATA
    return (facts.sent == Sent.LOCAL or facts.is_in_zarr or facts.writer == By.SAME_RUN
            or facts.sent == Sent.OTHER and facts.origin == Origin.REWRITTEN)


def _if_writable(facts: Facts) -> Verdict:
    if _adds_nothing(facts):
        return Verdict.KEEP
    if facts.writer == By.OTHER_RUN:
        return Verdict.SHARE if facts.origin == Origin.UNSENT and not facts.is_in_zarr else Verdict.RENAME_TWO_RUNS
    if facts.writer == By.SAME_RUN or facts.sent == Sent.LOCAL:
        return Verdict.REPLACE
    if facts.sent == Sent.OTHER and facts.origin in (Origin.EXTENDED, Origin.REWRITTEN):
        return Verdict.RENAME_CHANGED
    if facts.contents == Contents.EQUAL:
        return Verdict.KEEP
    return {By.USER: Verdict.RENAME_LOCAL_FILE, By.OTHER_COMMAND: Verdict.RENAME_OTHER_COMMAND,
            By.SAME_COMMAND: Verdict.REPLACE_EARLIER}[facts.writer]
