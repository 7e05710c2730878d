#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- read(epoch, id, want_result): get.lua without `watch`. It writes nothing, so a replica can run it.
local key = 'job:' .. ARGV[2]
local r = call('HMGET', key, 'state', 'ties', 'fetched')
if not r[1] or r[1] == 'unconfirmed' then
    return 'gone'
end
if r[1] == 'completed' and ARGV[3] == '1' and not r[3] then
    return {'ok', call('HGETALL', key), r[2] and job_results.tile_fences(ARGV[2]) or call('HGET', key, 'out') or
        call('GET', 'out:' .. ARGV[2])}
end
return {'ok', call('HGETALL', key)}
