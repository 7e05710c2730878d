#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- group_states{id, live, cursor, count}: the states of about `count` members. Read the live ones with a ZSCAN cursor
-- ('0' at first), then the ended ones with the position of the last end read. Returns gone, or ok{group: its state and
-- `accepted`; last_id: the next cursor, '' at the end; data: each member's submit time (13 digits), id and status
-- code}. A member that changes state meanwhile may appear twice; the last entry is right.
local CODES = {
    pending = 'p', ['in-progress'] = 'i', retrying = 'r', completed = 'c', failed = 'f', cancelled = 'x',
}
local group, cursor, count = request.id, request.cursor, tonumber(request.count)
local found, scores = {}, {}
local next_cursor
if call('HEXISTS', 'set:' .. group, 'created') == 0 then
    return 'gone'
end
if request.live then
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
local summary = {state = groups.state(group), accepted = call('HGET', 'set:' .. group, 'accepted') or '0'}
return {'ok', group = {map = summary}, last_id = next_cursor, data = table.concat(cells)}
