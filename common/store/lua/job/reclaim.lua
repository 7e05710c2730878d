#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: fetched
-- reclaim(epoch, place, ..): gives up fetched results (fetched.lua) for a caller that lacks room. Answers ok and 1 if
-- anything was given up, so that another call may give more; else ok and 0.
--
-- reclaim(epoch, 'redis'): one step. The caller then repeats what Redis refused.
-- reclaim(epoch, 'disk', needed, wanted): `wanted` bytes, but nothing if all would be less than `needed`. The answer goes
-- on with the names of blobs for the caller to delete. They are also `spent`, in case it dies first. After a 0 they are
-- the blobs that were spent before: the caller need not wait until others delete them. `wanted` 0 asks for those alone.
local SPENT_MAX = 1000
if ARGV[2] == 'redis' then
    return {'ok', fetched().free_memory() and 1 or 0}
end
local answer, now = {'ok', 1}, (clock())
local names, has_dropped = fetched().free_disk(tonumber(ARGV[3]), tonumber(ARGV[4]))
for _, name in ipairs(names) do
    answer[#answer + 1] = name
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
