#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- group_order(epoch, group, cursor, limit, follow): up to so many ended members, in the order in which they were submitted.
-- cursor: '' at first, the id of a member to begin after, or that of the last answer. follow 1: no member is left out;
-- so nothing is given while the group can get more, and nothing after one that is live.
-- Answers ok; `more`, `wait` (ask again later) or `over`; the next cursor; then of each member its id and ''.
-- gone: there is no such group. refused: there is no such member.
local group, cursor, limit, is_following = ARGV[2], ARGV[3], tonumber(ARGV[4]), ARGV[5] == '1'
if not groups().state(group) then
    return 'gone'
end
if #cursor == 36 then
    cursor = groups().cursor_after(group, cursor)
    if not cursor then
        return 'refused'
    end
end
if is_following and groups().can_grow(group) then
    return {'ok', 'wait', cursor}
end
local answer, is_over = {'ok', 'more', ''}, nil
answer[3], is_over = groups().walk(group, cursor, function(id, state)
    if #answer >= 3 + 2 * limit then
        return false
    elseif is_end(state) then
        answer[#answer + 1], answer[#answer + 2] = id, ''
    elseif is_following then
        answer[2] = 'wait'
        return false
    end
    return true
end)
answer[2] = is_over and 'over' or answer[2]
return answer
