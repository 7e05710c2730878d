#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- read{id, with_result}: get.lua without `watch`. It writes nothing, so a replica can run it.
local id = request.id
local key = 'job:' .. id
local state, ties, removed_at = unpack(call('HMGET', key, 'state', 'ties', 'fetched'))
if not state or state == 'unconfirmed' then
    return 'gone'
end
local answer = {'ok', record = call('HGETALL', key)}
if state == 'completed' and request.with_result and not removed_at then
    answer.fences = ties and job_results.tile_fences(id)
    answer.data = not answer.fences and (call('HGET', key, 'out') or call('GET', 'out:' .. id))
end
return answer
