# SPDX-License-Identifier: Apache-2.0
"""A gateway that looks for jobs whose message is lost, and ends them.

A look has two moments. In the first one the store names the live jobs that have
neither a lease nor an outbox entry, and every queue is empty. In the second one
no worker has had a message beside its running jobs since then. What stood still
all the while has no message: it is published again from its kept input, or fails.

The real gateway does this twice before it ends a job. That is for what is not
modelled: brokers and clocks that tell something wrong.
"""

import groups as store
from contract import LIVE
from world import can, foul, is_for, pay, take, write


def has_lease(record):
    return record.state == 'in-progress' and record.owner != 0 and record.lease


def is_bare(world, job):
    """A message should be there for it."""
    record = world.redis.records[job]
    return (record is not None and record.state in LIVE and record.state != 'retrying' and not has_lease(record)
            and not world.redis.outbox[job])


def is_quiet(worker):
    """It has no message but that of a job that it runs, and says so: it has come back to the store, too."""
    return worker.step in ('idle', 'computing') and not worker.redo


def has_message(world, job):
    return (any(is_for(message, job) for message in world.broker) or world.gateway.apart != ()
            or any(is_for(worker.message, job) and worker.held for worker in world.workers))


def watch(before, after, rules):
    """What happens between the two moments of a look: whoever moved is no longer looked at."""
    records = zip(before.redis.records, after.redis.records)
    look = tuple(is_seen and old == new and not after.redis.outbox[job]
                 for job, (is_seen, (old, new)) in enumerate(zip(after.look, records)))
    if 'lost_after_workers' in rules and (after.gateway.apart or not all(map(is_quiet, after.workers))):
        look = ()
    return after._replace(look=look if any(look) else ())


def is_visited(world):
    """A visit is over in a moment, a look takes seconds: no look finds the queues empty by that."""
    return world.redis.group is not None and has_message(world, store.PARENT)


def late_visits(world):
    """The parent's message keeps the queues from being empty, so its visits must mend the members. The real ones go by
    time and epoch, and may double a message; that would never end here."""
    group = world.redis.group
    for number in sorted(group.open if is_visited(world) else ()):
        job = store.job_of(group, number)
        if is_bare(world, job) and not has_message(world, job):
            yield f'a late visit: sends job {job} again', False, write(world, store.enter(world.redis, job))


def steps(world, rules):
    """Nothing in scenarios that lose no messages: there all jobs have one."""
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
            look = tuple(is_bare(world, job) for job in range(len(world.redis.records)))
            yield 'reconciler: looks at queues', False, world._replace(look=look)
        return
    for job, is_seen in enumerate(world.look):
        if is_seen:
            for label, redis in store.lost(world.redis, job):
                after = write(world, redis)
                if has_message(world, job):
                    after = foul(after, 'M: a job was given up, and its message is there')
                yield f'reconciler: job {job} has no message, {label}', False, after
