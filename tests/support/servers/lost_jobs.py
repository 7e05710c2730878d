# SPDX-License-Identifier: Apache-2.0
"""Drives lost.lua as a gateway does, and lets time pass for it by moving its stored times back."""

import json

import pytest
from harness import eventually
from store_scripts import DAY, KIND, make_pending

MINUTE = 60_000
MOVE_BACK = """local queue, ms = ARGV[1], ARGV[2]
local function move(key, factor, ...)
    for _, field in ipairs({...}) do
        local at = redis.call('HGET', key, field)
        if at then redis.call('HSET', key, field, at - ms * factor) end
    end
end
for _, set in ipairs({'ix:', 'work:enqueued:', 'work:enqueued-was:'}) do
    for _, id in ipairs(redis.call('ZRANGE', set .. queue, 0, -1)) do
        if redis.call('HEXISTS', 'job:' .. id, 'waits') == 0 then redis.call('ZINCRBY', set .. queue, -ms, id) end
        if set == 'ix:' then
            move('job:' .. id, 1, 'created', 'lease', 'sent-at', 'suspect-at', 'awaited-at')
            move('job:' .. id, 1000, 'fence')
            local r = redis.call('HMGET', 'job:' .. id, 'suspect', 'fence', 'lease')
            if r[1] then redis.call('HSET', 'job:' .. id, 'suspect', (r[2] or '') .. ' ' .. (r[3] or '')) end
        end
    end
end
move('work:lost:' .. queue, 1, 'looked', 'since', 'till', 'shown', 'upto', 'score', 'stepped', 'idle', 'woken')"""


def pass_time(client, ms, queue=KIND):
    """For a queue in which no job runs, since leases end and fences change."""
    client.eval(MOVE_BACK, 0, queue, ms)


def hurry(fleet, condition):
    """Lets half a minute pass after each look of the gateway, until the condition holds."""
    store = fleet.servers.store()
    for _ in range(6):
        pass_time(store, 31_000)
        looked = store.hget("work:lost:hash", "looked")
        eventually(lambda at=looked: store.hget("work:lost:hash", "looked") != at, 30, every=0.3)
        eventually(lambda: not store.hexists("work:lost:hash", "upto") and not store.exists("outbox"), 30)
        if condition():
            return
    pytest.fail("three minutes have passed")


def look(store, singles=0, bundles=0, lanes=None, **more):
    """The broker has so many ready messages in lane 0, or {lane: (singles, bundles)}. Returns whether to settle."""
    lanes = [{"lane": lane, "singles": counts[0], "bundles": counts[1]}
             for lane, counts in (lanes or {0: (singles, bundles)}).items() if any(counts)]
    counted = {"kind": KIND, "took_ms": 0, "due": 0, "lanes": lanes, "is_empty": not lanes, **more}
    return json.loads(store.call("lost", "look", KIND, json.dumps(counted))[1])["has_more"]


def settle(store, outbox_max=1 << 26):
    return json.loads(store.call("lost", "settle", KIND, DAY, outbox_max)[1])


def relay(store):
    """Empties the outbox, and returns its messages by id."""
    _, until, *items = store.call("outbox_take", 1000)
    for job in items[::2]:
        store.call("outbox_done", job, until)
    return dict(zip(items[::2], items[1::2]))


def watch(store, looks=2, each=lambda: None, **counted):
    """Looks every 31 s, after a call of `each`. Returns the messages that were published again, by id."""
    messages = {}
    for _ in range(looks):
        pass_time(store.r, 31_000)
        each()
        has_more = look(store, **counted)
        while has_more:
            has_more = settle(store)["has_more"]
            messages |= relay(store)
    return messages


def save(store, job, value="packed", size=None, room=1 << 30):
    return store.call("save_copies", room, job.id, size or len(value), value)[1]


def make_spared(store, value="packed", size=None, **more):
    """A pending job with a spare copy."""
    job = make_pending(store, **more)
    assert save(store, job, value, size) == "a"
    return job
