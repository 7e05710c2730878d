#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- trim_surplus(epoch, keep, retention, blob_ttl, kept_max, disk_lack, disk_free, is_short): publishes the gateway's
-- settings for unfetched.lua, and runs one step of eviction.lua. disk_lack: the bytes that should be free besides
-- disk_free. is_short 1: the machine is short of memory.
-- Returns ok, 1 if another call is worthwhile at once (else 0), and blobs as reclaim.lua does, which the caller deletes
-- before it measures again; gone if this store has never kept unfetched results.
local INPUTS_STEP = 100
local key = unfetched.SETTINGS
local old = call('HMGET', key, 'keep', 'retention', 'blob-ttl')
if not old[1] and ARGV[2] == '0' then
    return 'gone'
elseif old[1] ~= ARGV[2] or old[2] ~= ARGV[3] or old[3] ~= ARGV[4] then
    call('HSET', key, 'keep', ARGV[2], 'retention', ARGV[3], 'blob-ttl', ARGV[4])
end
local has_more, has_evicted, names = surplus.review(), false, {}
-- Surplus may keep as much as is free afterwards, so that small results survive a disk that others fill.
local wanted = math.min(ARGV[6], (surplus.sum('disk') - ARGV[7]) / 2)
if wanted > 0 then
    has_evicted, names = eviction.free_blobs(evicted.DISK, 0, wanted)
end
has_evicted = has_evicted or ARGV[8] == '1' and eviction.free_memory(evicted.MEMORY)
for _ = 1, INPUTS_STEP do
    if tonumber(call('GET', 'kept:bytes') or 0) <= tonumber(ARGV[5]) or
        not eviction.free_account(evicted.KEPT_MAX, 'inputs') then
        break
    end
    has_evicted = true
end
return {'ok', (has_evicted or has_more) and 1 or 0, unpack(names)}
