-- SPDX-License-Identifier: Apache-2.0
-- supply.lua - the slots that workers offer, and how many of them a job takes.
supply = function()
    local t = {}
    supply = function()
        return t
    end

    -- Returns the last beat of this kind's worker with the most slots, decoded, or {}. A large fleet is only sampled.
    function t.worker_of(kind)
        local largest, left = {}, 16
        for _, name in ipairs(call('ZRANGE', 'workers', 0, -1)) do
            local text = call('GET', 'worker:' .. name) or ''
            local worker = string.find(text, '"' .. kind .. '"', 1, true) and cjson.decode(text) or {}
            for _, served in ipairs(worker.kinds or {}) do
                if served == kind and not worker.drained then
                    largest = (tonumber(worker.slots) or 0) > (tonumber(largest.slots) or -1) and worker or largest
                    left = left - 1
                end
            end
            if left <= 0 then
                break
            end
        end
        return largest
    end

    -- Returns the slots that a job with these options takes on that worker, as job_options_slots counts them.
    function t.slots_on(worker, cores, memory)
        local bytes = worker.slot_memory or 0
        return math.max(tonumber(cores or 1), memory and bytes > 0 and math.ceil(memory / bytes) or 1)
    end

    return t
end
