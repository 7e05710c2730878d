-- SPDX-License-Identifier: Apache-2.0
-- dead_nodes.lua - the slots that a work queue must ask for in addition while Kubernetes has dead nodes.
--
-- The pod on a dead node counts as a replica until it is evicted. And the Cluster Autoscaler takes an unready node for
-- one that boots until it is 15 minutes old, so it orders no node for one pending pod of any kind. Further pods make up
-- for both. The addition ends once enough workers run, and scaling in deletes pending and unready pods first.
--
--   work:unserved:QUEUE   since when every call has found jobs and no worker; expires a minute after the last call
--   work:size:QUEUE       the slots of its last worker, 40 days
return function(now)
    local YOUNG_MS = 900000
    local RETURN_MS = 10000 -- after an outage of Redis, live workers report again within this time
    local BOOT_MS = 180000 -- for a node and its image
    local ADDED_WORKERS = 8 -- at most, unless the work needs more
    local USUAL_SLOTS = 4 -- of a pod in k8s/base
    local t = {}

    -- Returns the profiles of the workers that have vanished lately. A pod whose container has restarted is not dead.
    local function read_vanished()
        local entries, is_live, profiles = call('HGETALL', 'work:census:vanished'), {}, {}
        for _, name in ipairs(#entries > 0 and call('ZRANGE', 'work:census:seen', 0, -1) or {}) do
            is_live[census.host_of(name)] = true
        end
        for i = 1, #entries, 2 do
            local since, profile = string.match(entries[i + 1], '^(%d+) (.*)$')
            if is_live[entries[i]] or now - since > YOUNG_MS then
                call('HDEL', 'work:census:vanished', entries[i])
            elseif now - since >= RETURN_MS then
                table.insert(profiles, cjson.decode(profile))
            end
        end
        return profiles
    end

    local live = {}
    census.each_profile(function(worker, count)
        table.insert(live, {worker = worker, slots = count * (tonumber(worker.slots) or 0)})
    end)
    local vanished = read_vanished()

    -- `builtin` asks for slots beyond the residents', and a fleet may have a set of workers for each of its kinds.
    local function is_present_for(worker, queue)
        if queue ~= 'builtin' then
            return supply.serves(worker, queue)
        end
        for _, kind in ipairs(supply.BUILTIN) do
            if supply.is_scaled_for(worker, kind) then
                return true
            end
        end
        return false
    end

    local function live_slots(queue)
        local slots = 0
        for _, alike in ipairs(live) do
            slots = slots + (is_present_for(alike.worker, queue) and alike.slots or 0)
        end
        return slots
    end

    local function worker_slots(queue, known)
        if known then
            call('SET', 'work:size:' .. queue, known, 'EX', 40 * 86400)
        end
        return known or tonumber(call('GET', 'work:size:' .. queue)) or vanished[1] and vanished[1].slots or USUAL_SLOTS
    end

    -- A node can also die without a worker on it. That shows only in a first worker that does not come.
    local function count_overdue(queue, is_unserved)
        local key = 'work:unserved:' .. queue
        if not is_unserved then
            call('DEL', key)
            return 0
        end
        local since = call('GET', key) or string.format('%d', now)
        call('SET', key, since, 'PX', '60000')
        return now - since < YOUNG_MS and math.floor((now - since) / BOOT_MS) or 0
    end

    -- needed: the slots that the queue's jobs need. known: the slots of one of its workers, or nil.
    function t.slots_to_add(queue, needed, known)
        local present, size = live_slots(queue), worker_slots(queue, known)
        local workers = count_overdue(queue, needed > 0 and present == 0)
        for _, worker in ipairs(vanished) do
            workers = workers + (supply.serves(worker, queue) and 2 or 1)
        end
        return present < needed and math.min(workers * size, math.max(needed, ADDED_WORKERS * size)) or 0
    end

    return t
end
