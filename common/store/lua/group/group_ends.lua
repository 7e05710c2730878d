#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_ends(epoch, group, retention, after, limit, watch): up to `limit` members that ended after the position
-- `after`, in order. Returns ok, the group's state, the last position, then id and record (nil if expired) of each.
-- watch 1: if there is none yet, publish the next end, or the group's, on millrace:group.
local key = 'set:' .. ARGV[2]
if call('HEXISTS', key, 'created') == 0 then
    return 'gone'
end
groups.touch(ARGV[2], ARGV[3])
local state, position = groups.state(ARGV[2]), ARGV[4]
local answer = {'ok', state, position}
for _, entry in ipairs(call('XRANGE', 'set-ends:' .. ARGV[2], '(' .. position .. '-0', '+', 'COUNT', ARGV[5])) do
    local id = entry[2][2]
    local record = call('HGETALL', 'job:' .. id)
    answer[#answer + 1] = id
    answer[#answer + 1] = #record > 2 and record -- a hash with one field is only a mark
    answer[3] = string.match(entry[1], '^%d+')
end
if #answer == 3 and state ~= 'ended' and ARGV[6] == '1' then
    call('HSET', key, 'watch', 1)
end
return answer
