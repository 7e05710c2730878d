-- SPDX-License-Identifier: Apache-2.0
-- slots_used.lua - applies a sender's slot limit without reading the records of all its running jobs each time.
--
-- running:SENDER has every claimed job, so its sum is an upper bound: a claim that fits beside it needs no count, and
-- any other claim counts. Workers' reports only choose lanes, and share one count a second. Claims and
-- transition.release keep that count current; lapsed leases show in the next one.
--
--   work:slots:SENDER   hash, 1 s: all, wanted, and @WORKER -> slots in use there
return function(sender, now)
    local t, running, sums = {}, 'running:' .. sender, 'work:slots:' .. sender

    local function recount()
        local taken = slots_taken(sender, now)
        for _, id in ipairs(taken.over) do
            call('HDEL', running, id)
        end
        local fields = {'all', taken.all, 'wanted', taken.wanted}
        call('DEL', sums)
        for worker, slots in pairs(taken.by_worker) do
            if #fields >= 1000 then -- unpack has a limit
                call('HSET', sums, unpack(fields))
                fields = {}
            end
            fields[#fields + 1], fields[#fields + 2] = '@' .. worker, slots
        end
        call('HSET', sums, unpack(fields))
        call('PEXPIRE', sums, '1000')
        return taken
    end

    -- Returns the slots in use, those of them on this worker, and those of the job that was refused last.
    function t.get(worker)
        local r = call('HMGET', sums, 'all', '@' .. worker, 'wanted')
        if r[1] then
            return tonumber(r[1]), tonumber(r[2]) or 0, tonumber(r[3])
        end
        local taken = recount()
        return taken.all, taken.by_worker[worker] or 0, taken.wanted
    end

    local function bound_beside(id)
        local bound, is_listed, fields = 0, false, call('HGETALL', running)
        for i = 1, #fields, 2 do
            if fields[i] == id then
                is_listed = true
            elseif fields[i] ~= 'wanted' then
                bound = bound + fields[i + 1]
            end
        end
        return bound, is_listed
    end

    -- Returns whether the job may start. One that needs more than the limit runs alone, or it would wait for ever.
    function t.take(id, owner, slots, limit)
        local others, is_listed = bound_beside(id)
        if others > 0 and others + slots > limit then
            local taken = recount()
            others = taken.all - (taken.by_id[id] or 0)
        end
        if others > 0 and others + slots > limit then
            call('HSET', running, 'wanted', slots)
            call('HSET', sums, 'wanted', slots)
            return false
        end
        call('HDEL', running, 'wanted')
        call('HSET', running, id, slots)
        call('HSET', 'job:' .. id, 'limited', '1')
        if is_listed then -- the sums may have the job's last attempt
            call('DEL', sums)
        elseif call('EXISTS', sums) == 1 then
            call('HSET', sums, 'wanted', '1')
            call('HINCRBY', sums, 'all', slots)
            call('HINCRBY', sums, '@' .. string.gsub(owner, '%-%d+$', ''), slots)
        end
        return true
    end

    return t
end
