-- SPDX-License-Identifier: Apache-2.0
-- If Redis' clock was set back, gives heartbeats and short locks their usual lifetime again. Redis stores an expiry as
-- a time, so they would last as much longer as the step was.
return function(now)
    local SETTLING_MS = 7000 -- as in boot.lua
    local ahead = call('ZRANGEBYSCORE', 'workers', now + 1, '+inf', 'LIMIT', 0, 1)[1]
    local has_stepped = call('PTTL', 'leader') > LEADER_MS or ahead and call('PTTL', 'worker:' .. ahead) > BEAT_MS or
        now < this_call.epoch / 1000 and call('PTTL', 'settling') > SETTLING_MS
    if not has_stepped then
        return
    end

    local function shorten(key, most_ms)
        if call('PTTL', key) > most_ms then
            call('PEXPIRE', key, most_ms)
        end
    end

    -- key: a zset of names by their last heartbeat. Returns the names that were ahead.
    local function move_to_now(key)
        local names = call('ZRANGEBYSCORE', key, now + 1, '+inf')
        for _, name in ipairs(names) do
            call('ZADD', key, now, name)
        end
        return names
    end

    shorten('leader', LEADER_MS)
    shorten('settling', SETTLING_MS)
    move_to_now('work:gateways')
    move_to_now('work:census:seen')
    for _, name in ipairs(move_to_now('workers')) do
        shorten('worker:' .. name, BEAT_MS)
        shorten('slots:' .. name, BEAT_MS)
    end
    for _, queue in ipairs(work_queues.all()) do
        shorten('lane-readers:' .. queue, BEAT_MS)
        move_to_now('lane-readers:' .. queue)
    end
    for _, offer in ipairs(move_to_now('work:offers')) do
        move_to_now(offers.key(offer))
    end
end
