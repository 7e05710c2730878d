# SPDX-License-Identifier: Apache-2.0
"""Models jobs that may not start yet. Their messages return from a delay queue to the gateway, which forwards them.

The model's broker may deliver at any time, so it does not matter how many delay queues a message passes through. Each
message returns once, when it is due.
"""

from contract import TERMINAL, Record, is_removed, move
from world import Message, publish, set_gateway, take, write


def due(redis, rules, message):
    """due.lua: decides whether the message is still needed."""
    record = redis.records[message.job]
    if record is not None:
        return redis, 'terminal' if record.state in TERMINAL else 'ok'
    if message.epoch == redis.epoch or 'room_keeps_lost' not in rules or is_removed(redis, rules, message.job):
        return redis, 'gone'
    return move(redis, message.job, Record('pending', True)), 'ok'


def steps(world, rules):
    """The gateway's steps: receive, call due, publish, ack."""
    gw = world.gateway
    if not gw.guest:
        for message in dict.fromkeys(world.broker):
            if message.waits:
                yield (f'gateway: job {message.job} returns from a delay queue', False,
                       set_gateway(take(world, message), guest=(message, 'look', 0)))
        return
    message, step, epoch = gw.guest
    if step == 'look' and not gw.redo:
        redis, answer = due(world.redis, rules, message)
        acked = 'gone' if 'room_sends_before_ack' not in rules else 'send'
        guest = (message, acked, redis.epoch) if answer == 'ok' else ()
        yield f'gateway: due -> {answer}', False, set_gateway(write(world, redis), guest=guest)
    elif step in ('send', 'gone'):
        sent = publish(world, rules, Message(message.job), epoch)
        guest = (message, 'ack', 0) if step == 'send' else ()
        yield f'gateway: sends job {message.job} to the workers', False, set_gateway(sent, guest=guest)
    elif step == 'ack':
        yield 'gateway: acks', False, set_gateway(world, guest=())
