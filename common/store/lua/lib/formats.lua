-- SPDX-License-Identifier: Apache-2.0
-- formats.lua - the format of the data in Redis, and the fence against older ones. Raise CURRENT only if the last release
-- would do harm to the data. Formats 1 to 6 (releases 0.1.0 to 0.6.0) have no number, and may be mixed.
--
-- The fence: those releases read `run_id` as a string before they write anything, and check the epoch in each call. So
-- a new epoch, with `run_id` as a hash, stops them all.
--
--   run_id          hash. id: of the Redis process; format; fenced: the epoch that fenced out older programs
--   work:takeover   when a gateway paused the kinds for the fence. Its entries in `paused` have that time
local t = {CURRENT = 7}
local UNNUMBERED = 6
local KINDS = {'command', 'hash', 'image', 'matrix', 'run', 'spin'} -- of those releases; also kinds without a job so far
local PAUSE_MS = 2500 -- two heartbeats, and the cancel of the consumers
local ABANDONED_MS = 30000 -- then an operator may have resumed the kinds

-- Returns the format and the run id; nothing for a Redis without data.
function t.stored()
    if call('EXISTS', 'epoch') == 0 then
        return nil
    end
    local r = redis.pcall('HMGET', 'run_id', 'format', 'id')
    if r.err or not r[1] then
        return UNNUMBERED, r.err and call('GET', 'run_id')
    end
    return tonumber(r[1]), r[2]
end

local function end_pause()
    local since = call('GET', 'work:takeover')
    for _, kind in ipairs(KINDS) do
        if call('HGET', 'paused', kind) == since then
            call('HDEL', 'paused', kind)
        end
    end
    call('DEL', 'work:takeover')
end

-- An idle worker behind the fence would keep a message in each slot, unless its kinds are paused. Returns whether the
-- workers have had the time to notice that. Any gateway may finish what another one began.
function t.pause_workers()
    local now = clock()
    local age = math.abs(now - (call('GET', 'work:takeover') or 0))
    if age < ABANDONED_MS then
        return age >= PAUSE_MS
    elseif call('ZCOUNT', 'workers', now - BEAT_MS, '+inf') == 0 then
        return true
    end
    end_pause()
    local since = string.format('%d', now + 1) -- later than any operator's pause
    call('SET', 'work:takeover', since)
    for _, kind in ipairs(KINDS) do
        call('HSETNX', 'paused', kind, since)
    end
    return false
end

-- epoch: the new one, which the caller sets.
function t.fence(epoch)
    end_pause()
    call('DEL', 'run_id')
    call('HSET', 'run_id', 'fenced', epoch)
    migration.begin()
end

-- Returns whether the claim with this fence was made before the fence, so that its worker can no longer end it.
function t.is_fenced(fence)
    return fence < tonumber(call('HGET', 'run_id', 'fenced') or 0)
end

return t
