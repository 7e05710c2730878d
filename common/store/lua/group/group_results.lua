#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_results{id, retention, after, limit, watch}: group_ends.lua with the members' results.
-- watch: if these are all ends so far, publish the next one, or the group's, on millrace:group. Until then,
-- endings.lua may publish ends with their results instead.
-- Returns gone, or ok{group: its state; has_forgotten: ends that followed `after` are lost; ends}. `ends` has for each
-- the job's id, and {position, record (unless expired), data or fences as in get.lua, has_output}; for a job that was
-- replaced, {position, is_replaced}.
local FOLLOW_MS = 3000 -- longer than an idle stream waits between two calls
local FEW = 2 -- with more ends for each call, pages cost less than a notice with each result
local group, after = request.id, request.after .. '-0'
local key = 'set:' .. group
if call('HEXISTS', key, 'created') == 0 then
    return 'gone'
end

local function read_end(id, position)
    if groups.is_replaced(group, id) then
        return {position = position, is_replaced = true}
    end
    local job = 'job:' .. id
    local state, removed_at, total, out, said = unpack(call('HMGET', job, 'state', 'fetched', 'total', 'out', 'said'))
    local member = {position = position, record = state and call('HGETALL', job),
                    has_output = (said or call('EXISTS', 'said:' .. id) == 1) and true or nil}
    if state == 'completed' and not removed_at then
        member.fences = total and job_results.tile_fences(id) or nil
        member.data = not member.fences and (out or call('GET', 'out:' .. id))
    end
    return member
end

groups.touch(group, request.retention)
local state, ends = groups.state(group), {}
local entries = call('XRANGE', 'set-ends:' .. group, '(' .. after, '+', 'COUNT', request.limit)
for i, entry in ipairs(entries) do
    local id = entry[2][2]
    ends[2 * i - 1], ends[2 * i] = id, {map = read_end(id, string.match(entry[1], '^%d+'))}
end
if #entries < tonumber(request.limit) and state ~= 'ended' and request.watch then
    local wants_results = #entries <= FEW and call('HGET', key, 'watch') ~= '1'
    call('HSET', key, 'watch', wants_results and clock() + FOLLOW_MS or 1)
end
return {'ok', group = {map = {state = state}}, ends = ends,
        has_forgotten = #entries > 0 and groups.has_forgotten(group, after)}
