# SPDX-License-Identifier: Apache-2.0
"""Those who count messages to learn about jobs: the audit (api/repair/audit.c), the look for lost messages (api/repair/lost.c), KEDA.

A model of its own, as it needs what world.py leaves out: two queues, their consumers, and what the broker tells of
them. AMQP counts ready messages alone, so a delivery is nowhere until its job is claimed, and a bundle until it ends.
There is one worker with one slot, whose consumers are one here: the hand. It is judged by

  A  the audit suspects no job that has a message
  M, N, T  as in explore.py

Seconds pass between the counts of an audit, and before the end of a look. By then all has happened that takes
milliseconds, unless somebody stalls.
"""

from typing import NamedTuple

from budget import can, pay
from contract import put

COUNTS = 2          # of an audit; the real one has four
BUNDLE_JOBS_MAX = 3


class Counts(NamedTuple):
    """A scenario. Faults: 'lose message'; 'give back' by the hand; 'stall': a delivery is held for seconds; 'meet
    delivery': the audit counts while one is held; 'lose worker'; 'cancel consumer': a stranger keeps his delivery."""
    watcher: str                  # audit, look or keda
    messages: tuple[tuple[int, ...], ...]   # their jobs, as they are sent; more than one: a bundle
    faults: dict[str, int] = {}
    limit: int = 2
    is_old: bool = False          # the worker knows no bundles and has no hands
    has_stranger: bool = False    # a consumer of single jobs that has no beat and makes no claim
    are_short: bool = False       # no job runs for a second


class Audit(NamedTuple):
    counts: int = 0
    is_due: bool = True
    missing: int = 0
    oldest: tuple[int, ...] = ()
    held: int = 0                 # jobs in the hand at the worker's last beat


class Look(NamedTuple):
    step: str = 'rests'           # counted, noted, probed
    consumers: int = 0
    noted: frozenset = frozenset()
    was_held: bool = False        # beat_held, since the jobs were noted


class State(NamedTuple):
    records: tuple[str, ...]      # unsent, pending, running, ended
    worker: str                   # open; shut: it has given back; away
    stranger: bool                # consumes
    ready: frozenset = frozenset()      # of messages; the one with the oldest job is the first of its queue
    hand: tuple[int, ...] = ()
    at_stranger: tuple[int, ...] = ()
    at_gateway: tuple[int, ...] = ()    # api/repair/requeue.c
    lost: frozenset = frozenset()       # jobs
    audit: Audit = Audit()
    look: Look = Look()
    seen: frozenset = frozenset()       # jobs that the last look found without a message
    spent: tuple[str, ...] = ()
    foul: str = ''


def start(scenario):
    return State(('unsent',) * sum(map(len, scenario.messages)), 'away' if scenario.watcher == 'keda' else 'open',
                 scenario.has_stranger)


def jobs_in(state, record):
    return [job for job, found in enumerate(state.records) if found == record]


def move(state, jobs, record):
    """Who has moved has another mark."""
    for job in jobs:
        state = state._replace(records=put(state.records, job, record))
    return state._replace(look=state.look._replace(noted=state.look.noted.difference(jobs)),
                          seen=state.seen.difference(jobs))


def queues(state, rules):
    """Single jobs and bundles, each in their order."""
    ready = sorted(state.ready)
    bundles = [message for message in ready if len(message) > 1 and 'bundles_have_own_queue' in rules]
    return [message for message in ready if message not in bundles], bundles


def take(state, message, **holder):
    return state._replace(ready=state.ready - {message}, **holder)


def is_held(state):
    return bool(state.hand or state.at_stranger or state.at_gateway)


# ---- the fleet -------------------------------------------------------------

def note_held(state):
    is_told = state.look.step in ('noted', 'probed')
    return state._replace(look=state.look._replace(was_held=True)) if is_told else state


