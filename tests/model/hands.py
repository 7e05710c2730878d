# SPDX-License-Identifier: Apache-2.0
"""Deliveries that wait in a worker: worker/inbox/prefetch.c, and the slot's own channel in worker/inbox/consume.c.

A model of its own, as it needs what world.py leaves out: queues with an order, consumers of prefetch 1, and jobs that
are short or long. Of the store it needs only whether a job is claimed. A worker has one slot. It is judged by

  H  a job loses no worker before a slot has turned to it
  W  no message waits for the end of a long job while a worker idles
  D  all single jobs together go back at most once for each short job, bundle or fault; a bundle at most once for
     each message that is begun or fault, and where there is one worker, once for a whole row of long jobs
  T  as in explore.py

The timer of HOLD_MS may fire at any moment at which the slot is busy. All that takes less than a long job comes to
rest while one runs: that is where W is judged.
"""

from typing import NamedTuple

from budget import can, pay
from contract import put

LONG, SHORT, BUNDLE = 'L', 's', 'b'
OWN, FOR_BUNDLES, FOR_SINGLES = 0, 1, (2, 3)    # the channels of a worker


class Hands(NamedTuple):
    """A scenario."""
    messages: str                 # as they stand in their queues: LONG, SHORT or BUNDLE each
    faults: dict[str, int] = {}   # 'crash worker'
    limit: int = 1
    workers: int = 2


class Delivery(NamedTuple):
    channel: int
    message: int


class Worker(NamedTuple):
    consumes: frozenset = frozenset({OWN, FOR_BUNDLES})
    wanted: frozenset = frozenset()     # of FOR_SINGLES
    is_leaving: bool = False            # the cancel of OWN is not yet confirmed
    is_shut: bool = False
    held: tuple[Delivery, ...] = ()     # the oldest first
    running: Delivery | None = None


class State(NamedTuple):
    records: tuple[str, ...]            # pending, claimed (before its turn), begun, ended
    ready: frozenset                    # what went back stands where it stood
    returns: tuple[int, ...]            # nacks, by message
    workers: tuple[Worker, ...]
    spent: tuple[str, ...] = ()


def start(scenario):
    count = len(scenario.messages)
    return State(('pending',) * count, frozenset(range(count)), (0,) * count, (Worker(),) * scenario.workers)


def set_worker(state, w, **fields):
    return state._replace(workers=put(state.workers, w, state.workers[w]._replace(**fields)))


def set_record(state, message, record):
    return state._replace(records=put(state.records, message, record))


def unacked(me):
    return [delivery for delivery in (*me.held, me.running) if delivery]


# ---- a worker --------------------------------------------------------------

def reach_out(state, w):
    me = state.workers[w]
    return state if me.is_shut else set_worker(state, w, consumes=me.consumes | me.wanted | {FOR_BUNDLES})


def leave(state, w):
    me = state.workers[w]
    return set_worker(state, w, consumes=me.consumes - {OWN}, is_leaving=me.is_leaving or OWN in me.consumes)


def nack(state, message):
    return state._replace(ready=state.ready | {message},
                          returns=put(state.returns, message, state.returns[message] + 1))


def shut(state, rules, w):
    """hands_shut."""
    me = state.workers[w]
    for delivery in me.held:
        state = nack(state, delivery.message)
    if 'consumer_goes_first' in rules:
        state = set_worker(state, w, consumes=me.consumes & {OWN})
        if any(delivery.channel == OWN for delivery in me.held):
            state = leave(state, w)
    state = set_worker(state, w, held=(), is_shut='hands_stay_shut' in rules,
                       wanted=frozenset() if 'shut_hands_forget' in rules else me.wanted)
    return reach_out(state, w)          # as the next tick does


def next_held(me):
    """What came to the slot's own channel goes first."""
    return min(me.held, key=lambda delivery: delivery.channel != OWN, default=None)


def without(me, delivery):
    return tuple(other for other in me.held if other != delivery)


def begin(state, w, delivery):
    state = set_worker(state, w, running=delivery, held=without(state.workers[w], delivery))
    return set_record(state, delivery.message, 'begun')


def deal(state, w):
    me = state.workers[w]
    return begin(state, w, next_held(me)) if me.held and not me.running else state


def open_own(state, w):
    """consumers_slot."""
    me = state.workers[w]
    return state if me.running or me.is_leaving else set_worker(state, w, consumes=me.consumes | {OWN})


