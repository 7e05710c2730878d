# SPDX-License-Identifier: Apache-2.0
"""A separate model: an owner moves the message of its long job (worker/slot/move.c, move.lua).

The owner may die or lose its channels at any step, and Redis may lose the call of move.lua. Another worker claims
each message that nobody holds. The properties: a live job always has a message; the job is never taken from a live
owner; and once a move has been stored, the job of a dead owner is taken over without waiting for the lease.
"""

from typing import NamedTuple

RULES = {
    "successor_has_new_copy": "the successor has a copy header of its own",
    "ack_after_confirm": "the old message is acked only after the broker has confirmed the successor",
    "drop_keeps_old": "an owner that drops its successor keeps the old message",
    "store_learns_copy": "the record names the successor before the old message is acked",
    "store_after_get": "it names the successor only when the owner holds that",
    "detach_is_reported": "an owner that has lost the successor reports that, as for any message",
}
MOVES = 2


class World(NamedTuple):
    ready: tuple = ()  # copy headers of the messages that nobody holds
    held: tuple = (0,)  # by the owner
    recorded: int = 0  # the copy whose arrival starts a takeover
    away: bool = False
    step: str = "idle"  # then sent, confirmed, got, stored; or detached, dead
    old: int = 0  # the slot's message before this move
    new: int = 0
    moves: int = 0
    is_store_behind: bool = False  # Redis has lost the last call of move.lua


def remove(copies, copy):
    rest = list(copies)
    if copy in rest:
        rest.remove(copy)
    return tuple(rest)


def add(copies, *more):
    return tuple(sorted(copies + more))


def steps_of_move(w, without):
    if w.step == "idle" and w.moves < MOVES:
        new = w.old if without == "successor_has_new_copy" else w.moves + 1
        held = remove(w.held, w.old) if without == "ack_after_confirm" else w.held
        yield w._replace(step="sent", new=new, moves=w.moves + 1, held=held)
    elif w.step == "sent":
        arrived = w._replace(ready=add(w.ready, w.new))
        yield arrived._replace(step="confirmed", recorded=w.new if without == "store_after_get" else w.recorded)
        yield arrived._replace(step="idle")  # the confirm is lost
        yield w._replace(step="idle")  # the publish is lost
    elif w.step == "confirmed":
        taken = w._replace(ready=remove(w.ready, w.new))
        yield taken._replace(step="got", held=add(w.held, w.new))
        yield taken._replace(step="idle", held=remove(w.held, w.old) if without == "drop_keeps_old" else w.held)
        yield w._replace(step="idle")  # it has expired into its lane
    elif w.step == "got":
        recorded = w.recorded if without == "store_learns_copy" else w.new
        yield w._replace(step="stored", recorded=recorded, is_store_behind=False)
        yield w._replace(step="stored", is_store_behind=True)
    elif w.step == "stored":
        yield w._replace(step="idle", held=remove(w.held, w.old), old=w.new)


def failures(w, without):
    if w.step == "dead":
        return
    released = w._replace(ready=add(w.ready, *w.held), held=())
    is_reported = without != "detach_is_reported" or w.recorded == 0
    for each in released, *([released._replace(ready=add(released.ready, w.new))] if w.step == "sent" else []):
        yield each._replace(step="dead")
        yield each._replace(step="detached", away=is_reported)


def violation_of(w):
    is_taken_over = w.recorded in w.ready and not w.away  # any other claim waits for the end of the lease
    if not w.ready and not w.held:
        return "the job has no message"
    if w.step != "dead":
        return is_taken_over and "the job is taken from a live owner"
    return not (is_taken_over or w.away or w.is_store_behind) and "the takeover waits for the lease"


def find_violation(without=None):
    """A violated property and the world that shows it, or None."""
    seen, todo = {World()}, [World()]
    while todo:
        w = todo.pop()
        if violation := violation_of(w):
            return violation, w
        following = {*steps_of_move(w, without), *failures(w, without)} - seen
        seen |= following
        todo += following
    return None
