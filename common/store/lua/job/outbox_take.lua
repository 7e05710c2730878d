#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- outbox_take(epoch, count): reserves up to `count` entries for 10 s, and drops those of ended jobs. Returns ok, the
-- end of the reservation, then id and packed message of each. A message gets its record's `placed`, if any.
local now = clock()
local answer = {'ok', now + 10000}
for _, id in ipairs(call('ZRANGEBYSCORE', 'outbox', '-inf', now, 'LIMIT', 0, ARGV[2])) do
    local state, placed = unpack(call('HMGET', 'job:' .. id, 'state', 'placed'))
    local packed = call('GET', 'ob:' .. id)
    if not packed or not state or is_end(state) then
        outbox_entries.drop(id)
    else
        call('ZADD', 'outbox', now + 10000, id)
        answer[#answer + 1] = id
        answer[#answer + 1] = placed and '{"placed":"' .. placed .. '",' .. string.sub(packed, 2) or packed
    end
end
return answer
