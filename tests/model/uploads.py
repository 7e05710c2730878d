# SPDX-License-Identifier: Apache-2.0
"""A separate model: a job's output object (api/objects/signing.c, objects.lua).

Each attempt is a sequence of steps at the store and the bucket, and may pause between any two for any time, as a frozen
worker or gateway does. A later attempt may take the job over at any moment. The property: once the job is completed,
the object is that of the attempt that completed it. Redis keeps its data here.
"""

from typing import NamedTuple

RULES = {
    "abort_first": "the job's last upload is aborted before the next one begins",
    "record_under_claim": "an upload becomes the job's only while its attempt holds the claim",
    "complete_before_finish": "the worker finishes only after the bucket has completed its upload",
}
STEPS = "read", "abort", "create", "record", "check", "complete", "finish"
ENDED = len(STEPS)


class World(NamedTuple):
    at: tuple = (0,)  # the next step of each attempt; the last one holds the claim
    seen: tuple = (None,)  # the upload that each attempt has read from the record
    recorded: int | None = None  # uploads and objects are named by their attempt
    open: frozenset = frozenset()
    object: int | None = None
    completed_by: int | None = None


def replaced(values, index, value):
    return (*values[:index], value, *values[index + 1:])


def step(w, n, without):
    """The world after the next step of attempt n."""
    steps = (*STEPS[:-2], "finish", "complete") if without == "complete_before_finish" else STEPS
    name, holds = steps[w.at[n]], n == len(w.at) - 1 and w.completed_by is None
    stopped = w._replace(at=replaced(w.at, n, ENDED))
    w = w._replace(at=replaced(w.at, n, w.at[n] + 1))
    if name == "read":
        return w._replace(seen=replaced(w.seen, n, w.recorded)) if holds else stopped
    if name == "abort":
        return w if without == "abort_first" else w._replace(open=w.open - {w.seen[n]})
    if name == "create":
        return w._replace(open=w.open | {n})
    if name == "record":
        return w._replace(recorded=n) if holds or without == "record_under_claim" else stopped
    if name == "check":
        return w if holds and w.recorded == n else stopped
    if name == "complete":
        return w._replace(open=w.open - {n}, object=n) if n in w.open else stopped
    return w._replace(completed_by=n) if holds else stopped


def find_violation(attempts, without=None):
    """A reachable world that violates the property, or None."""
    known, todo = {World()}, [World()]
    while todo:
        w = todo.pop()
        if w.completed_by not in (None, w.object):
            return w
        following = [step(w, n, without) for n, at in enumerate(w.at) if at < ENDED]
        if len(w.at) < attempts and w.completed_by is None:
            following.append(w._replace(at=(*w.at, 0), seen=(*w.seen, None)))
        todo += set(following) - known
        known.update(following)
    return None
