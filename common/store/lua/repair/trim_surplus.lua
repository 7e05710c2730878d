#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- trim_surplus{keep, retention, blob_ttl, kept_max, disk_lack, disk_free, is_memory_short}: publishes the gateway's
-- settings for unfetched.lua, and runs one step of eviction.lua. disk_lack: the bytes that should be free besides
-- disk_free. Returns ok{has_more: another call is worthwhile at once; names: blobs as in reclaim.lua, which the caller
-- deletes before it measures again}; gone if this store has never kept unfetched results.
local INPUTS_STEP = 100
local key = unfetched.SETTINGS
local keep, retention, blob_ttl = unpack(call('HMGET', key, 'keep', 'retention', 'blob-ttl'))
if not keep and request.keep == '0' then
    return 'gone'
elseif keep ~= request.keep or retention ~= request.retention or blob_ttl ~= request.blob_ttl then
    call('HSET', key, 'keep', request.keep, 'retention', request.retention, 'blob-ttl', request.blob_ttl)
end
local has_more, has_evicted, names = surplus.review(), false, {}
-- Surplus may keep as much as is free afterwards, so that small results survive a disk that others fill.
local wanted = math.min(request.disk_lack, (surplus.sum('disk') - request.disk_free) / 2)
if wanted > 0 then
    has_evicted, names = eviction.free_blobs(evicted.DISK, 0, wanted)
end
has_evicted = has_evicted or request.is_memory_short and eviction.free_memory(evicted.MEMORY)
for _ = 1, INPUTS_STEP do
    if tonumber(call('GET', 'kept:bytes') or 0) <= tonumber(request.kept_max) or
        not eviction.free_account(evicted.KEPT_MAX, 'inputs') then
        break
    end
    has_evicted = true
end
return {'ok', has_more = has_evicted or has_more, names = names}
