#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups
-- set_states(epoch, group, part, cursor, count): which state the members of a group are in, about so many at a time:
-- part live with a cursor of ZSCAN ('0' at first), then part ends with the position of the last end that was looked
-- at. Answers ok, the group's state, how many members it has counted, the next cursor ('' behind the last), and a
-- text: when it was submitted (13 digits), an id and a letter for each. A member that ends or runs again meanwhile may come twice: then the last
-- letter is right.
local LETTERS = {
    pending = 'p', ['in-progress'] = 'i', retrying = 'r', completed = 'c', failed = 'f', cancelled = 'x',
}
local group, cursor, count = ARGV[2], ARGV[4], tonumber(ARGV[5])
local found, scores, following = {}, {}, ''
if call('HEXISTS', 'set:' .. group, 'created') == 0 then
    return 'gone'
end
if ARGV[3] == 'live' then
    local scan = call('ZSCAN', 'set-live:' .. group, cursor, 'COUNT', count)
    following = scan[1] ~= '0' and scan[1] or ''
    for i = 1, #scan[2], 2 do
        local score = tonumber(scan[2][i + 1])
        found[#found + 1] = scan[2][i]
        found[#found + 1] = score < RUNNING and 'p' or score < WAITING and 'i' or 'r'
    end
else
    local ends = call('XRANGE', 'set-ends:' .. group, '(' .. cursor .. '-0', '+', 'COUNT', count)
    for _, entry in ipairs(ends) do
        local id = entry[2][2]
        scores[id] = entry[2][4]
        found[#found + 1] = id
        found[#found + 1] = LETTERS[call('HGET', 'job:' .. id, 'state') or ''] or '-'
    end
    following = #ends == count and string.match(ends[count][1], '^%d+') or ''
end
local cells = {}
for i = 1, #found, 2 do
    local score = groups().score_of(found[i], scores[found[i]])
    cells[#cells + 1] = string.format('%013.0f', score) .. found[i] .. found[i + 1]
end
return {'ok', groups().state(group), call('HGET', 'set:' .. group, 'accepted') or '0', following, table.concat(cells)}
