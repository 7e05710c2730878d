#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- discard(epoch, id[, fetched_max]): removes a completed job's result and keeps its record; idempotent. With
-- fetched_max the result is only marked as fetched, and stays while all such results fit in that many bytes
-- (fetched.lua). Refused for a tile, and for a job that is not completed. Not replayed: at worst a result lasts as long
-- as its record.
local id, fetched_max = ARGV[2], tonumber(ARGV[3] or nil)
local key = 'job:' .. id
local r = call('HMGET', key, 'state', 'parent', 'fetched', 'spare', 'written', 'files')
if not r[1] or r[1] == 'unconfirmed' then
    return 'gone'
end
if r[1] ~= 'completed' or r[2] then
    return {'refused', call('HGETALL', key)}
end
if r[5] then -- the result is an object in the client's bucket
    return {'ok', call('HGETALL', key)}
elseif (r[6] or not r[3]) and not fetched_max then
    fetched.discard(id)
elseif not r[3] and not r[4] then
    fetched.mark(id, fetched_max)
end
return {'ok', call('HGETALL', key)}
