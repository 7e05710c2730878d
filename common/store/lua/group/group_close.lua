#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups transition
-- set_close(epoch, group, retention, count[, made]): no more members. count: cancels up to so
-- many of those that are live, 0: none; to be called again while some are. If nobody does, `work` goes on
-- with it; a job that is claimed or renewed before that is cancelled, too. A replay says in which
-- epoch it was confirmed: when the group was lost since, it is made again, closed. Answers ok
-- and what set.lua's view lists.
local HELD_MS = 5000 -- as in work.lua
local group, retention, count = ARGV[2], ARGV[3], tonumber(ARGV[4])
if not groups().close(group, count > 0, retention, ARGV[5] and ARGV[5] ~= ARGV[1]) then
    return 'gone'
end
if count > 0 and transition.cancel_members(group, count, retention) then
    call('ZADD', 'works', clock() + HELD_MS, 'cancel:' .. group)
elseif count > 0 then
    call('ZREM', 'works', 'cancel:' .. group)
    call('DEL', 'work:cancel:' .. group)
end
return groups().view(group, {'ok'}, retention)
