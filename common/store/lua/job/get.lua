#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- get{id, watch, with_result}: returns ok{record}, or gone. The result is in `data`, unless it is a blob; or `fences`
-- has those of the tiles' results, in order. watch: publish the end of a live job on millrace:ended.
local id = request.id
local key = 'job:' .. id
local state, ties, removed_at = unpack(call('HMGET', key, 'state', 'ties', 'fetched'))
if not state or state == 'unconfirmed' then
    return 'gone'
end
if request.watch and not is_end(state) then
    call('HSET', key, 'watch', 1)
end
local answer = {'ok', record = call('HGETALL', key)}
if state == 'completed' and request.with_result and not removed_at then
    answer.fences = ties and job_results.tile_fences(id)
    answer.data = not answer.fences and (call('HGET', key, 'out') or call('GET', 'out:' .. id))
end
return answer
