#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- reclaim(epoch, place, ..): takes one step of eviction.lua for a caller that lacks space.
-- Returns ok, and 1 if anything was dropped, so that another call may free more (else 0).
--
-- reclaim(epoch, 'redis'): frees one step of memory. The caller then repeats what Redis refused.
-- reclaim(epoch, 'disk', needed, wanted[, with_ages]): frees `wanted` bytes, or nothing if less than `needed` is possible. The
-- answer continues with blobs for the caller to delete, which are also in `spent` in case it dies. After a 0 they are
-- blobs that were already spent and can be deleted early; `wanted` 0 asks only for those. With `needed` 0 nothing
-- is about to be refused, so spare copies are dropped only if they amount to `wanted`.
-- with_ages 1: a blob may also be `NAME MS`, to be deleted only if it was not renewed within MS.
if ARGV[2] == 'redis' then
    return {'ok', eviction.free_memory(evicted.REDIS, true) and 1 or 0}
end
local needed, wanted, has_dropped, names = tonumber(ARGV[3]), tonumber(ARGV[4]), false, nil
if wanted > 0 then
    has_dropped, names = eviction.free_blobs(evicted.BLOBS, needed, wanted)
end
local answer = {'ok', has_dropped and 1 or 0}
for _, name in ipairs(has_dropped and names or eviction.spent_blobs()) do
    answer[#answer + 1] = (ARGV[5] == '1' or not string.find(name, ' ')) and name or nil
end
return answer
