#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: copies fetched surplus
-- reclaim(epoch, place, ..): drops surplus (surplus.lua), then fetched results (fetched.lua), and then spare copies
-- (copies.lua), for a caller that lacks space.
-- Returns ok, and 1 if any were dropped, so that another call may free more (else 0).
--
-- reclaim(epoch, 'redis'): frees one step of memory. The caller then repeats what Redis refused.
-- reclaim(epoch, 'disk', needed, wanted[, with_ages]): frees `wanted` bytes, or nothing if less than `needed` is possible. The
-- answer continues with blobs for the caller to delete, which are also in `spent` in case it dies. After a 0 they are
-- blobs that were already spent and can be deleted early; `wanted` 0 asks only for those. With `needed` 0 nothing
-- is about to be refused, so spare copies are dropped only if they amount to `wanted`.
-- with_ages 1: a blob may also be `NAME MS`, to be deleted only if it was not renewed within MS.
local SPENT_MAX = 1000
if ARGV[2] == 'redis' then
    return {'ok', (surplus().free_memory() or fetched().free_memory() or copies().free_memory()) and 1 or 0}
end
local answer, now = {'ok', 1}, (clock())
local needed, wanted, copied = tonumber(ARGV[3]), tonumber(ARGV[4]), copies().sum('disk')
local has_dropped, names = surplus().free_disk(needed - copied - fetched().sum('disk'), wanted)
if not has_dropped then
    names, has_dropped = fetched().free_disk(needed - copied, wanted)
end
if not has_dropped and wanted > 0 and copied >= (needed > 0 and needed or wanted) then
    has_dropped, names = copies().give_up('disk', wanted)
end
for _, name in ipairs(names) do
    answer[#answer + 1] = (ARGV[5] == '1' or not string.find(name, ' ')) and name or nil
end
if has_dropped then
    return answer
end
answer[2] = 0
for _, name in ipairs(call('ZRANGEBYSCORE', 'spent', '-inf', now, 'LIMIT', 0, SPENT_MAX)) do
    if call('EXISTS', 'blob:' .. name) == 0 then
        answer[#answer + 1] = name
    end
end
return answer
