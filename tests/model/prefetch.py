# SPDX-License-Identifier: Apache-2.0
"""Messages that a worker holds until a slot is free: worker/dispatch.c and worker/inbox/prefetch.c.

This model is separate, because it needs what world.py omits: ordered queues, consumers with a prefetch of 1, and short
and long jobs. Of the store it needs only whether a job is claimed. A worker has one slot. The properties are

  H  a job counts no loss before a slot has taken its message
  W  no message waits for the end of a long job while a worker is idle
  D  all single jobs together are requeued at most once per short job, bundle or fault; a bundle at most once per
     started message or fault, and with one worker only once during a series of long jobs
  T  as in explore.py

The timer of HOLD_MS may fire at any moment while the slot is busy. W is checked when only long jobs can still end.
"""

from typing import NamedTuple

from budget import can, pay
from contract import put

LONG, SHORT, BUNDLE = 'L', 's', 'b'
OWN, FOR_BUNDLES, FOR_SINGLES = 0, 1, (2, 3)    # the channels of a worker


class Prefetch(NamedTuple):
    """A scenario."""
    messages: str                 # in queue order: LONG, SHORT or BUNDLE each
    faults: dict[str, int] = {}   # 'crash worker'
    limit: int = 1
    workers: int = 2


class Delivery(NamedTuple):
    channel: int
    message: int


class Worker(NamedTuple):
    consumes: frozenset = frozenset({OWN, FOR_BUNDLES})
    enabled: frozenset = frozenset()    # of FOR_SINGLES
    is_cancelling: bool = False         # the cancel of OWN is not yet confirmed
    is_suspended: bool = False
    held: tuple[Delivery, ...] = ()     # the oldest first
    running: Delivery | None = None


class State(NamedTuple):
    records: tuple[str, ...]            # pending, claimed (while held), begun, ended
    ready: frozenset                    # a requeued message keeps its position
    requeues: tuple[int, ...]            # nacks, by message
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

def resume_prefetch(state, w):
    me = state.workers[w]
    return state if me.is_suspended else set_worker(state, w, consumes=me.consumes | me.enabled | {FOR_BUNDLES})


def cancel_own(state, w):
    me = state.workers[w]
    return set_worker(state, w, consumes=me.consumes - {OWN}, is_cancelling=me.is_cancelling or OWN in me.consumes)


def nack(state, message):
    return state._replace(ready=state.ready | {message},
                          requeues=put(state.requeues, message, state.requeues[message] + 1))


def suspend(state, rules, w):
    """prefetch_suspend."""
    me = state.workers[w]
    for delivery in me.held:
        state = nack(state, delivery.message)
    if 'cancel_before_requeue' in rules:
        state = set_worker(state, w, consumes=me.consumes & {OWN})
        if any(delivery.channel == OWN for delivery in me.held):
            state = cancel_own(state, w)
    state = set_worker(state, w, held=(), is_suspended='prefetch_stays_suspended' in rules,
                       enabled=frozenset() if 'suspend_disables_singles' in rules else me.enabled)
    return resume_prefetch(state, w)          # as the next tick does


def next_held(me):
    """channels_next_held: the slot's own channel comes first."""
    return min(me.held, key=lambda delivery: delivery.channel != OWN, default=None)


def without(me, delivery):
    return tuple(other for other in me.held if other != delivery)


def begin(state, w, delivery):
    state = set_worker(state, w, running=delivery, held=without(state.workers[w], delivery))
    return set_record(state, delivery.message, 'begun')


def dispatch(state, w):
    me = state.workers[w]
    return begin(state, w, next_held(me)) if me.held and not me.running else state


def consume_own(state, w):
    """consumers_slot."""
    me = state.workers[w]
    return state if me.running or me.is_cancelling else set_worker(state, w, consumes=me.consumes | {OWN})


def enable_channel(state, rules, w, is_short):
    """prefetch_on_job_end."""
    me = state.workers[w]
    if not is_short and 'long_enables_no_channel' in rules:
        return state
    more = [channel for channel in FOR_SINGLES if channel not in me.enabled]
    enabled = me.enabled.union(more[:1] if 'short_enables_one_channel' in rules else more)
    return resume_prefetch(set_worker(state, w, enabled=enabled), w)


def end(state, scenario, rules, w):
    """From the finish to the slot's next job: enter_finish, enter_ack and enter_free."""
    me = state.workers[w]
    length = scenario.messages[me.running.message]
    state = set_record(state, me.running.message, 'ended')
    if length != BUNDLE:
        state = enable_channel(state, rules, w, length == SHORT)
        if me.is_suspended and 'requeued_goes_first' in rules:
            state = cancel_own(state, w)
    state = consume_own(set_worker(state, w, running=None), w)
    if 'free_slot_resumes_prefetch' in rules:
        state = resume_prefetch(set_worker(state, w, is_suspended=False), w)
    return dispatch(state, w)


def deliveries(state, scenario, rules, w):
    """Each consumer without a message gets the first of its queue. One channel for single jobs represents both."""
    me = state.workers[w]
    free = me.consumes - {delivery.channel for delivery in unacked(me)}
    for channel in sorted(free - set(sorted(free.intersection(FOR_SINGLES))[1:])):
        queue = [at for at in state.ready if (scenario.messages[at] == BUNDLE) == (channel == FOR_BUNDLES)]
        if not queue:
            continue
        message = min(queue)
        after = set_worker(state._replace(ready=state.ready - {message}), w,
                           held=me.held + (Delivery(channel, message),))
        if 'held_has_no_claim' not in rules:
            after = set_record(after, message, 'claimed')
        yield f'gets message {message} by channel {channel}', dispatch(after, w)


def is_long(scenario, me):
    return scenario.messages[me.running.message] == LONG


def soon(state, scenario, rules, w):
    """What happens to a worker within milliseconds."""
    me = state.workers[w]
    coming = list(deliveries(state, scenario, rules, w))
    yield from coming
    if me.is_cancelling and not coming:    # cancel plus consume take a round trip longer than a prefetch consume
        yield 'its own consumer is cancelled', consume_own(set_worker(state, w, is_cancelling=False), w)
    if me.held and 'held_is_requeued' in rules:
        yield 'requeues its held messages', suspend(state, rules, w)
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


# ---- properties ------------------------------------------------------------

def judge(state, scenario, rules):
    if any(state.records[message] == 'claimed' for message in state.ready):
        return 'H: the next claim counts a loss for a job whose message no slot had taken'
    short = len(state.spent) + sum(record == 'ended' if length == SHORT else length == BUNDLE and record != 'pending'
                                   for record, length in zip(state.records, scenario.messages))
    bundles = [count for count, length in zip(state.requeues, scenario.messages) if length == BUNDLE]
    begun = len(state.spent) + sum(record != 'pending' for record in state.records)
    most = min(begun, 2 * short + 1) if scenario.workers == 1 else begun
    if sum(state.requeues) - sum(bundles) > short or max(bundles, default=0) > most:
        return 'D: messages are requeued too often'
    waits = state.ready or any(me.held for me in state.workers)
    if waits and not all(me.running for me in state.workers) and not any(
            any(soon(state, scenario, rules, w)) for w in range(scenario.workers)):
        return 'W: a message waits for the end of a long job, and a worker idles'
    return ''


def is_done(state):
    return set(state.records) == {'ended'}


def describe(state):
    return ', '.join(state.records)
