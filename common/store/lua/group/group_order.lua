#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_order{id, cursor, limit, follow}: up to `limit` ended members in the order of their submits, including those
-- whose records have expired. cursor: '' at first, the id of a member to start after, or that of the last answer.
-- follow: skip no member; so nothing is returned while the group can grow, or after a live member.
-- Returns ok{names: the members; has_more; must_wait: call again later; last_id: the next cursor, which is still an id
-- until that is found}. gone: no such group. refused: no such member.
--
-- Only the stream of ends has the expired members, so it is first copied to a sorted set, one step in each call. The
-- entry `position` there has the last end copied, negated so that it sorts before all members.
local SORT_STEP, ORDER_MS = 1000, 600000
local group, cursor, limit, is_following = request.id, request.cursor, tonumber(request.limit), request.follow
local order = 'set-ends:' .. group .. ':order'
if not groups.state(group) then
    return 'gone'
end

-- Returns whether all ends are sorted.
local function sort_ends()
    local position = string.format('%.0f', math.abs(call('ZSCORE', order, 'position') or 0))
    local ends, entries = call('XRANGE', 'set-ends:' .. group, '(' .. position .. '-0', '+', 'COUNT', SORT_STEP), {}
    for _, entry in ipairs(ends) do
        local id = entry[2][2]
        if not groups.is_replaced(group, id) then
            entries[#entries + 1], entries[#entries + 2] = groups.score_of(id, entry[2][4]), id
        end
    end
    if #ends > 0 then
        call('ZADD', order, '-' .. string.match(ends[#ends][1], '^%d+'), 'position', unpack(entries))
    end
    call('PEXPIRE', order, ORDER_MS)
    return #ends < SORT_STEP
end

if not sort_ends() then
    return {'ok', names = {}, has_more = true, last_id = cursor}
end
if #cursor == 36 then
    local score = call('HGET', 'job:' .. cursor, 'group') == group and call('ZSCORE', 'jobs', cursor) or
        call('ZSCORE', order, cursor)
    if not score then
        return 'refused'
    end
    cursor = score .. ' ' .. cursor .. ' 0'
end
if is_following and groups.can_grow(group) then
    return {'ok', names = {}, has_more = true, must_wait = true, last_id = cursor}
end
local names, must_wait = {}, false
local next_cursor, is_over = groups.walk(group, cursor, function(id, state)
    if #names >= limit then
        return false
    elseif is_end(state) or state == 'expired' then
        names[#names + 1] = id
    elseif is_following then
        must_wait = true
        return false
    end
    return true
end, order)
if is_over then
    call('DEL', order) -- another reader will rebuild it
end
return {'ok', names = names, has_more = not is_over, must_wait = must_wait and not is_over, last_id = next_cursor}
