-- SPDX-License-Identifier: Apache-2.0
-- uses: census
-- supply.lua - the slots that workers offer, and how many of them a job takes.
supply = function()
    local t = {}
    supply = function()
        return t
    end

    -- Returns the profile or beat of this kind's worker with the most slots, decoded, or {}. Beats are only sampled.
    function t.worker_of(kind)
        local largest, left = {}, 16
        census().each(function(worker)
            for _, served in ipairs(worker.kinds or {}) do
                if served == kind and not worker.drained then
                    largest = (tonumber(worker.slots) or 0) > (tonumber(largest.slots) or -1) and worker or largest
                    left = left - 1
                end
            end
            return left <= 0 and worker.id ~= nil -- a profile has no id
        end, '"' .. kind .. '"')
        return largest
    end

    -- Returns the slots that a job with these options takes on that worker, as job_options_slots counts them.
    function t.slots_on(worker, cores, memory)
        local bytes = worker.slot_memory or 0
        return math.max(tonumber(cores or 1), memory and bytes > 0 and math.ceil(memory / bytes) or 1)
    end

    return t
end
