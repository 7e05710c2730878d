#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- spent{count}: returns ok{names}, up to `count` blobs that no job needs, for the caller to delete, and removes them
-- from `spent`. If the caller fails, the sweep by age finds them.
local AGAIN_MS = 5000
local names, now = {}, (clock())
for _, name in ipairs(call('ZRANGEBYSCORE', 'spent', '-inf', now, 'LIMIT', 0, request.count)) do
    if call('EXISTS', 'blob:' .. name) == 1 then
        call('ZADD', 'spent', now + AGAIN_MS, name)
    else
        call('ZREM', 'spent', name)
        names[#names + 1] = name
    end
end
return {'ok', names = names}
