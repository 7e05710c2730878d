# SPDX-License-Identifier: Apache-2.0
"""A separate model: a request that is sent again with its Idempotency-Key (create.lua, removed.lua).

A client sends the request up to three times, and may cancel and delete its job in between. In a batch the id follows
from the key; otherwise each new job gets another one. A gateway may die before it accepts, and the unconfirmed record
then expires. Redis restarts once, with all its data or from a backup of any earlier moment. No program replays.

The properties: a job whose id the client has does not lose its last message while it has no record, unless the client
has cancelled it; one key makes one job while Redis has the key; a deleted job does not return while Redis has its data.
"""

from typing import NamedTuple

RULES = {
    "repeat_adopts_id": "a repeat takes the id of an expired, unconfirmed record",
    "later_submit_is_new": "a message is not of a removed job if it was submitted later",
    "repeats_are_noted": "a removed job's last submit counts, not the one that made its record",
}
SUBMITS = 3


class Store(NamedTuple):
    id: int = 0  # of the job that has the key
    state: str = ""  # of that job: unconfirmed, pending or cancelled; empty without a record
    created: int = 0  # the number of a submit
    removed: frozenset = frozenset()  # of (id, created)


class World(NamedTuple):
    is_batch: bool
    store: Store = Store()
    backup: Store | None = None
    epoch: int = 0
    has_lost: bool = False
    submits: int = 0
    messages: frozenset = frozenset()  # of (id, created, epoch)
    unanswered: tuple = ()  # the message of a submit that its gateway has yet to accept
    promised: frozenset = frozenset()  # the messages of accepted jobs that were not cancelled
    deleted_until: int = 0  # the last submit before a deletion, among those that Redis knew
    known: int = 0  # the last submit that Redis has seen
    is_violated: bool = False


def submit(w, without):
    s, number = w.store, w.submits + 1
    keeps_id = s.id and (s.state or without != "repeat_adopts_id")
    job = 1 if w.is_batch else s.id if keeps_id else number
    if s.state in ("", "unconfirmed") or w.is_batch:
        w = w._replace(messages=w.messages | {(job, number, w.epoch)}, unanswered=(job, number, w.epoch))
    if s.state == "cancelled":  # the request is a repeat of that job, also if a backup has brought it back
        w = cancel(w)
    created = s.created if s.state and without == "repeats_are_noted" else number
    store = s._replace(id=job, state=s.state or "unconfirmed", created=created)
    return w._replace(submits=number, known=number, store=store, is_violated=bool(s.id) and job != s.id)


def accept(w):
    s, message = w.store, w.unanswered
    if s.state in ("unconfirmed", "pending"):
        w = w._replace(store=s._replace(state="pending"), promised=w.promised | {message})
    return w._replace(unanswered=())


def cancel(w):
    s = w.store
    return w._replace(store=s._replace(state="cancelled"), promised=frozenset(m for m in w.promised if m[0] != s.id))


def delete(w):
    s = w.store
    return w._replace(store=Store(removed=s.removed | {(s.id, s.created)}), deleted_until=w.known)


def deliver(w, message, without):
    """A message that finds its record does no harm, and is left in the queue."""
    job, created, epoch = message
    s = w.store
    if s.id == job and s.state:
        return w
    is_removed = any(job == other and (not w.is_batch or created <= last or without == "later_submit_is_new")
                     for other, last in s.removed)
    if epoch == w.epoch or is_removed:
        return w._replace(messages=w.messages - {message}, is_violated=message in w.promised)
    return w._replace(messages=w.messages - {message}, promised=w.promised - {message},
                      is_violated=created <= w.deleted_until and not w.has_lost)


def following(w, without):
    s = w.store
    if w.unanswered:
        yield from (accept(w), w._replace(unanswered=()))
    elif w.submits < SUBMITS:
        yield submit(w, without)
    if s.state == "unconfirmed" and not w.unanswered:
        yield w._replace(store=s._replace(state=""))
    if s.state == "pending":
        yield cancel(w)
    if s.state == "cancelled":
        yield delete(w)
    if not w.epoch:
        yield w._replace(backup=s)
        yield w._replace(epoch=1, unanswered=(), backup=None)
    if w.backup:
        yield w._replace(epoch=1, unanswered=(), backup=None, store=w.backup, has_lost=True)
    yield from (deliver(w, message, without) for message in w.messages)


def find_violation(without=None):
    """A reachable world that violates a property, or None."""
    todo = [World(is_batch=False), World(is_batch=True)]
    known = set(todo)
    while todo:
        w = todo.pop()
        if w.is_violated:
            return w
        new = set(following(w, without)) - known
        todo += new
        known |= new
    return None