def takers(state, scenario, rules):
    """What no second passes without."""
    singles, bundles = queues(state, rules)
    running = jobs_in(state, 'running')
    if state.worker == 'open' and not state.hand and not (scenario.is_old and running):
        for message in singles[:1] + ([] if scenario.is_old else bundles[:1]):
            yield f'worker: gets {message}', note_held(take(state, message, hand=message))
    if state.worker == 'shut' and not running:
        yield 'worker: opens its hand', state._replace(worker='open')
    if running and scenario.are_short:
        yield f'worker: ends short job {running[0]}', move(state, running, 'ended')
    if state.stranger and singles and not state.at_stranger:
        yield f'stranger: gets {singles[0]}', take(state, singles[0], at_stranger=singles[0])
    is_unread = state.worker == 'away' or scenario.is_old
    if bundles and is_unread and not state.at_gateway and 'unread_taken_apart' in rules:
        yield f'gateway: takes {bundles[0]}', take(state, bundles[0], at_gateway=bundles[0])


def holders(state, scenario):
    """What becomes of deliveries."""
    running, after = jobs_in(state, 'running'), note_held(state._replace(hand=()))
    if running and not scenario.are_short:
        yield f'worker: ends long job {running[0]}', move(state, running, 'ended')
    if len(state.hand) == 1 and not running:
        yield f'worker: claims {state.hand}', move(after, state.hand, 'running')
    elif state.hand and not running and scenario.is_old:
        yield f'worker: finds no record of {state.hand}, acks', after
    elif state.hand and not running:
        yield f'worker: computes and settles {state.hand}', move(after, state.hand, 'ended')
    if state.at_stranger:
        yield f'stranger: ends {state.at_stranger}', move(state._replace(at_stranger=()), state.at_stranger, 'ended')
    if state.at_gateway:
        yield 'gateway: sends its jobs on alone, acks', state._replace(
            at_gateway=(), ready=state.ready.union((job,) for job in state.at_gateway))


def sends(state, scenario):
    """A bundle also where nobody reads them: the gateway's knowledge is seconds old."""
    for message in [message for message in scenario.messages if state.records[message[0]] == 'unsent'][:1]:
        yield f'gateway: sends {message}', move(state._replace(ready=state.ready | {message}), message, 'pending')


def faults(state):
    """Fault, label and state."""
    running = jobs_in(state, 'running')
    returned = state._replace(hand=(), ready=state.ready | {state.hand} - {()})
    for message in sorted(state.ready):
        yield 'lose message', f'broker: loses {message}', take(state, message, lost=state.lost.union(message))
    if state.hand and running:
        yield 'give back', f'worker: gives {state.hand} back', returned._replace(worker='shut')
    if state.worker != 'away' and not running:
        yield 'lose worker', 'worker: is gone', returned._replace(worker='away')
    if state.stranger and state.at_stranger:
        yield 'cancel consumer', 'stranger: cancels his consumer', state._replace(stranger=False)


def seconds_later(state, scenario, rules):
    """Whether it is a fault, and the state: none, or one."""
    if any(takers(state, scenario, rules)):
        return
    if not is_held(state):
        yield False, state
    elif can(state, scenario, 'stall'):
        yield True, pay(state, 'stall')


# ---- the audit -------------------------------------------------------------

def count(state, rules):
    """set_bare and balance_missing; the first count also names the oldest jobs, one more for the consumer."""
    singles, bundles = queues(state, rules)
    bare, audit = jobs_in(state, 'pending'), state.audit
    most = len(singles) + len(bundles) * (BUNDLE_JOBS_MAX if 'audit_counts_bundled_jobs' in rules else 1)
    missing = max(0, len(bare) - most - (audit.held if 'audit_counts_held' in rules else 0))
    if audit.counts:
        missing = min(missing, audit.missing)
        oldest = tuple(job for job in audit.oldest if job in bare or 'audit_drops_moved' not in rules)
    else:
        oldest = tuple(bare[:missing + 1])
    if missing and oldest and audit.counts + 1 < COUNTS and 'audit_counts_again' in rules:
        return f'{missing} missing', state._replace(audit=Audit(audit.counts + 1, False, missing, oldest))
    suspected = oldest[:missing]
    foul = 'A: the audit suspects a job, and no message is lost' if suspected and not state.lost else ''
    return f'suspects {suspected}', state._replace(audit=Audit(), foul=foul)