def want(state, rules, w, is_short):
    """hands_want."""
    me = state.workers[w]
    if not is_short and 'long_opens_no_hand' in rules:
        return state
    more = [hand for hand in FOR_SINGLES if hand not in me.wanted]
    wanted = me.wanted.union(more[:1] if 'short_opens_one_hand' in rules else more)
    return reach_out(set_worker(state, w, wanted=wanted), w)


def end(state, scenario, rules, w):
    """From the finish to the slot's next job: enter_finish, enter_ack and enter_free."""
    me = state.workers[w]
    length = scenario.messages[me.running.message]
    state = set_record(state, me.running.message, 'ended')
    if length != BUNDLE:
        state = want(state, rules, w, length == SHORT)
        if me.is_shut and 'returned_goes_first' in rules:
            state = leave(state, w)
    state = open_own(set_worker(state, w, running=None), w)
    if 'free_slot_opens_hands' in rules:
        state = reach_out(set_worker(state, w, is_shut=False), w)
    return deal(state, w)


def deliveries(state, scenario, rules, w):
    """The first of its queue to each consumer that has none. Of equal hands one stands for all."""
    me = state.workers[w]
    free = me.consumes - {delivery.channel for delivery in unacked(me)}
    for channel in sorted(free - set(sorted(free.intersection(FOR_SINGLES))[1:])):
        queue = [at for at in state.ready if (scenario.messages[at] == BUNDLE) == (channel == FOR_BUNDLES)]
        if not queue:
            continue
        message = min(queue)
        after = set_worker(state._replace(ready=state.ready - {message}), w,
                           held=me.held + (Delivery(channel, message),))
        if 'hand_has_no_claim' not in rules:
            after = set_record(after, message, 'claimed')
        yield f'gets message {message} by channel {channel}', deal(after, w)


def is_long(scenario, me):
    return scenario.messages[me.running.message] == LONG


def soon(state, scenario, rules, w):
    """What happens to a worker within milliseconds."""
    me = state.workers[w]
    coming = list(deliveries(state, scenario, rules, w))
    yield from coming
    if me.is_leaving and not coming:    # a cancel and a consume take a round longer than the consume of a hand
        yield 'its own consumer is cancelled', open_own(set_worker(state, w, is_leaving=False), w)
    if me.held and 'hands_give_back' in rules:
        yield 'gives back what it holds', shut(state, rules, w)
    if me.running and not is_long(scenario, me):
        yield f'ends short message {me.running.message}', end(state, scenario, rules, w)


def worker_steps(state, scenario, rules, w):
    me = state.workers[w]
    for label, after in soon(state, scenario, rules, w):
        yield label, False, after
    if not me.running:
        return
    if is_long(scenario, me):
        yield f'ends long message {me.running.message}', False, end(state, scenario, rules, w)
    if can(state, scenario, 'crash worker'):
        after = state._replace(ready=state.ready.union(delivery.message for delivery in unacked(me)),
                               workers=put(state.workers, w, Worker()))
        yield 'is killed', True, pay(after, 'crash worker')


def steps(state, scenario, rules):
    for w in range(scenario.workers):
        for label, is_fault, after in worker_steps(state, scenario, rules, w):
            yield f'worker {w}: {label}', is_fault, after


# ---- what the witness says -------------------------------------------------

def judge(state, scenario, rules):
    if any(state.records[message] == 'claimed' for message in state.ready):
        return 'H: the next claim counts a loss for a job that no slot had turned to'
    short = len(state.spent) + sum(record == 'ended' if length == SHORT else length == BUNDLE and record != 'pending'
                                   for record, length in zip(state.records, scenario.messages))
    bundles = [count for count, length in zip(state.returns, scenario.messages) if length == BUNDLE]
    begun = len(state.spent) + sum(record != 'pending' for record in state.records)
    most = min(begun, 2 * short + 1) if scenario.workers == 1 else begun
    if sum(state.returns) - sum(bundles) > short or max(bundles, default=0) > most:
        return 'D: messages go back too often'
    waits = state.ready or any(me.held for me in state.workers)
    if waits and not all(me.running for me in state.workers) and not any(
            any(soon(state, scenario, rules, w)) for w in range(scenario.workers)):
        return 'W: a message waits for the end of a long job, and a worker idles'
    return ''


def is_done(state):
    return set(state.records) == {'ended'}


def describe(state):
    return ', '.join(state.records)
