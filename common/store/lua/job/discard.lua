#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- discard{id[, fetched_max]}: removes a completed job's result and keeps its record; idempotent. With fetched_max the
-- result is only marked as fetched, and stays while all such results fit in that many bytes (fetched.lua). Not
-- replayed: at worst a result lasts as long as its record.
-- Returns ok{record}; refused{record} for a tile, and for a job that is not completed; or gone.
local id, fetched_max = request.id, tonumber(request.fetched_max)
local key = 'job:' .. id
local state, parent, removed_at, marked_at, written, files =
    unpack(call('HMGET', key, 'state', 'parent', 'fetched', 'spare', 'written', 'files'))
if not state or state == 'unconfirmed' then
    return 'gone'
end
if state ~= 'completed' or parent then
    return {'refused', record = call('HGETALL', key)}
end
if written then -- the result is an object in the client's bucket
    return {'ok', record = call('HGETALL', key)}
elseif (files or not removed_at) and not fetched_max then
    fetched.discard(id)
elseif not removed_at and not marked_at then
    fetched.mark(id, fetched_max)
end
return {'ok', record = call('HGETALL', key)}
