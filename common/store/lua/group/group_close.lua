#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_close{id, retention[, cancel, made]}: closes the group to new members. With `cancel` it also cancels the group,
-- and up to so many live members; call again while some are left. Otherwise tasks.lua continues, and claims and
-- renewals cancel members, too. A replay passes the epoch of the first call as `made`: a group that was lost since is
-- recreated, closed. Returns ok{group}, or gone.
local HELD_MS = 5000 -- as in tasks.lua
local group, retention, count = request.id, request.retention, tonumber(request.cancel)
if not groups.close(group, count, retention, request.made and request.made ~= this_call.epoch) then
    return 'gone'
end
if count and transition.cancel_members(group, count, retention) then
    call('ZADD', 'works', clock() + HELD_MS, 'cancel:' .. group)
elseif count then
    call('ZREM', 'works', 'cancel:' .. group)
    call('DEL', 'work:cancel:' .. group)
    groups.cancel_again(group)
end
return {'ok', group = groups.view(group, retention)}
