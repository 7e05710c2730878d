# SPDX-License-Identifier: Apache-2.0
"""Models the components that count messages to learn about jobs: the audit (api/repair/audit.c), the check that fails
jobs without a message or a copy (lost.lua, `look` here) and KEDA.

It is a separate model because it needs what world.py omits: two queues, their consumers, and the broker's counts. AMQP
counts only ready messages, so a delivery is invisible until its job is claimed, and a bundle until it ends. There is
one worker with one slot; its consumers are merged into one, whose delivery is `prefetched`. The properties are

  A  the audit suspects no job that has a message
  M, T  as in explore.py

Seconds pass between the counts of an audit, and before the end of a check. Every step that takes milliseconds has
happened by then, unless a program stalls.
"""

from typing import NamedTuple

from budget import can, pay
from contract import put

COUNTS = 2          # per audit; the real audit counts four times
BUNDLE_JOBS_MAX = 3


class Counts(NamedTuple):
    """A scenario. Its faults are 'lose message'; 'give back': the worker requeues its prefetched delivery; 'stall': a
    delivery is held for seconds; 'meet delivery': the audit counts while one is held; and 'lose worker'."""
    watcher: str                  # audit, look or keda
    messages: tuple[tuple[int, ...], ...]   # each message's jobs, in publishing order; several: a bundle
    faults: dict[str, int] = {}
    limit: int = 2
    has_stranger: bool = False    # a foreign consumer of single jobs, without heartbeats or claims
    are_short: bool = False       # every job takes less than a second


class Audit(NamedTuple):
    counts: int = 0
    is_due: bool = True
    missing: int = 0
    oldest: tuple[int, ...] = ()
    held: int = 0                 # prefetched jobs at the worker's last heartbeat


class State(NamedTuple):
    records: tuple[str, ...]      # unsent, pending, running, ended
    worker: str                   # open; shut: stopped consuming after a requeue; away
    foreign: bool                # the foreign consumer is consuming
    ready: frozenset = frozenset()      # messages; each queue is ordered by their oldest job
    prefetched: tuple[int, ...] = ()
    at_foreign: tuple[int, ...] = ()
    lost: frozenset = frozenset()       # jobs
    audit: Audit = Audit()
    seen: frozenset = frozenset()       # jobs that the last check found without a message
    spent: tuple[str, ...] = ()
    foul: str = ''


def start(scenario):
    return State(('unsent',) * sum(map(len, scenario.messages)), 'away' if scenario.watcher == 'keda' else 'open',
                 scenario.has_stranger)


def jobs_in(state, record):
    return [job for job, found in enumerate(state.records) if found == record]


def move(state, jobs, record):
    """Changes the jobs' state, which also removes them from the candidates of the check for lost messages."""
    for job in jobs:
        state = state._replace(records=put(state.records, job, record))
    return state._replace(seen=state.seen.difference(jobs))


def queues(state, rules):
    """The ready messages of the two queues, single jobs and bundles, each in order."""
    ready = sorted(state.ready)
    bundles = [message for message in ready if len(message) > 1 and 'bundles_have_own_queue' in rules]
    return [message for message in ready if message not in bundles], bundles


def take(state, message, **holder):
    return state._replace(ready=state.ready - {message}, **holder)


def is_held(state):
    return bool(state.prefetched or state.at_foreign)


# ---- the fleet -------------------------------------------------------------

def prompt_steps(state, scenario, rules):
    """The steps that always happen within a second."""
    singles, bundles = queues(state, rules)
    running = jobs_in(state, 'running')
    if state.worker == 'open' and not state.prefetched:
        for message in singles[:1] + bundles[:1]:
            yield f'worker: gets {message}', take(state, message, prefetched=message)
    if state.worker == 'shut' and not running:
        yield 'worker: resumes prefetching', state._replace(worker='open')
    if running and scenario.are_short:
        yield f'worker: ends short job {running[0]}', move(state, running, 'ended')
    if state.foreign and singles and not state.at_foreign:
        yield f'foreign consumer: gets {singles[0]}', take(state, singles[0], at_foreign=singles[0])


def holder_steps(state, scenario):
    """The steps of programs that hold a delivery or run a job."""
    running, after = jobs_in(state, 'running'), state._replace(prefetched=())
    if running and not scenario.are_short:
        yield f'worker: ends long job {running[0]}', move(state, running, 'ended')
    if len(state.prefetched) == 1 and not running:
        yield f'worker: claims {state.prefetched}', move(after, state.prefetched, 'running')
    elif state.prefetched and not running:
        yield f'worker: computes and settles {state.prefetched}', move(after, state.prefetched, 'ended')
    if state.at_foreign:
        yield f'foreign consumer: ends {state.at_foreign}', move(
            state._replace(at_foreign=()), state.at_foreign, 'ended')


def send_steps(state, scenario):
    for message in [message for message in scenario.messages if state.records[message[0]] == 'unsent'][:1]:
        yield f'gateway: sends {message}', move(state._replace(ready=state.ready | {message}), message, 'pending')


