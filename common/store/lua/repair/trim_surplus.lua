#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: surplus unfetched
-- trim_surplus(epoch, keep, retention, blob_ttl, kept_max, disk_lack, disk_free, is_short): publishes the gateway's
-- settings for unfetched.lua, and runs one step of surplus.lua. disk_lack: the bytes that should be free besides
-- disk_free. is_short 1: the machine is short of memory.
-- Returns ok, 1 if another call is worthwhile at once (else 0), and blobs as reclaim.lua does, which the caller deletes
-- before it measures again; gone if this store has never kept unfetched results.
local key = unfetched().SETTINGS
local old = call('HMGET', key, 'keep', 'retention', 'blob-ttl')
if not old[1] and ARGV[2] == '0' then
    return 'gone'
elseif old[1] ~= ARGV[2] or old[2] ~= ARGV[3] or old[3] ~= ARGV[4] then
    call('HSET', key, 'keep', ARGV[2], 'retention', ARGV[3], 'blob-ttl', ARGV[4])
end
local has_more = surplus().review()
-- Surplus may keep as much as is free afterwards, so that small results survive a disk that others fill.
local on_disk = surplus().sum('disk')
local has_evicted, names = surplus().trim_disk('disk', math.max(on_disk - ARGV[6], (on_disk + ARGV[7]) / 2))
local other_inputs = (call('GET', 'kept:bytes') or 0) - surplus().sum('inputs')
has_evicted = has_evicted or ARGV[8] == '1' and surplus().free_memory() or surplus().trim('inputs', ARGV[5] - other_inputs)
return {'ok', (has_evicted or has_more) and 1 or 0, unpack(names)}
