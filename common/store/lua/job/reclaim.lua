#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- reclaim - takes one step of eviction.lua for a caller that lacks space. Returns ok{has_more: something was dropped,
-- so another call may free more}. By `verb`:
--
-- redis{}: frees one step of memory. The caller then repeats what Redis refused.
-- disk{needed, wanted}: frees `wanted` bytes, or nothing if less than `needed` is possible. The answer also has
-- `names`: blobs for the caller to delete, which are also in `spent` in case it dies. Without has_more they are blobs
-- that were already spent and can be deleted early; `wanted` 0 asks only for those. With `needed` 0 nothing is about to
-- be refused, so spare copies are dropped only if they amount to `wanted`.
-- A blob may also be `NAME MS`, to be deleted only if it was not renewed within MS.
if request.verb == 'redis' then
    return {'ok', has_more = eviction.free_memory(evicted.REDIS, true)}
end
local needed, wanted, has_dropped, names = tonumber(request.needed), tonumber(request.wanted), false, nil
if wanted > 0 then
    has_dropped, names = eviction.free_blobs(evicted.BLOBS, needed, wanted)
end
return {'ok', has_more = has_dropped, names = has_dropped and names or eviction.spent_blobs()}
