-- SPDX-License-Identifier: Apache-2.0
-- census.lua - counts the live workers by profile, so that a summary of the fleet need not read every beat.
--
-- A profile is JSON with these members of a beat: kinds, pool, slots, slot_memory, drained.
-- A worker with a broken disk adds `broken`: tmp, blobs -> whether it is that one. One in a pod adds `in_pod`.
-- A resident worker adds `resident`: its slots while it is ready, else 0.
--
--   work:census:seen      zset of the counted workers by their last beat
--   work:census:entries   hash NAME -> its busy slots, followed by its profile
--   work:census:profiles  hash PROFILE -> workers
--   work:census:busy      hash: workers (with a busy slot), slots
--   work:census:vanished  hash HOST -> "TIME PROFILE" of workers in pods that ended without leave.lua (dead_nodes.lua)
local t = {}
local SEEN, ENTRIES = 'work:census:seen', 'work:census:entries'
local PROFILES, BUSY = 'work:census:profiles', 'work:census:busy'
local PAGE = 64

-- sign: '' adds the entry, '-' subtracts it.
local function count(entry, sign)
    local busy, profile = string.match(entry, '^(%d+)(.*)$')
    if call('HINCRBY', PROFILES, profile, sign .. '1') <= 0 then
        call('HDEL', PROFILES, profile)
    end
    if busy ~= '0' then
        call('HINCRBY', BUSY, 'workers', sign .. '1')
        call('HINCRBY', BUSY, 'slots', sign .. busy)
    end
end

function t.remove(name)
    local entry = call('HGET', ENTRIES, name)
    if entry then
        count(entry, '-')
    end
    call('HDEL', ENTRIES, name)
    call('ZREM', SEEN, name)
end

-- The name of a worker is HOST-PID-STARTED.
function t.host_of(name)
    return (string.gsub(name, '%-%d+%-%d+$', ''))
end

-- Returns the decoded profile of a worker, or {}.
function t.profile_of(name)
    return cjson.decode(string.match(call('HGET', ENTRIES, name) or '', '^%d+(.+)$') or '{}')
end

local function expire(now)
    for _, name in ipairs(call('ZRANGEBYSCORE', SEEN, '-inf', now - BEAT_MS)) do
        local worker = t.profile_of(name)
        if worker.in_pod and not worker.resident then
            call('HSET', 'work:census:vanished', t.host_of(name), string.format('%d %s', now, cjson.encode(worker)))
            call('PEXPIRE', 'work:census:vanished', '900000')
        end
        t.remove(name)
    end
end

function t.note(name, now, profile, busy)
    local entry, before = busy .. profile, call('HGET', ENTRIES, name)
    call('ZADD', SEEN, now, name)
    call('HSET', ENTRIES, name, entry)
    count(entry, '')
    if before then
        count(before, '-')
    else
        expire(now)
    end
end

function t.profiles()
    expire((clock()))
    return call('HKEYS', PROFILES)
end

-- Calls visit with each decoded beat, until it returns true.
function t.each_beat(visit)
    for first = 0, call('ZCARD', 'workers') - 1, PAGE do
        for _, name in ipairs(call('ZRANGE', 'workers', first, first + PAGE - 1)) do
            local text = call('GET', 'worker:' .. name)
            local worker = text and select(2, pcall(cjson.decode, text))
            if type(worker) == 'table' and visit(worker) then
                return
            end
        end
    end
end

-- Calls visit(decoded profile, number of such workers) for each profile.
function t.each_profile(visit)
    expire((clock()))
    local found = call('HGETALL', PROFILES)
    for i = 1, #found, 2 do
        visit(cjson.decode(found[i]), tonumber(found[i + 1]))
    end
end

-- Returns the number of workers, of their slots, of busy slots, and of workers with a busy slot.
function t.totals()
    expire((clock()))
    local slots, found, busy = 0, call('HGETALL', PROFILES), call('HMGET', BUSY, 'slots', 'workers')
    for i = 1, #found, 2 do
        slots = slots + cjson.decode(found[i]).slots * found[i + 1]
    end
    return call('ZCARD', SEEN), slots, tonumber(busy[1]) or 0, tonumber(busy[2]) or 0
end

return t
