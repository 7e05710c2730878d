#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: surplus unfetched
-- trim_surplus(epoch, keep, retention, blob_ttl, kept_max, disk_max, is_short): publishes the gateway's settings for
-- unfetched.lua, and runs one step of surplus.lua. disk_max: the bytes that surplus results may have in blobs; -1: any.
-- is_short 1: the machine is short of memory.
-- Returns ok, with 1 if another call is worthwhile at once; gone if this store has never kept unfetched results.
local key, disk_max = unfetched().SETTINGS, tonumber(ARGV[6])
local old = call('HMGET', key, 'keep', 'retention', 'blob-ttl')
if not old[1] and ARGV[2] == '0' then
    return 'gone'
elseif old[1] ~= ARGV[2] or old[2] ~= ARGV[3] or old[3] ~= ARGV[4] then
    call('HSET', key, 'keep', ARGV[2], 'retention', ARGV[3], 'blob-ttl', ARGV[4])
end
local other_inputs = (call('GET', 'kept:bytes') or 0) - surplus().sum('inputs')
local has_more = ARGV[7] == '1' and surplus().free_memory() or surplus().trim('inputs', ARGV[5] - other_inputs) or
    disk_max >= 0 and surplus().trim('disk', disk_max) or surplus().review()
return {'ok', has_more and 1 or 0}
