#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_discard(epoch, group, sender, fetched_max, id, ..): discard.lua for members of a group; returns ok or gone.
-- Skips a job that is not a completed member, or not of `sender` unless that is ''. fetched_max '': remove the results.
local group, sender, fetched_max = ARGV[2], ARGV[3], tonumber(ARGV[4])
if call('HEXISTS', 'set:' .. group, 'created') == 0 then
    return 'gone'
end
for i = 5, #ARGV do
    local r = call('HMGET', 'job:' .. ARGV[i], 'state', 'group', 'sender', 'fetched', 'spare', 'written', 'files')
    if r[1] == 'completed' and r[2] == group and (sender == '' or r[3] == sender) and (r[7] or not r[4]) and not r[6] then
        if not fetched_max then
            fetched.discard(ARGV[i])
        elseif not r[5] then
            fetched.mark(ARGV[i], fetched_max)
        end
    end
end
return 'ok'
