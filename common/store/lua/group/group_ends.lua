#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_ends{id, retention, after, limit, watch}: up to `limit` members that ended after the position `after`, in
-- order. watch: if there is none yet, publish the next end, or the group's, on millrace:group.
-- Returns ok{group: its state, position: the last one, records: id and record (nil if expired) of each}, or gone.
local group, position, records = request.id, request.after, {}
local key = 'set:' .. group
if call('HEXISTS', key, 'created') == 0 then
    return 'gone'
end
groups.touch(group, request.retention)
local state = groups.state(group)
for _, entry in ipairs(call('XRANGE', 'set-ends:' .. group, '(' .. position .. '-0', '+', 'COUNT', request.limit)) do
    local id = entry[2][2]
    local record = call('HGETALL', 'job:' .. id)
    records[#records + 1] = id
    records[#records + 1] = #record > 2 and record -- a hash with one field is only a mark
    position = string.match(entry[1], '^%d+')
end
if #records == 0 and state ~= 'ended' and request.watch then
    call('HSET', key, 'watch', 1)
end
return {'ok', group = {map = {state = state}}, position = position, records = records}
