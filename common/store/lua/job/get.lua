#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- get(epoch, id, watch, want_result): returns ok, the record, and the result if wanted: its bytes, nil for a blob, or
-- the fences of the tiles' results in order. watch 1: publish the end of a live job on millrace:ended.
local key = 'job:' .. ARGV[2]
local r = call('HMGET', key, 'state', 'ties', 'fetched')
local state = r[1]
if not state or state == 'unconfirmed' then
    return 'gone'
end
if not is_end(state) then
    if ARGV[3] == '1' then
        call('HSET', key, 'watch', 1)
    end
elseif state == 'completed' and ARGV[4] == '1' and not r[3] then
    return {'ok', call('HGETALL', key), r[2] and job_results.tile_fences(ARGV[2]) or call('HGET', key, 'out') or
        call('GET', 'out:' .. ARGV[2])}
end
return {'ok', call('HGETALL', key)}
