# SPDX-License-Identifier: Apache-2.0
"""A separate model: one job that grows and changes its pool (api/queue/placement.c, worker/slot/growth.c).

There is a gateway, and one worker in each of the pools `default` and `large`. The properties are

  P  the job runs only in a pool that it may use and that its record names, and never moves to one that is too small
  S  it never runs with less memory than its record has, or with more than memory_max
  F  it fails only by its own error, or when memory_max is too little
  X  growth costs no attempt
  M, N  as in explore.py
  T  without more faults, the fleet can come to rest: no message circles, and the job has ended or waits in the queue
     of its pool, which has no workers
"""

from typing import NamedTuple

import pool_store as store
from budget import can, pay
from contract import put
from pool_store import DEFAULT, DUE, LARGE, Message, Record

SIZES = {DEFAULT: 2, LARGE: 4}
CONSUMERS = (DEFAULT, LARGE, DUE)  # an actor is known by its queue
NAMES = {DEFAULT: "default worker", LARGE: "large worker", DUE: "gateway"}
LOSSES = ("roll back redis", "flush redis")


class Pools(NamedTuple):
    """A scenario. Its faults are LOSSES, 'crash', 'lose channel', 'lose message', 'permanent error', 'cancel', 'retry',
    'remove pool', and 'search early': the search for lost messages is faster than a worker that will get the
    message."""

    faults: dict
    limit: int = 2
    memory: int = 2
    needs: int = 4
    only_large: str = ""  # because of its "option" or its "key"
    is_delayed: bool = False
    is_kept: bool = False  # the record has the message
    is_foreign: bool = False  # a foreign producer publishes it to the default pool, so it begins without a record
    lacks_options: bool = False  # its record was stored by a release that knew neither pool nor memory_max
    workers: str = "always"  # "scaled": only while their pool's index has the job; "no large"


class Actor(NamedTuple):
    step: str = "idle"
    message: Message | None = None  # the one that it works on
    delivery: Message | None = None  # not acked yet
    fence: int = 0
    attempt: int = 0
    is_of_older_epoch: bool = False


class State(NamedTuple):
    scenario: Pools  # without its faults
    record: Record
    ready: tuple  # of Message
    actors: tuple = (Actor(),) * len(CONSUMERS)
    saved: Record | None = None  # at the last fsync; None if Redis will lose nothing any more
    ring: tuple = ()  # (actor, script, arguments) since then. Without `saved`, they are being replayed
    is_declared: bool = True  # the pool `large`
    fence: int = 0
    attempts: int = 1  # the most that the faults explain
    spent: tuple = ()
    foul: str = ""


def start(scenario):
    return State(scenario._replace(faults=None), Record(), ())


def actor(state, who):
    return state.actors[CONSUMERS.index(who)]


def become(state, who, me):
    return state._replace(actors=put(state.actors, CONSUMERS.index(who), me))


def goto(state, who, step, message=None):
    return become(state, who, Actor(step, message, actor(state, who).delivery))


def publish(state, message):
    """A third equal copy would add no behaviour."""
    if not message or state.ready.count(message) > 1:
        return state
    return state._replace(ready=tuple(sorted((*state.ready, message))))


def take(state, message):
    at = state.ready.index(message)
    return state._replace(ready=state.ready[:at] + state.ready[at + 1:])


def waiting(state, queue):
    return [message for message in dict.fromkeys(state.ready) if message.queue == queue]


def remember(state, *entry):
    return state._replace(ring=(*state.ring, entry)) if state.saved and entry not in state.ring else state


def is_consumed(state, queue):
    is_there = {"always": True, "scaled": queue == state.record.index, "no large": queue != LARGE}
    return queue == DUE or is_there[state.scenario.workers]


# ---- the gateway


def choose(state, message, rules):
    """Returns "" if no pool fits."""
    is_limited = state.scenario.only_large == "key" and ("key_limits_growth" in rules or not state.fence)
    if not (message.pool or is_limited or message.memory > SIZES[DEFAULT]):
        return DEFAULT
    if state.is_declared:
        return LARGE
    return "" if "no_pool_no_move" in rules else DEFAULT


