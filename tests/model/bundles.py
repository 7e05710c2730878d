# SPDX-License-Identifier: Apache-2.0
"""Models bundles: jobs that share one message and are computed without a claim.

A scenario has one bundle, which holds all of its jobs. The first part of this file models bundle.lua. The others model
its callers: the gateway that sends the bundle, and the workers. A job that a worker has unbundled ("alone") has its own
message from then on, and follows contract.py and actors.py.

The jobs of a bundle are independent, so a redo ring stores and replays a call job by job.
"""

from contract import TERMINAL, Record, is_removed, move
from world import AGAIN, BUNDLE, OVER, Message, can, foul, mark, pay, publish, remember, set_gateway, set_worker, write


def jobs_of(world):
    return tuple(range(len(world.redis.records)))


# ---- the store -------------------------------------------------------------

def is_new(redis, rules, bundle, message, job):
    """Whether a job without a record gets one. If not, it ended long ago, or its client never got a 202."""
    if message.epoch != redis.epoch:
        return 'older_bundle_recreates' in rules and not is_removed(redis, rules, job)
    if job in redis.marked or bundle.keyed and 'first_record_is_gone' in rules:
        return False
    return bundle.young or 'old_bundle_is_gone' not in rules


def accept(redis, rules, bundle, message, jobs):
    """Counts these jobs. Returns the store and the accepted jobs, which may have ended since."""
    accepted = ()
    for job in jobs:
        record = redis.records[job]
        if record is None and not is_new(redis, rules, bundle, message, job):
            continue
        accepted += (job,)
        if record is None or record.state == 'unconfirmed':
            redis = move(redis, job, (record or Record())._replace(state='pending', counted=True))
    return redis, accepted


def complete(redis, job, fence):
    record = redis.records[job] or Record()
    return move(redis, job, record._replace(state='completed', counted=True, fence=fence))


def finish(redis, rules, bundle, message, job, fence):
    """Stores a result that has no claim. It counts unless the job has ended, even if another worker is running it."""
    record = redis.records[job]
    if record is None and not ('finish_makes_new' in rules and is_new(redis, rules, bundle, message, job)):
        return redis
    if record is not None and record.state in TERMINAL and 'finish_spares_ended' in rules:
        return redis
    return complete(redis, job, fence)


def finish_replayed(redis, rules, job, fence):
    """Replays a finish in a new epoch. As for a single job, it overrides a claim and an older failure."""
    record = redis.records[job]
    if record.state in ('completed', 'cancelled') if record else is_removed(redis, rules, job):
        return redis
    if record and record.state == 'failed' and record.fence > fence and 'replay_keeps_fence' in rules:
        return redis
    return complete(redis, job, fence)


# ---- the gateway -----------------------------------------------------------

def travels(world, request):
    """Whether this request's next step is taken for all jobs of the bundle at once."""
    return world.bundle is not None and (
        request.step in ('publish', 'confirmed') or request.step == 'new' and not world.bundle.keyed)


def gateway_steps(world, rules):
    if world.bundle is None:
        return
    yield from send_steps(world, rules)
    if not world.gateway.redo and any(q.step == 'confirmed' for q in world.gateway.requests):
        yield from accept_steps(world, rules)


def send_steps(world, rules):
    """Publishes one message for all jobs. Without a confirm, each job goes to the outbox like a single job."""
    requests, keyed = world.gateway.requests, world.bundle.keyed
    ready = [q for q in requests if q.step == ('publish' if keyed else 'new')]
    if {q.job for q in ready} != set(jobs_of(world)):
        return
    epoch = min(q.epoch for q in ready) if keyed else world.redis.epoch

    def goto(world, step):
        known = epoch if keyed or step == 'confirmed' else 0    # 0: the outbox must not look for a record
        return set_gateway(world, requests=tuple(
            q._replace(step=step, epoch=known) if q in ready else q for q in requests))

    sent = world._replace(broker=tuple(sorted(world.broker + (Message(BUNDLE, 0, epoch),))))
    unsure = 'unsure' if 'accept_after_confirm' in rules else 'confirmed'
    yield 'gateway: sends the bundle -> confirmed', False, goto(sent, 'confirmed')
    if can(world, 'lose confirm'):
        yield 'gateway: sends the bundle -> confirm lost', True, goto(pay(sent, 'lose confirm'), unsure)
    if can(world, 'refuse publish'):
        yield 'gateway: sends the bundle -> broker away', True, goto(pay(world, 'refuse publish'), unsure)


