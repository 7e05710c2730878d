#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- output_archive - moves the output of ended jobs from Redis to archive blobs, many jobs in each.
--
-- output_archive(epoch, 'due', class, count): returns ok and up to `count` jobs to archive, which are offered again
-- after AGAIN_MS. class: `completed`, or `other` for the other final states. Output that is not archived within an hour
-- is deleted; a count of 0 does only that.
-- output_archive(epoch, 'keep', class, name, bytes, max, retention, id, end, offset, length, ..): the blob `name` now
-- has these jobs' output, each up to the position `end`. Above `max` bytes in all, the oldest archives are deleted,
-- first those that are older than the retention (unfetched.lua), then those of completed jobs.
--
--   job:ID   also said: NAME OFFSET LENGTH END
local SCAN_MAX, RECHECK_MS, AGAIN_MS, HOUR_MS = 200, 2000, 20000, 3600000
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

-- Output is offered once more after the hour, because the fleet may have been down since the job's end.
local function is_given_up(id, finished, count)
    return (tonumber(finished) or now) + HOUR_MS < (count == 0 and now or tonumber(call('ZSCORE', 'said', id)))
end

local function due(class, count)
    local answer = {'ok'}
    for _, id in ipairs(call('ZRANGEBYSCORE', 'said', '-inf', now, 'LIMIT', 0, SCAN_MAX)) do
        local r = call('HMGET', 'job:' .. id, 'state', 'finished')
        if not r[1] then
            forget(id)
        elseif is_end(r[1]) and is_given_up(id, r[2], count) then
            local last = call('XREVRANGE', 'said:' .. id, '+', '-', 'COUNT', 1)[1]
            if last then -- '-' names no blob
                call('HSET', 'job:' .. id, 'said', '- 0 0 ' .. string.match(last[1], '%d+'))
            end
            forget(id)
        elseif not is_end(r[1]) then
            call('ZADD', 'said', now + RECHECK_MS, id)
        elseif (r[1] == 'completed') == (class == 'completed') and #answer <= count then
            call('ZADD', 'said', now + AGAIN_MS, id)
            answer[#answer + 1] = id
        end
    end
    return answer
end

local function archive(class, name, bytes, max, retention)
    local keep_ms, drop_oldest = math.max(retention, unfetched.keep_ms()), archives.drop_oldest
    archives.add(class, name, bytes, keep_ms)
    for i = 8, #ARGV, 4 do
        local id, key = ARGV[i], 'job:' .. ARGV[i]
        local last = call('XREVRANGE', 'said:' .. id, '+', '-', 'COUNT', 1)[1]
        -- A job that has printed more, or was retried, is archived later.
        if last and last[1] == ARGV[i + 1] .. '-0' and is_end(call('HGET', key, 'state')) then
            call('HSET', key, 'said', table.concat({name, ARGV[i + 2], ARGV[i + 3], ARGV[i + 1]}, ' '))
            forget(id)
        end
    end
    local left = SCAN_MAX -- a month's archives may have expired while the fleet was down
    while left > 0 and drop_oldest(now - keep_ms) do
        left = left - 1
    end
    while archives.sum() > max and (drop_oldest(now - retention) or drop_oldest('+inf')) do
    end
    return 'ok'
end

if ARGV[2] == 'due' then
    return due(ARGV[3], tonumber(ARGV[4]))
end
return archive(ARGV[3], ARGV[4], ARGV[5], tonumber(ARGV[6]), tonumber(ARGV[7]))