def submit(state, scenario, rules):
    pool = LARGE if scenario.only_large == "option" else ""
    message = Message(DEFAULT, scenario.memory, SIZES[LARGE], pool, scenario.only_large == "key")
    record = state.record
    if not scenario.is_foreign:
        message = message._replace(queue=choose(state, message, rules))
        record = store.recreate(message, rules | {"born_has_pool"})._replace(kept=message if scenario.is_kept else None)
    if scenario.lacks_options:
        record = record._replace(pool="", memory_max=0)
    state = state._replace(record=record, saved=record if scenario.faults.keys() & LOSSES else None)
    state = state if scenario.is_foreign else remember(state, DUE, "accept", message)
    return publish(state, message._replace(queue=DUE) if scenario.is_delayed else message)


def due(state, message, rules):
    guessed = message._replace(queue=choose(state, message, rules) or DEFAULT)
    record = state.record if state.record.state else store.recreate(guessed, rules)
    return goto(state._replace(record=record), DUE, "place", message._replace(queue=record.placed))


def place(state, message, rules):
    pool = choose(state, message, rules)
    message = message._replace(queue=pool or message.queue)
    record, answer = store.place(state.record, message, pool, has_owner(state), rules)
    is_too_small = record.placed != state.record.placed and record.memory > SIZES[record.placed]
    state = state._replace(record=record, foul="P: the job moves to a pool that is too small" if is_too_small else "")
    if answer == "ok" and "place_in_ring" in rules:
        state = remember(state, DUE, "place", message, pool, True)
    if answer == "terminal":
        return answer, goto(state, DUE, "ack")
    if pool == DEFAULT:
        message = message._replace(excludes_default=False)
    message = message if answer == "gone" else store.corrected(message, record)
    return answer, goto(state, DUE, "place" if answer == "mismatch" else "publish", message)


def relay(state, rules):
    """The entry is removed at once. actors.py shows that a crash loses none, so it counts as a delivery from here."""
    message = state.record.outbox
    me = Actor("place", message._replace(queue=state.record.placed), message._replace(queue=DUE))
    return become(state._replace(record=state.record._replace(outbox=None)), DUE, me)


def search(state, rules):
    """The search for lost messages. It takes a minute, in which all programs have replayed their rings."""
    record, own = state.record, state.record.index
    if not own or record.outbox or (own == LARGE and not state.is_declared) or (state.ring and not state.saved):
        return None
    has_all = not record.kept and state.is_declared and "search_asks_all_pools" in rules
    if any(waiting(state, queue) or actor(state, queue) != Actor() for queue in (CONSUMERS if has_all else (own, DUE))):
        return None
    if record.state == "in-progress" and has_owner(state):
        return None
    if record.kept:
        return state._replace(record=record._replace(outbox=record.kept))
    return state._replace(record=store.end(record, "failed"),
                          foul="M: the job was given up, and its message is there" if has_message(state) else "")


def repair_steps(state, scenario, rules):
    if state.record.outbox and actor(state, DUE) == Actor():
        yield "gateway: takes the outbox entry", False, relay(state, rules)
    if "strays_are_placed" in rules and actor(state, DUE) == Actor() and not is_consumed(state, DEFAULT):
        for message in waiting(state, DEFAULT):  # api/repair/strays.c
            me = Actor("got", message, message)
            yield "gateway: takes a stray message", False, become(take(state, message), DUE, me)
    if after := search(state, rules):
        if after.foul or is_at_rest(state):
            yield "gateway: finds no message", False, after
        elif can(state, scenario, "search early"):
            yield "gateway: finds no message", True, pay(after, "search early")


# ---- the workers


def has_owner(state):
    return any(me.step == "run" and me.fence == state.record.fence for me in state.actors)


