-- SPDX-License-Identifier: Apache-2.0
-- supply.lua - the slots that workers offer, and how many of them a job takes.
local t = {BUILTIN = {'hash', 'image', 'matrix', 'spin'}}

local function is_larger(worker, other)
    local more = (tonumber(worker.slots) or 0) - (tonumber(other.slots) or -1)
    return more > 0 or more == 0 and (tonumber(worker.slot_memory) or 0) > (tonumber(other.slot_memory) or 0)
end

local function serves_all(worker, queues)
    for _, queue in ipairs(queues) do
        if not t.serves(worker, queue) then
            return false
        end
    end
    return true
end

-- Returns whether a worker with this profile or beat takes jobs from this work queue; for `builtin`, from all of BUILTIN.
function t.serves(worker, queue)
    if queue == 'builtin' then
        return serves_all(worker, t.BUILTIN)
    end
    for _, kind in ipairs(worker.kinds or {}) do
        if queue_of(kind, kind == 'run' and worker.pool) == queue then
            return not worker.drained
        end
    end
    return false
end

-- Returns whether it does, and is one of the workers whose number a scaler sets.
function t.is_scaled_for(worker, queue)
    return not worker.resident and t.serves(worker, queue)
end

-- Returns the profile of this work queue's largest scaled worker, decoded, or {}.
function t.worker_of(queue)
    local largest = {}
    census.each_profile(function(worker)
        if t.is_scaled_for(worker, queue) and is_larger(worker, largest) then
            largest = worker
        end
    end)
    return largest
end

-- Returns the slots of this work queue's workers that pass jobs on because of a broken disk.
function t.broken_slots(queue, kind)
    local slots, uses_tmp = 0, kind == 'run' or kind == 'command'
    census.each_profile(function(worker, count)
        if worker.broken and t.is_scaled_for(worker, queue) and (worker.broken.blobs or uses_tmp) then
            slots = slots + count * worker.slots
        end
    end)
    return slots
end

-- Returns the slots that a job with these options takes on that worker, as job_options_slots counts them.
function t.slots_on(worker, cores, memory)
    local bytes = worker.slot_memory or 0
    return math.max(tonumber(cores or 1), memory and bytes > 0 and math.ceil(memory / bytes) or 1)
end

return t
