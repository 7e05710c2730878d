#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_results(epoch, group, retention, after, limit, watch): group_ends.lua with the members' results. Returns ok,
-- the group's state, 1 if ends that followed `after` are forgotten (else 0), then for each end
-- {id, record (nil if expired), result as from get.lua, position, 1 if the job has printed something (else 0)}. Of a
-- replaced job it returns only {id, position}.
-- watch 1: if these are all ends so far, publish the next one, or the group's, on millrace:group. Until then,
-- endings.lua may publish ends with their results instead.
local FOLLOW_MS = 3000 -- longer than an idle stream waits between two calls
local FEW = 2 -- with more ends for each call, pages cost less than a notice with each result
local group, after = ARGV[2], ARGV[4] .. '-0'
local key = 'set:' .. group
if call('HEXISTS', key, 'created') == 0 then
    return 'gone'
end

local function read_end(id, position)
    if groups.is_replaced(group, id) then
        return {id, position}
    end
    local job = 'job:' .. id
    local r = call('HMGET', job, 'state', 'fetched', 'total', 'out', 'said')
    local result = r[1] == 'completed' and not r[2] and
        (r[3] and job_results.tile_fences(id) or r[4] or call('GET', 'out:' .. id))
    return {id, r[1] and call('HGETALL', job), result, position, r[5] and 1 or call('EXISTS', 'said:' .. id)}
end

groups.touch(group, ARGV[3])
local state = groups.state(group)
local ends = call('XRANGE', 'set-ends:' .. group, '(' .. after, '+', 'COUNT', ARGV[5])
local answer = {'ok', state, ends[1] and groups.has_forgotten(group, after) and 1 or 0}
for i, entry in ipairs(ends) do
    answer[3 + i] = read_end(entry[2][2], string.match(entry[1], '^%d+'))
end
if #ends < tonumber(ARGV[5]) and state ~= 'ended' and ARGV[6] == '1' then
    local wants_results = #ends <= FEW and call('HGET', key, 'watch') ~= '1'
    call('HSET', key, 'watch', wants_results and clock() + FOLLOW_MS or 1)
end
return answer