def faults(state):
    """Yields (fault, label, state)."""
    running = jobs_in(state, 'running')
    returned = state._replace(prefetched=(), ready=state.ready | {state.prefetched} - {()})
    for message in sorted(state.ready):
        yield 'lose message', f'broker: loses {message}', take(state, message, lost=state.lost.union(message))
    if state.prefetched and running:
        yield 'give back', f'worker: requeues {state.prefetched}', returned._replace(worker='shut')
    if state.worker != 'away' and not running:
        yield 'lose worker', 'worker: is gone', returned._replace(worker='away')


def seconds_later(state, scenario, rules):
    """Yields (is a fault, state) if seconds can pass in this state, otherwise nothing."""
    if any(prompt_steps(state, scenario, rules)):
        return
    if not is_held(state):
        yield False, state
    elif can(state, scenario, 'stall'):
        yield True, pay(state, 'stall')


# ---- the audit -------------------------------------------------------------

def count(state, rules):
    """One count of the audit. The first also lists the oldest jobs: as many as are missing, and one for the
    consumer."""
    singles, bundles = queues(state, rules)
    pending, audit = jobs_in(state, 'pending'), state.audit
    most = len(singles) + len(bundles) * (BUNDLE_JOBS_MAX if 'audit_counts_bundled_jobs' in rules else 1)
    missing = max(0, len(pending) - most - (audit.held if 'audit_counts_held' in rules else 0))
    if audit.counts:
        missing = min(missing, audit.missing)
        oldest = tuple(job for job in audit.oldest if job in pending or 'audit_drops_moved' not in rules)
    else:
        oldest = tuple(pending[:missing + 1])
    if missing and oldest and audit.counts + 1 < COUNTS and 'audit_counts_again' in rules:
        return f'{missing} missing', state._replace(audit=Audit(audit.counts + 1, False, missing, oldest))
    suspected = oldest[:missing]
    foul = 'A: the audit suspects a job, and no message is lost' if suspected and not state.lost else ''
    return f'suspects {suspected}', state._replace(audit=Audit(), foul=foul)


def audit_steps(state, scenario, rules):
    if not state.audit.is_due:
        for is_fault, after in seconds_later(state, scenario, rules):
            held = len(state.prefetched)
            yield 'time: a second passes', is_fault, after._replace(audit=state.audit._replace(is_due=True, held=held))
    elif not is_held(state) or can(state, scenario, 'meet delivery'):
        label, after = count(pay(state, 'meet delivery') if is_held(state) else state, rules)
        yield f'audit: counts, {label}', is_held(state), after


# ---- the check for lost messages

def look(state, rules):
    """Two looks stand for all those of ten minutes."""
    singles, bundles = queues(state, rules)
    if singles or bundles and 'look_asks_both_queues' in rules or state.prefetched and 'beat_reports_held' in rules:
        return 'sees a message', state._replace(seen=frozenset())
    pending = frozenset(jobs_in(state, 'pending'))
    ending = pending & state.seen if 'look_is_repeated' in rules else pending
    foul = '' if ending <= state.lost else 'M: a job was given up, and its message is there'
    return f'gives up {sorted(ending)}', move(state._replace(seen=pending, foul=foul), ending, 'ended')


def look_steps(state, scenario, rules):
    for is_fault, later in seconds_later(state, scenario, rules):
        label, after = look(later, rules)
        yield f'look: {label}', is_fault, after
    if state.worker == 'away':
        yield 'worker: another one starts', False, state._replace(worker='open')


# ---- KEDA ------------------------------------------------------------------

def keda_steps(state, _scenario, rules):
    """Scales between zero workers and one. The management API also counts unacknowledged messages."""
    singles, bundles = queues(state._replace(ready=state.ready | {state.prefetched} - {()}), rules)
    is_active = singles or jobs_in(state, 'running') or bundles and 'scaler_counts_bundles' in rules
    if is_active and state.worker == 'away':
        yield 'keda: starts a worker', False, state._replace(worker='open')
    elif not is_active and state.worker != 'away':
        yield 'keda: ends the worker', False, state._replace(worker='away', prefetched=(),
                                                             ready=state.ready | {state.prefetched} - {()})


WATCHERS = {'audit': audit_steps, 'look': look_steps, 'keda': keda_steps}


def steps(state, scenario, rules):
    for label, after in (*send_steps(state, scenario), *prompt_steps(state, scenario, rules),
                         *holder_steps(state, scenario)):
        yield label, False, after
    for fault, label, after in faults(state):
        if can(state, scenario, fault):
            yield label, True, pay(after, fault)
    yield from WATCHERS[scenario.watcher](state, scenario, rules)


# ---- the checked properties

def judge(state, _scenario, _rules):
    return state.foul


def is_done(state):
    return set(state.records) <= {'unsent', 'ended'}


def describe(state):
    return ', '.join(state.records)
