#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- group_states(epoch, group, part, cursor, count): the states of about `count` members. Read the part `live` with a
-- ZSCAN cursor ('0' at first), then the part `ends` with the position of the last end read. Returns ok, the group's
-- state, its accepted count, the next cursor ('' at the end), and a text with each member's submit time (13 digits), id
-- and status code. A member that changes state meanwhile may appear twice; the last entry is right.
local CODES = {
    pending = 'p', ['in-progress'] = 'i', retrying = 'r', completed = 'c', failed = 'f', cancelled = 'x',
}
local group, cursor, count = ARGV[2], ARGV[4], tonumber(ARGV[5])
local found, scores = {}, {}
local next_cursor
if call('HEXISTS', 'set:' .. group, 'created') == 0 then
    return 'gone'
end
if ARGV[3] == 'live' then
    local scan = call('ZSCAN', 'set-live:' .. group, cursor, 'COUNT', count)
    next_cursor = scan[1] ~= '0' and scan[1] or ''
    for i = 1, #scan[2], 2 do
        local score = tonumber(scan[2][i + 1])
        found[#found + 1] = scan[2][i]
        found[#found + 1] = score < RUNNING and 'p' or score < WAITING and 'i' or 'r'
    end
else
    local ends = call('XRANGE', 'set-ends:' .. group, '(' .. cursor .. '-0', '+', 'COUNT', count)
    for _, entry in ipairs(ends) do
        local id = entry[2][2]
        if not groups.is_replaced(group, id) then
            scores[id] = entry[2][4]
            found[#found + 1] = id
            found[#found + 1] = CODES[call('HGET', 'job:' .. id, 'state') or ''] or '-'
        end
    end
    next_cursor = #ends == count and string.match(ends[count][1], '^%d+') or ''
end
local cells = {}
for i = 1, #found, 2 do
    local score = groups.score_of(found[i], scores[found[i]])
    cells[#cells + 1] = string.format('%013.0f', score) .. found[i] .. found[i + 1]
end
return {'ok', groups.state(group), call('HGET', 'set:' .. group, 'accepted') or '0', next_cursor, table.concat(cells)}
