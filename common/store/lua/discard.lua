#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- discard(epoch, id): whoever wanted the result of this completed job has it, so it may go; the
-- record stays. Again is the same. The blobs that it was in are `spent`. A tile's result is part
-- of its parent's: refused, as it is while the job is not completed. What `pull` is still to hand
-- out stays for that alone. Not replayed after a Redis
-- loss: then a result lasts as long as its record, at worst.
local SUBMIT_MS = 2000 -- a job that names one of the blobs as its input may be under way to its record
local id, now = ARGV[2], (clock())
local key = 'job:' .. id
local r = call('HMGET', key, 'state', 'kind', 'ties', 'parent', 'fetched', 'blob', 'finished', 'sender')
if not r[1] or r[1] == 'unconfirmed' then
    return 'gone'
end
if r[1] ~= 'completed' or r[4] then
    return {'refused', call('HGETALL', key)}
end
if not r[5] then
    if r[6] then
        call('ZADD', 'spent', now + SUBMIT_MS, r[6])
    end
    for i, fence in ipairs(r[3] and ties().fences(id) or {}) do
        call('ZADD', 'spent', now + SUBMIT_MS, id .. '-' .. (i - 1) .. '-' .. fence)
    end
    call('HSET', key, 'fetched', now)
    call('HDEL', key, 'blob', 'layout')
    if not call('ZSCORE', 'done:' .. r[2], id) then
        call('HDEL', key, 'out')
        call('DEL', 'out:' .. id)
    end
    call('ZADD', 'fetched', r[7] or now, id)
    if r[8] then
        call('ZADD', 'quota:kept:' .. r[8], 'XX', 0, id)
    end
end
return {'ok', call('HGETALL', key)}
