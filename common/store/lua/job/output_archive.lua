#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- output_archive - moves the output of ended jobs from Redis to archive blobs, many jobs in each. By `verb`:
--
-- due{class, count}: returns ok{names}, up to `count` jobs to archive, which are offered again after AGAIN_MS. class:
-- `completed`, or `other` for the other final states. Output that is not archived within an hour is deleted; a count of
-- 0 does only that.
-- keep{class, blob, bytes, max, retention, outputs}: the blob now has these outputs {id, position, offset, length},
-- each up to its position. Above `max` bytes in all, the oldest archives are deleted, first those that are older than
-- the retention (unfetched.lua), then those of completed jobs.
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
    local names = {}
    for _, id in ipairs(call('ZRANGEBYSCORE', 'said', '-inf', now, 'LIMIT', 0, SCAN_MAX)) do
        local state, finished = unpack(call('HMGET', 'job:' .. id, 'state', 'finished'))
        if not state then
            forget(id)
        elseif is_end(state) and is_given_up(id, finished, count) then
            local last = call('XREVRANGE', 'said:' .. id, '+', '-', 'COUNT', 1)[1]
            if last then -- '-' names no blob
                call('HSET', 'job:' .. id, 'said', '- 0 0 ' .. string.match(last[1], '%d+'))
            end
            forget(id)
        elseif not is_end(state) then
            call('ZADD', 'said', now + RECHECK_MS, id)
        elseif (state == 'completed') == (class == 'completed') and #names < count then
            call('ZADD', 'said', now + AGAIN_MS, id)
            names[#names + 1] = id
        end
    end
    return {'ok', names = names}
end

local function archive(class, name, bytes, max, retention)
    local keep_ms, drop_oldest = math.max(retention, unfetched.keep_ms()), archives.drop_oldest
    archives.add(class, name, bytes, keep_ms)
    for _, output in ipairs(request.outputs) do
        local id, key = output.id, 'job:' .. output.id
        local last = call('XREVRANGE', 'said:' .. id, '+', '-', 'COUNT', 1)[1]
        -- A job that has printed more, or was retried, is archived later.
        if last and last[1] == output.position .. '-0' and is_end(call('HGET', key, 'state')) then
            call('HSET', key, 'said', table.concat({name, output.offset, output.length, output.position}, ' '))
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

if request.verb == 'due' then
    return due(request.class, tonumber(request.count))
end
return archive(request.class, request.blob, request.bytes, tonumber(request.max), tonumber(request.retention))
