#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- What jobs that have ended had printed (say.lua) moves to blobs, many jobs in one.
--
-- said(epoch, 'due', class, count): ok and up to count jobs whose output is still here. class: completed, or
-- other for those that ended otherwise. They are named again a while later. What nobody has taken for
-- an hour goes. With a count of 0 nothing else happens.
-- said(epoch, 'keep', class, name, bytes, max, retention, (id, end, offset, length) ..): it lies in the blob of this name
-- now, of each job up to the position `end`. All such blobs have `max` bytes at most: the oldest of completed
-- jobs go first, then the others.
--
--   said-kept:CLASS  zset of NAME|BYTES by when they were made
--   job:ID           said: NAME OFFSET LENGTH END
local LOOK, LOOK_MS, AGAIN_MS, HOUR_MS = 200, 2000, 20000, 3600000
local now = clock()

local function forget(id)
    local bytes = call('HGET', 'said:bytes', id)
    if bytes then
        call('HINCRBY', 'said:bytes', 'all', -bytes)
        call('HDEL', 'said:bytes', id)
    end
    call('DEL', 'said:' .. id)
    call('ZREM', 'said', id)
end

local function due(class, count)
    local answer = {'ok'}
    for _, id in ipairs(call('ZRANGEBYSCORE', 'said', '-inf', now, 'LIMIT', 0, LOOK)) do
        local r = call('HMGET', 'job:' .. id, 'state', 'finished')
        if not r[1] then
            forget(id)
        elseif is_end(r[1]) and (tonumber(r[2]) or now) + HOUR_MS < now then
            local last = call('XREVRANGE', 'said:' .. id, '+', '-', 'COUNT', 1)[1]
            if last then -- no blob has this name
                call('HSET', 'job:' .. id, 'said', '- 0 0 ' .. string.match(last[1], '%d+'))
            end
            forget(id)
        elseif not is_end(r[1]) then
            call('ZADD', 'said', now + LOOK_MS, id)
        elseif (r[1] == 'completed') == (class == 'completed') and #answer <= count then
            call('ZADD', 'said', now + AGAIN_MS, id)
            answer[#answer + 1] = id
        end
    end
    return answer
end

-- Removes the first of them, if there is one and it is older than `till`; by way of `spent`, as other blobs.
local function drop(class, till)
    local key = 'said-kept:' .. class
    local first = call('ZRANGEBYSCORE', key, '-inf', till, 'LIMIT', 0, 1)[1]
    if not first then
        return false
    end
    local name, bytes = string.match(first, '^(.-)|(%d+)$')
    call('ZREM', key, first)
    call('HINCRBY', 'said:bytes', 'kept', -bytes)
    call('DEL', 'blob:' .. name)
    call('ZADD', 'spent', now, name)
    return true
end

local function keep(class, name, bytes, max, retention)
    call('ZADD', 'said-kept:' .. class, now, name .. '|' .. bytes)
    call('HINCRBY', 'said:bytes', 'kept', bytes)
    call('ZADD', 'blob:' .. name, now + retention, 'said')
    call('PEXPIRE', 'blob:' .. name, retention)
    for i = 8, #ARGV, 4 do
        local id, key = ARGV[i], 'job:' .. ARGV[i]
        local last = call('XREVRANGE', 'said:' .. id, '+', '-', 'COUNT', 1)[1]
        -- Else there is more by now, or somebody has the job run again: later.
        if last and last[1] == ARGV[i + 1] .. '-0' and is_end(call('HGET', key, 'state')) then
            call('HSET', key, 'said', table.concat({name, ARGV[i + 2], ARGV[i + 3], ARGV[i + 1]}, ' '))
            forget(id)
        end
    end
    while drop('completed', now - retention) or drop('other', now - retention) do
    end
    while tonumber(call('HGET', 'said:bytes', 'kept')) > max and (drop('completed', '+inf') or drop('other', '+inf')) do
    end
    return 'ok'
end

if ARGV[2] == 'due' then
    return due(ARGV[3], tonumber(ARGV[4]))
end
return keep(ARGV[3], ARGV[4], ARGV[5], tonumber(ARGV[6]), tonumber(ARGV[7]))