def judge_run(state, pool, message):
    if state.scenario.only_large and pool != LARGE:
        return "P: the job runs in a forbidden pool"
    if state.record.placed != pool:
        return "P: the job runs in another pool than its record names"
    if not state.record.memory <= message.memory <= SIZES[LARGE]:
        return "S: the job runs with the wrong size"
    return ""


def claim(state, pool, message, rules):
    record = state.record if state.record.state else store.recreate(message, rules)
    if not record.is_live:
        return "terminal", goto(state, pool, "ack")
    record = store.reconcile(record, message, rules)
    state = state._replace(record=record)
    if ((record.placed != pool and "claim_checks_pool" in rules)
            or (not store.agrees(message, record) and "claim_checks_options" in rules)):
        return "mismatch", goto(state, pool, "publish", store.corrected(message, record))
    is_barred = message.excludes_default and pool == DEFAULT and "key_stops_default_worker" in rules
    if message.memory > SIZES[pool] or is_barred:
        queue = DUE if "too_large_is_placed_again" in rules else pool
        return "cannot run", goto(state, pool, "publish", message._replace(queue=queue))
    if record.state == "in-progress" and has_owner(state):
        return "held", goto(state, pool, "publish", message)
    record = record._replace(state="in-progress", fence=state.fence + 1, attempt=record.attempt + 1)
    state = state._replace(record=record, fence=record.fence, foul=judge_run(state, pool, message))
    return "run", become(state, pool, Actor("run", message, actor(state, pool).delivery, record.fence, record.attempt))


def settle(state, pool, outcome, rules):
    me = actor(state, pool)
    record = store.hold(state.record, me, rules)
    if not record:
        return goto(state, pool, "got", me.message) if me.delivery else become(state, pool, Actor())
    if outcome != "grown":
        state = remember(state, pool, outcome, me._replace(delivery=None, is_of_older_epoch=True))
        return goto(state._replace(record=store.end(record, outcome, me.message)), pool, "ack")
    record = store.grow(record, me.message.memory * 2, rules)
    state = goto(state._replace(record=record), pool, "publish",
                 me.message._replace(queue=DUE, memory=record.memory, attempt=record.attempt))
    return state if "grown_before_ack" in rules else become(state, pool, actor(state, pool)._replace(delivery=None))


def conclude(state, pool, rules):
    message = actor(state, pool).message
    if message.memory >= state.scenario.needs:
        return "completes", settle(state, pool, "completed", rules)
    if message.memory < message.memory_max:
        return "grows", settle(state, pool, "grown", rules)
    state = settle(state, pool, "failed", rules)
    is_false = state.record.state == "failed" and message.memory < SIZES[LARGE]
    return "is out of memory", state._replace(foul="F: the job failed, and could have grown" if is_false else "")


# ---- both


def replay(record, rules, script, *arguments):
    if script == "accept":
        return record if record.state else store.recreate(*arguments, rules)
    if script == "place":
        return store.place(record, *arguments, rules)[0]
    held = store.hold(record, *arguments, rules, wins=script == "completed")
    return store.end(held, script, arguments[0].message) if held else record


def actor_steps(state, who, rules):
    """Yields (label, state). An actor replays its ring before it calls another script."""
    me = actor(state, who)
    redo = None if state.saved else next((entry for entry in state.ring if entry[0] == who), None)
    if redo:
        yield f"replays {redo[1]}", state._replace(record=replay(state.record, rules, *redo[1:]),
                                                   ring=tuple(entry for entry in state.ring if entry != redo))
    elif me.step == "idle":  # a delivery changes nothing until its first script
        for message in waiting(state, who) if is_consumed(state, who) else ():
            after = become(take(state, message), who, Actor("got", message, message))
            yield from actor_steps(after, who, rules)
    elif me.step == "got" and who == DUE:
        yield f"due, size {me.message.memory}", due(state, me.message, rules)
    elif me.step == "got":
        answer, after = claim(state, who, me.message, rules)
        yield f"claim, size {me.message.memory} -> {answer}", after
    elif me.step == "place":
        answer, after = place(state, me.message, rules)
        yield f"place -> {answer}", after
    elif me.step == "run":
        yield conclude(state, who, rules)
    if me.step == "publish":
        yield f"publishes to {me.message.queue}", goto(publish(state, me.message), who, "ack")
    elif me.step == "ack":
        yield "acks", become(state, who, Actor())