def accept_steps(world, rules):
    """After the confirm, one script call accepts all jobs. Then each client gets its response."""
    gw = world.gateway
    waiting = [q for q in gw.requests if q.step == 'confirmed']
    message, jobs = Message(BUNDLE, 0, min(q.epoch for q in waiting)), sorted({q.job for q in waiting})
    after, ring, accepted = call_accept(world, rules, gw, message, jobs)
    if can(world, 'lose reply'):
        yield f'gateway: accept of the bundle -> {accepted}, reply lost', True, pay(after, 'lose reply')
    after = set_gateway(after, ring=ring, requests=tuple(
        q._replace(step='told' if q.job in accepted else 'refused', epoch=0) if q in waiting else q
        for q in gw.requests))
    for job in accepted:
        after = mark(after, 'accepted', job)
    yield f'gateway: accept of the bundle -> {accepted}', False, after


def call_accept(world, rules, actor, message, jobs):
    """Returns the world, the actor's ring, and the accepted jobs."""
    redis, accepted = accept(world.redis, rules, world.bundle, message, jobs)
    for job in accepted if 'refused_not_in_ring' in rules else jobs:
        actor = actor._replace(ring=remember(world, rules, actor, 'accept', job))
    return judge_created(write(world, redis), world), actor.ring, accepted


# ---- the workers -----------------------------------------------------------

def worker_steps(world, rules, w, me):
    """The steps are got, [begun,] finish, [accept, send,] ack. A worker that has lost its delivery continues until the
    results are stored."""
    if me.step == 'send':
        yield from send_alone_steps(world, rules, w, me)
    elif me.step == 'begun' or me.step == 'got' and me.message.copy != AGAIN:
        yield from compute_steps(world, rules, w, me)
    elif me.redo:
        return
    elif me.step == 'got':
        yield from begin_steps(world, rules, w, me)
    elif me.step == 'finish':
        yield from finish_steps(world, rules, w, me)
    else:
        after, ring, alone = world, me.ring, me.alone
        if 'alone_accepted' in rules:
            after, ring, alone = call_accept(world, rules, me, me.message, me.alone)
        yield (f'accept of the unbundled jobs -> {alone}', False,
               set_worker(after, w, ring=ring, step='send', alone=alone, epoch=world.redis.epoch))


def begin_steps(world, rules, w, me):
    """The bundle is redelivered. Its first worker may only have lost the channel, so it gets one more try as a
    whole."""
    if world.redis.begun and 'begun_once' in rules:
        yield 'begin -> refused', False, unbundle(world, rules, w, me, jobs_of(world))
        return
    after = write(world, world.redis._replace(begun=True))
    if can(world, 'lose reply'):
        yield 'begin -> ok, reply lost', True, pay(after, 'lose reply')
    yield 'begin -> ok', False, set_worker(after, w, step='begun')


def is_deadly(world, me):
    """Whether the work that this worker is computing kills it."""
    if world.bundle is None or not world.bundle.deadly:
        return False
    if me.message.job == BUNDLE:
        return me.step == 'begun' or me.step == 'got' and me.message.copy != AGAIN
    return me.message.job == 0 and me.step == 'computing'