def audit_steps(state, scenario, rules):
    if not state.audit.is_due:
        for is_fault, after in seconds_later(state, scenario, rules):
            held = 0 if scenario.is_old else len(state.hand)
            yield 'time: a second passes', is_fault, after._replace(audit=state.audit._replace(is_due=True, held=held))
    elif not is_held(state) or can(state, scenario, 'meet delivery'):
        label, after = count(pay(state, 'meet delivery') if is_held(state) else state, rules)
        yield f'audit: counts, {label}', is_held(state), after


# ---- the look for lost messages --------------------------------------------

def conclude(state, rules):
    """on_looked. The worker's beat has its consumers, and whether it has had a message."""
    look, state = state.look, state._replace(look=Look())
    is_quiet = state.worker == 'away' or not (look.was_held or state.hand and 'beat_tells_hands' in rules)
    if not is_quiet or look.consumers != (state.worker == 'open') and 'look_compares_consumers' in rules:
        return 'somebody may have a message', state
    ending = look.noted & state.seen if 'look_is_repeated' in rules else look.noted
    foul = '' if ending <= state.lost else 'M: a job was given up, and its message is there'
    return f'gives up {sorted(ending)}', move(state._replace(seen=look.noted, foul=foul), ending, 'ended')


def look_steps(state, scenario, rules):
    look = state.look
    singles, bundles = queues(state, rules)
    is_empty = not singles and not (bundles and 'look_asks_both_queues' in rules)
    if look.step == 'rests' and is_empty:
        consumers = (state.worker == 'open') + state.stranger + bool(state.at_gateway)
        yield f'look: no message, {consumers} consumers', False, state._replace(look=Look('counted', consumers))
    elif look.step == 'counted':
        noted = frozenset(jobs_in(state, 'pending'))
        yield f'look: notes {sorted(noted)}', False, state._replace(
            look=look._replace(step='noted', noted=noted) if noted else Look())
    elif look.step == 'noted':
        yield 'look: asks the queues for a message', False, state._replace(
            look=look._replace(step='probed') if is_empty else Look())
    elif look.step == 'probed':
        for is_fault, later in seconds_later(state, scenario, rules):
            label, after = conclude(later, rules)
            yield f'look: a moment later, {label}', is_fault, after
    if state.worker == 'away':
        yield 'worker: another one starts', False, state._replace(worker='open')


# ---- KEDA ------------------------------------------------------------------

def keda_steps(state, _scenario, rules):
    """Between no worker and one. The management API counts unacknowledged messages, too."""
    singles, bundles = queues(state._replace(ready=state.ready | {state.hand, state.at_gateway} - {()}), rules)
    is_active = singles or jobs_in(state, 'running') or bundles and 'scaler_counts_bundles' in rules
    if is_active and state.worker == 'away':
        yield 'keda: starts a worker', False, state._replace(worker='open')
    elif not is_active and state.worker != 'away':
        yield 'keda: ends the worker', False, state._replace(worker='away', hand=(),
                                                             ready=state.ready | {state.hand} - {()})


WATCHERS = {'audit': audit_steps, 'look': look_steps, 'keda': keda_steps}


def steps(state, scenario, rules):
    for label, after in (*sends(state, scenario), *takers(state, scenario, rules), *holders(state, scenario)):
        yield label, False, after
    for fault, label, after in faults(state):
        if can(state, scenario, fault):
            yield label, True, pay(after, fault)
    yield from WATCHERS[scenario.watcher](state, scenario, rules)


# ---- what the witness says -------------------------------------------------

def judge(state, _scenario, _rules):
    carried = state.lost.union(*state.ready, state.hand, state.at_stranger, state.at_gateway)
    if not carried.issuperset(jobs_in(state, 'pending')):
        return 'N: a job was accepted, has not ended, and nobody has its message'
    return state.foul


def is_done(state):
    return set(state.records) <= {'unsent', 'ended'}


def describe(state):
    return ', '.join(state.records)
