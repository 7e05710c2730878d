# SPDX-License-Identifier: Apache-2.0
"""Models what a gateway does with a suspect: it publishes the job again from the copy of its message.

Here any job without a lease may be suspected, so a wrong suspicion must be harmless. suspects.py models how suspects
are found, and counts.py when one without a copy fails.
"""

import groups as store
from contract import LIVE
from world import can, is_for, pay, take, write


def has_lease(record):
    return record.state == 'in-progress' and record.owner != 0 and record.lease


def needs_message(world, job):
    """Whether the job depends on a message: it is live and not retrying, and has no lease or outbox entry."""
    record = world.redis.records[job]
    return (record is not None and record.state in LIVE and record.state != 'retrying' and not has_lease(record)
            and not world.redis.outbox[job])


def has_message(world, job):
    return (any(is_for(message, job) for message in world.broker)
            or any(is_for(worker.message, job) and worker.held for worker in world.workers))


def steps(world, rules):
    """Yields no steps in scenarios that lose no messages."""
    if not world.loses_messages:
        return
    for message in dict.fromkeys(world.broker if can(world, 'lose message') else ()):
        yield (f'broker: loses copy {message.copy} of job {message.job}', True,
               pay(take(world, message), 'lose message'))
    for job in range(len(world.redis.records)):
        if needs_message(world, job) and 'suspects_republished' in rules:
            after = write(world, store.enter(world.redis, job))
            if not has_message(world, job):
                yield f'gateway: suspects job {job}', False, after
            elif can(world, 'suspect wrongly'):
                yield f'gateway: suspects job {job}, which has a message', True, pay(after, 'suspect wrongly')