def compute_steps(world, rules, w, me):
    """All jobs get a result, or one fails, or the executor dies and the worker cannot know which job caused that."""
    if is_deadly(world, me):
        return
    held = me.held and 'results_before_ack' in rules
    yield 'computes the bundle', False, set_worker(world, w, step='finish', held=held)
    if can(world, 'transient error'):
        for job in jobs_of(world):
            yield (f'computes the bundle, but job {job} fails', True,
                   set_worker(pay(world, 'transient error'), w, step='finish', held=held, alone=(job,)))
    if can(world, 'lose executor'):
        yield 'its executor ends', True, unbundle(pay(world, 'lose executor'), rules, w, me, jobs_of(world))


def finish_steps(world, rules, w, me):
    """One script call stores all results."""
    redis, fence, ring = world.redis, me.fence or world.redis.clock + 1, me.ring
    for job in jobs_of(world):
        if job in me.alone:
            continue
        redis = finish(redis, rules, world.bundle, me.message, job, fence)
        counts = redis.records[job] is not None and redis.records[job].state == 'completed'
        if 'finish_in_ring' in rules and (counts or 'refused_not_in_ring' not in rules):
            ring = remember(world, rules, me._replace(ring=ring), 'finish', job, fence, counts)
    after = judge_created(write(world, redis._replace(clock=max(redis.clock, fence))), world)
    if can(world, 'lose reply'):
        yield 'finish of the bundle, reply lost', True, set_worker(pay(after, 'lose reply'), w, fence=fence)
    after = set_worker(after, w, ring=ring)
    yield f'finish of the bundle, fence {fence}', False, unbundle(after, rules, w, me, me.alone)


def unbundle(world, rules, w, me, jobs):
    """Starts to unbundle these jobs, unless the worker has lost the delivery and the broker will redeliver it."""
    if not jobs or not me.held:
        return set_worker(world, w, step='ack', fence=0, alone=())
    return set_worker(world, w, step='accept', fence=0, alone=jobs, held='alone_before_ack' in rules)


def send_alone_steps(world, rules, w, me):
    if not me.alone:
        yield 'has sent them all', False, set_worker(world, w, step='ack', epoch=0)
        return
    sent = publish(world, rules, Message(me.alone[0]), me.epoch)
    yield f'sends job {me.alone[0]} alone', False, set_worker(sent, w, alone=me.alone[1:])
    if can(world, 'lose confirm'):
        yield f'sends job {me.alone[0]} alone, confirm lost', True, pay(sent, 'lose confirm')


def replay_finish(world, rules, w, me):
    _, job, fence, counted = me.redo[0]
    redis = finish_replayed(world.redis, rules, job, fence)
    return judge_replay(write(set_worker(world, w, redo=me.redo[1:]), redis), world, job, fence, counted)


# ---- time ------------------------------------------------------------------

def time_steps(world):
    """A bundle ages only after all submits have ended, because no submit takes a minute."""
    if world.bundle and world.bundle.young and can(world, 'age bundle') and all(
            q.step in OVER for q in world.gateway.requests):
        aged = world._replace(bundle=world.bundle._replace(young=False))
        yield 'time: the bundle is no longer young', True, pay(aged, 'age bundle')


# ---- the checked properties

def judge_created(after, before):
    """A job with a key or a group must not get a new record after its first one was deleted."""
    records = zip(before.redis.records, after.redis.records)
    if before.bundle.freed and any(old is None and new is not None for old, new in records):
        return foul(after, 'K: a job lives again whose key or group had given it up')
    return after


def judge_replay(after, before, job, fence, counted):
    """A replayed result must have been accepted originally, and must not override a later failure."""
    record = before.redis.records[job]
    if after.redis is before.redis:
        return after
    if not counted and before.ghost.accepted[job]:
        return foul(after, 'R: a result that had been refused was accepted from a replay')
    if record and record.state == 'failed' and record.fence > fence:
        return foul(after, 'R: a replay completed a job that had failed later')
    return after
