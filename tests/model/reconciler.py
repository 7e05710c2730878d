# SPDX-License-Identifier: Apache-2.0
"""Models a gateway's check for jobs whose message is lost.

A check (`look` in world.py) has two moments. At the first, every queue is empty and the store lists the live jobs that
have neither a lease nor an outbox entry. At the second, no worker has held a message since then, except those of its
running jobs. A job that did not change in between has no message: it is republished from its kept input, or fails.

The real gateway checks twice before it ends a job. That guards against brokers and clocks that report something wrong,
which are not modelled.
"""

import groups as store
from contract import LIVE
from world import can, foul, is_for, pay, take, write


def has_lease(record):
    return record.state == 'in-progress' and record.owner != 0 and record.lease


def needs_message(world, job):
    """Whether the job depends on a message: it is live and not retrying, and has no lease or outbox entry."""
    record = world.redis.records[job]
    return (record is not None and record.state in LIVE and record.state != 'retrying' and not has_lease(record)
            and not world.redis.outbox[job])


def is_quiet(worker):
    """Whether the worker holds no message except that of a running job, and has reconnected to the store to report
    so."""
    return worker.step in ('idle', 'computing') and not worker.redo


def has_message(world, job):
    return (any(is_for(message, job) for message in world.broker) or world.gateway.apart != ()
            or any(is_for(worker.message, job) and worker.held for worker in world.workers))


def watch(before, after, rules):
    """Between the two moments of a check, removes every job that changed from the candidates."""
    records = zip(before.redis.records, after.redis.records)
    look = tuple(is_seen and old == new and not after.redis.outbox[job]
                 for job, (is_seen, (old, new)) in enumerate(zip(after.look, records)))
    if 'lost_after_workers' in rules and (after.gateway.apart or not all(map(is_quiet, after.workers))):
        look = ()
    return after._replace(look=look if any(look) else ())


def is_visited(world):
    """Whether a tiled product's parent has a message. A worker holds it only for a moment at each visit, so a check,
    which takes seconds, never finds the queues empty."""
    return world.redis.group is not None and has_message(world, store.PARENT)


def late_visits(world):
    """The parent's message keeps the queues from being empty, so its visits must republish lost tiles. Real visits
    decide by time and epoch and may duplicate a message, which would make the state space infinite here."""
    group = world.redis.group
    for number in sorted(group.open if is_visited(world) else ()):
        job = store.job_of(group, number)
        if needs_message(world, job) and not has_message(world, job):
            yield f'a late visit: sends job {job} again', False, write(world, store.enter(world.redis, job))


def steps(world, rules):
    """Yields no steps in scenarios that lose no messages."""
    if world.look is None:
        return
    for message in dict.fromkeys(world.broker if can(world, 'lose message') else ()):
        yield (f'broker: loses copy {message.copy} of job {message.job}', True,
               pay(take(world, message), 'lose message'))
    if 'visits_send_again' in rules:
        yield from late_visits(world)
    if 'lost_ends' not in rules:
        return
    if not world.look:
        is_empty = not world.broker and not any(world.redis.outbox) and not is_visited(world)
        if is_empty or 'lost_after_queues' not in rules:
            look = tuple(needs_message(world, job) for job in range(len(world.redis.records)))
            yield 'reconciler: checks the queues', False, world._replace(look=look)
        return
    for job, is_seen in enumerate(world.look):
        if is_seen:
            for label, redis in store.lost(world.redis, job):
                after = write(world, redis)
                if has_message(world, job):
                    after = foul(after, 'M: a job was given up, and its message is there')
                yield f'reconciler: job {job} has no message, {label}', False, after
