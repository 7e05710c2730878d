#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_get(epoch, group, retention, await): returns ok and groups.view, or gone. await 1: publish the group's end on
-- millrace:group.
local key = 'set:' .. ARGV[2]
if call('HEXISTS', key, 'created') == 0 then
    return 'gone'
end
local answer = groups.view(ARGV[2], {'ok'}, ARGV[3])
if ARGV[4] == '1' and answer[2] ~= 'ended' then
    call('HSET', key, 'await', 1)
end
return answer
