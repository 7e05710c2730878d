#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- group_discard{id, jobs[, sender, fetched_max]}: discard.lua for members of a group; returns ok or gone. Skips a job
-- that is not a completed member, or is another sender's.
local fetched_max = tonumber(request.fetched_max)
if call('HEXISTS', 'set:' .. request.id, 'created') == 0 then
    return 'gone'
end
for _, id in ipairs(request.jobs) do
    local state, group, sender, removed_at, marked_at, written, files =
        unpack(call('HMGET', 'job:' .. id, 'state', 'group', 'sender', 'fetched', 'spare', 'written', 'files'))
    local is_meant = state == 'completed' and group == request.id and sender == (request.sender or sender)
    if is_meant and (files or not removed_at) and not written then
        if not fetched_max then
            fetched.discard(id)
        elseif not marked_at then
            fetched.mark(id, fetched_max)
        end
    end
end
return 'ok'
