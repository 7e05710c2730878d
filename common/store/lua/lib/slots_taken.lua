-- SPDX-License-Identifier: Apache-2.0
-- Returns the slots in use by a sender that has a limit: all, here (on this worker), wanted, by_id, and over (ids that
-- no longer run). It reads the job records, so that no way of ending an attempt can leak a slot.
local function slots_taken(sender, now, worker)
    local taken, fields = {all = 0, here = 0, wanted = 1, by_id = {}, over = {}}, call('HGETALL', 'running:' .. sender)
    for i = 1, #fields, 2 do
        local r, slots = call('HMGET', 'job:' .. fields[i], 'state', 'owner', 'lease'), tonumber(fields[i + 1])
        if fields[i] == 'wanted' then
            taken.wanted = slots
        elseif r[1] ~= 'in-progress' or not r[2] then
            table.insert(taken.over, fields[i])
        elseif (tonumber(r[3]) or 0) > now then
            taken.all, taken.by_id[fields[i]] = taken.all + slots, slots
            taken.here = taken.here + (worker and string.sub(r[2], 1, #worker) == worker and slots or 0)
        end
    end
    return taken
end
