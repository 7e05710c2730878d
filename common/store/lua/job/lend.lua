#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- lend{id[, sender]}: reads a result that is to be the input of a new job. Answers as get.lua, but without the fences
-- of tiles; gone if the job is another sender's. A blob is kept until the new job has a record, which needs it from
-- then on: a fetched result could otherwise be dropped in between.
local SUBMIT_MS = 10000
local key = 'job:' .. request.id
local state, sender, removed_at, blob, out = unpack(call('HMGET', key, 'state', 'sender', 'fetched', 'blob', 'out'))
if not state or state == 'unconfirmed' or request.sender and sender ~= request.sender then
    return 'gone'
end
local has_result = state == 'completed' and not removed_at
if has_result and blob then
    needs.set('submit', blob, clock() + SUBMIT_MS)
end
return {'ok', record = call('HGETALL', key), data = has_result and (out or call('GET', 'out:' .. request.id))}
