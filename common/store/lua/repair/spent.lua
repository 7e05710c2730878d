#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- spent(epoch, count): returns ok and up to `count` blobs that no job needs, for the caller to delete, and removes them
-- from `spent`. If the caller fails, the sweep by age finds them.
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
