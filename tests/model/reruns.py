# SPDX-License-Identifier: Apache-2.0
"""A separate model: the count of the runs that spend no attempt (worker/slot/rerun.c, drain.lua).

A fault may spoil any run of one job. Workers come and go, and may hand the job back. A client may retry it once it has
failed. The properties: between two retries the job survives at most LIMIT incidents, and it fails only after that many.
Redis keeps its data here; a loss can only lower the count.
"""

from typing import NamedTuple

RULES = {
    "count_in_record": "the record has the count, so it outlives a worker",
    "count_once": "an incident counts once, however many runs it spoils",
    "spare_hand_back": "a run that is handed back does not count",
    "retry_resets": "a retry resets the count",
}
LIMIT = 2


class World(NamedTuple):
    count: int = 0
    incidents: int = 0  # that the job has really survived since the last retry
    is_failed: bool = False


def spoil(w, is_new, without):
    """is_new: False if the last incident goes on, as when another job's files still fill the memory."""
    if w.count >= LIMIT:
        return w._replace(is_failed=True)
    return w._replace(count=w.count + (is_new or without == "count_once"), incidents=w.incidents + is_new)


def following(w, without):
    if w.is_failed:
        return [World(count=w.count if without == "retry_resets" else 0)]
    new_worker = w._replace(count=0 if without == "count_in_record" else w.count)
    handed_back = w._replace(count=min(LIMIT, w.count + (without == "spare_hand_back")))
    return [new_worker, handed_back, spoil(w, True, without), spoil(w, not w.incidents, without)]


def find_violation(without=None):
    """A reachable world that violates a property, or None."""
    todo, known = [World()], {World()}
    while todo:
        w = todo.pop()
        if w.incidents > LIMIT or (w.is_failed and w.incidents < LIMIT):
            return w
        new = set(following(w, without)) - known
        todo += new
        known |= new
    return None
