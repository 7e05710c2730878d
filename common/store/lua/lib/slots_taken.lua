-- SPDX-License-Identifier: Apache-2.0
-- Returns the slots in use by a sender that has a limit: all, wanted, by_id, by_worker, and over (ids that
-- no longer run). It reads the job records, so that no way of ending an attempt can leak a slot.
return function(sender, now)
    local taken = {all = 0, wanted = 1, by_id = {}, by_worker = {}, over = {}}
    local fields = call('HGETALL', 'running:' .. sender)
    for i = 1, #fields, 2 do
        local r, slots = call('HMGET', 'job:' .. fields[i], 'state', 'owner', 'lease'), tonumber(fields[i + 1])
        if fields[i] == 'wanted' then
            taken.wanted = slots
        elseif r[1] ~= 'in-progress' or not r[2] then
            table.insert(taken.over, fields[i])
        elseif (tonumber(r[3]) or 0) > now then
            taken.all, taken.by_id[fields[i]] = taken.all + slots, slots
            local worker = string.gsub(r[2], '%-%d+$', '')
            taken.by_worker[worker] = (taken.by_worker[worker] or 0) + slots
        end
    end
    return taken
end
