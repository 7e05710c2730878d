# SPDX-License-Identifier: Apache-2.0
"""A separate model, with time: when a claim may take a job over (await_owner.lua, worker/contact.c).

An outage begins at second 1. The broker has taken the owner's message away, and another worker may claim it in any
second in which it reaches Redis, before or after its heartbeat. The properties: the job of an owner that returns in
time is not taken over, and that of a dead owner is, within a bound. Redis keeps its data here.
"""

import itertools
import math
from typing import NamedTuple

RULES = {
    "loss_breaks_contact": "a lost connection ends the contact, however short the outage",
    "gap_breaks_contact": "so does a gap between two heartbeats, by the clock of Redis",
    "claim_finds_gap": "a claim before the next heartbeat finds that gap itself",
    "new_worker_waits": "a new worker waits for an owner that was silent at its start",
    "late_renewal_is_no_proof": "it also waits if the last renewal came at the very end of the outage",
    "local_worker_waits": "a worker on the machine of Redis waits longer for silent owners elsewhere",
    "extensions_are_limited": "claims extend a lease only a few times without a renewal",
}
LEASE, RECONNECT, SILENT, GAP, EXTENSIONS_MAX, LOCAL_LEASES = 15, 5, 5, 3, 4, 3
WAIT = LEASE + RECONNECT
LONG_AGO = -1000


class Story(NamedTuple):
    claimant: str  # cut off, suspended (it loses no connection), new, or local (it is never cut off)
    back: int  # when the claimant's outage ends; for a local one, when the broker redelivers
    owner_back: float
    late: int | None = None  # when Redis executes a renewal and a heartbeat that the owner sent at the outage's start
    every: int = 1  # from then on, the claimant reaches Redis only in one of so many seconds


class Contact(NamedTuple):
    since: int | None = None
    due: float = -math.inf
    was_broken: bool = False


class Record(NamedTuple):
    lease: int
    extensions: int = 0


def beat(contact, now, without):
    if contact.since is not None and now > contact.due and without != "gap_breaks_contact":
        contact = Contact(was_broken=True)
    return Contact(now if contact.since is None else contact.since, now + GAP, contact.was_broken)


def claim(story, record, contact, now, without):
    """The record afterwards, or None if the job is taken over."""
    since, due, was_broken = contact
    if since is None or (now > due and without != "claim_finds_gap"):
        since, was_broken = now, was_broken or since is not None
    renewed = -math.inf if record.extensions else record.lease - LEASE
    is_late = renewed == story.late and without != "late_renewal_is_no_proof"
    if was_broken:
        has_reported = renewed > since + SILENT
    else:
        has_reported = (renewed > since - SILENT and not is_late) or without == "new_worker_waits"
    if now < since + WAIT and not has_reported:
        if record.extensions and record.lease > now:
            return record
        if record.extensions < EXTENSIONS_MAX or without == "extensions_are_limited":
            return Record(max(record.lease, since + WAIT), record.extensions + 1)
    is_local = story.claimant == "local" and without != "local_worker_waits"
    return record if is_local and renewed + SILENT < now < record.lease + LOCAL_LEASES * LEASE else None


def chances(story, end, without):
    """The time and the contact of each claim that is possible before `end`."""
    contact = {"new": Contact(), "local": Contact(LONG_AGO, math.inf)}.get(story.claimant, Contact(LONG_AGO, GAP))
    for now in range(story.back, end, story.every):
        if story.claimant == "cut off" and (now == story.back or story.every > 1) and without != "loss_breaks_contact":
            contact = Contact(was_broken=True)
        yield now, contact
        contact = beat(contact, now, without)
        yield now, contact


def may_restart(story, without):
    """Whether any choice of claims takes the job before its owner is back, which then reports its lost message."""
    records = {Record((story.late or 0) + LEASE)}
    for now, contact in chances(story, story.owner_back, without):
        records |= {claim(story, record, contact, now, without) for record in records}
        if None in records:
            return True
    return False


def stays_stuck(story, without):
    record = Record(LEASE)
    for now, contact in chances(story, story.back + EXTENSIONS_MAX * (WAIT + story.every) + 1, without):
        record = record and claim(story, record, contact, now, without)
    return record is not None


def healthy_stories():
    """An outage that is too short for its claimant to notice looks like the owner's death."""
    for claimant, shortest in ("cut off", 1), ("suspended", GAP + 1), ("new", SILENT):
        for back in range(shortest, 3 * LEASE):
            for late in None, *range(shortest, back + 1):
                yield Story(claimant, back, back + WAIT, late)
    yield Story("local", SILENT + 1, (1 + LOCAL_LEASES) * LEASE)


def find_violation(without=None):
    """A story that violates a property, or None."""
    dead = (Story(claimant, back, math.inf, every=every) for claimant, back, every in itertools.product(
        ("cut off", "suspended", "new", "local"), (1, LEASE, 3 * LEASE), range(1, 2 * WAIT))
        if claimant != "local" or every == 1)
    return next(itertools.chain((story for story in healthy_stories() if may_restart(story, without)),
                                (story for story in dead if stays_stuck(story, without))), None)
