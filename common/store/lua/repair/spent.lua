#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- spent(epoch, count): ok, then the names of up to count blobs that can be removed: whom they were for
-- has done with them, and no other job needs them. They are forgotten here. What is not removed all
-- the same is found by its age.
local AGAIN_MS = 5000
local answer, now = {'ok'}, (clock())
for _, name in ipairs(call('ZRANGEBYSCORE', 'spent', '-inf', now, 'LIMIT', 0, ARGV[2])) do
    if call('EXISTS', 'blob:' .. name) == 1 then
        call('ZADD', 'spent', now + AGAIN_MS, name)
    else
        call('ZREM', 'spent', name)
        answer[#answer + 1] = name
    end
end
return answer