# ---- faults


def crash(state, who):
    """A worker's ring stays, since explore.py excuses the job if an end is lost with its writer."""
    me = actor(state, who)
    state = state._replace(attempts=state.attempts + (me.step == "run"),
                           ring=tuple(entry for entry in state.ring if not entry[0] == who == DUE))
    return become(publish(state, me.delivery), who, Actor())


def lose_writes(state, record):
    actors = tuple(me._replace(is_of_older_epoch=me.step == "run") for me in state.actors)
    return state._replace(record=record, saved=None, actors=actors, attempts=state.attempts + 1)


def faults(state, rules):
    """Yields (fault, detail, state)."""
    record = state.record
    for who, me in zip(CONSUMERS, state.actors):
        if me != Actor() or (who == DUE and state.ring):
            yield "crash", NAMES[who], crash(state, who)
        if me.delivery:
            yield "lose channel", NAMES[who], become(publish(state, me.delivery), who, me._replace(delivery=None))
        if me.step == "run":
            yield "permanent error", NAMES[who], settle(state, who, "failed", rules)
    for message in dict.fromkeys(state.ready):
        yield "lose message", message.queue, take(state, message)
    if record.is_live:
        yield "cancel", "client", state._replace(record=store.end(record, "cancelled"))
    if record.input:
        yield "retry", "client", state._replace(record=store.retry(record, rules), attempts=state.attempts + 1)
    if state.saved:
        yield "roll back redis", "to the fsync", lose_writes(state, state.saved)
        yield "flush redis", "all is lost", lose_writes(state, Record())
    yield "remove pool", LARGE, state._replace(is_declared=False)


def steps(state, scenario, rules):
    if state == start(scenario):
        yield "producer: submits the job", False, submit(state, scenario, rules)
        return
    for who in CONSUMERS:
        for label, after in actor_steps(state, who, rules):
            yield f"{NAMES[who]}: {label}", False, after
    yield from repair_steps(state, scenario, rules)
    if not state.is_declared:
        yield "operator: declares the pool again", False, state._replace(is_declared=True)
    if state.saved and state.record.is_live:
        yield "redis: fsync", False, state._replace(saved=state.record, ring=())
    for fault, detail, after in faults(state, rules) if len(state.spent) < scenario.limit else ():
        if can(state, scenario, fault):
            after = pay(after, fault)
            is_safe = after.saved and len(after.spent) == scenario.limit  # no loss can follow
            yield f"{fault}: {detail}", True, after._replace(saved=None, ring=()) if is_safe else after


# ---- the properties


def has_message(state):
    return bool(state.ready or state.record.outbox or any(me.delivery for me in state.actors))


def is_at_rest(state):
    return (all(me == Actor() for me in state.actors) and not state.record.outbox
            and not any(is_consumed(state, message.queue) for message in state.ready))


def judge(state, _scenario, _rules):
    is_replayed = state.ring and not state.saved
    if state.record.attempt > state.attempts:
        return "X: the job has spent an attempt without a fault"
    if not (state.record.state in store.ENDS or has_message(state) or is_replayed or "lose message" in state.spent):
        return "N: the job has not ended, and nobody has its message"
    return state.foul


def is_done(state):
    record = state.record
    waits = state.scenario.workers == "no large" and record.index == LARGE and waiting(state, LARGE)
    return is_at_rest(state) and (record.state in store.ENDS or bool(waits))


def describe(state):
    record = state.record
    return f"{record.state} in {record.placed}, size {record.memory}" if record.state else "no record"
