#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_close(epoch, group, retention, count[, made]): closes the group to new members. count > 0 also cancels it, and
-- up to `count` live members; call again while some are left. Otherwise tasks.lua continues, and claims and renewals
-- cancel members, too. A replay passes the epoch of the first call as `made`: a group that was lost since is recreated,
-- closed. Returns ok and groups.view, or gone.
local HELD_MS = 5000 -- as in tasks.lua
local group, retention, count = ARGV[2], ARGV[3], tonumber(ARGV[4])
if not groups.close(group, count > 0, retention, ARGV[5] and ARGV[5] ~= ARGV[1]) then
    return 'gone'
end
if count > 0 and transition.cancel_members(group, count, retention) then
    call('ZADD', 'works', clock() + HELD_MS, 'cancel:' .. group)
elseif count > 0 then
    call('ZREM', 'works', 'cancel:' .. group)
    call('DEL', 'work:cancel:' .. group)
    groups.cancel_again(group)
end
return groups.view(group, {'ok'}, retention)
