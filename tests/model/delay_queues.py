# SPDX-License-Identifier: Apache-2.0
"""Jobs that may not start yet: their messages come back to the gateway, which sends them to the workers.

How often a message goes round before that is one and the same to the model, since its broker delivers at any time. So
it comes back once, when its time has come.
"""

from contract import TERMINAL, Record, move
from world import Message, publish, set_gateway, take, write


def due(redis, rules, message):
    """The script: is the message still needed?"""
    record = redis.records[message.job]
    if record is not None:
        return redis, 'terminal' if record.state in TERMINAL else 'ok'
    if message.epoch == redis.epoch or 'room_keeps_lost' not in rules:
        return redis, 'gone'
    return move(redis, message.job, Record('pending', True)), 'ok'


def steps(world, rules):
    """Delivery, due, publish, ack."""
    gw = world.gateway
    if not gw.guest:
        for message in dict.fromkeys(world.broker):
            if message.waits:
                yield (f'gateway: job {message.job} comes back from the waiting room', False,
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
