# SPDX-License-Identifier: Apache-2.0
"""The fleet of world.py with programs that wait for a replica (common/store/wait.c). No job is excused.

The snapshot is the replica. A step that makes a promise, or leads to an ack, brings it up to date. A write whose WAIT
is not answered is the fault `lose reply`. The host dies if Redis rolls back and its programs crash.

  S  what a client was told survives a rollback, even before any replay
"""

import weather
from contract import TERMINAL
from world import Scenario, foul, mark


class Replicated(Scenario):
    """Its type selects these steps."""


def told(world):
    return [request.job for request in world.gateway.requests if request.step == 'told']


def acking(world):
    return sum(worker.step in ('ack', 'publish') for worker in world.workers)


def waits(before, label, after, rules):
    if after.redis == before.redis and 'write_before_wait' not in rules:
        return False
    if told(after) != told(before) or label.startswith('client:'):
        return 'replica_before_answer' in rules
    is_script = ' -> ' in label or 'finish of' in label
    return is_script and acking(after) > acking(before) and 'replica_before_ack' in rules


def judge_rollback(before, after):
    """The witness forgets what only the lost primary knew. If that led to an ack, property N fails."""
    for job, record in enumerate(after.redis.records):
        is_counted, state = bool(record and record.counted), record and record.state
        if job in told(before) and not is_counted:
            return foul(after, f'S: job {job} had its 202, and is unknown')
        if before.ghost.cancelled[job] and state != 'cancelled':
            return foul(after, f'S: the cancel of job {job} was answered, and is undone')
        after = mark(mark(after, 'accepted', job, is_counted), 'ended', job, state in TERMINAL)
        if state != 'completed':
            after = mark(after, 'results', job, frozenset())
    return after


def steps(world, _scenario, rules):
    nobody = (False,) * len(world.ghost.excused)
    for label, is_fault, after in weather.steps(world, rules):
        if after.redis.epoch != world.redis.epoch:
            after = judge_rollback(world, after)
        elif after.snapshot and waits(world, label, after, rules):
            after = after._replace(snapshot=after.redis)
        yield label, is_fault, after._replace(ghost=after.ghost._replace(dying=nobody, excused=nobody))
