#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- idle_slots{kind}: returns ok{idle_slots}, those for this kind per busy worker, rounded up. In a large fleet it
-- samples the workers that reported last.
local SAMPLE = 32
local idle, busy_workers = 0, 0
for _, name in ipairs(call('ZRANGE', 'workers', -SAMPLE, -1)) do
    local is_json, worker = pcall(cjson.decode, call('GET', 'worker:' .. name) or '')
    if is_json and type(worker) == 'table' and type(worker.kinds) == 'table' and worker.draining ~= true then
        for _, kind in ipairs(worker.kinds) do
            if kind == request.kind then
                local busy = tonumber(worker.busy) or 0
                idle = idle + math.max((tonumber(worker.slots) or 0) - busy, 0)
                busy_workers = busy_workers + math.min(busy, 1)
            end
        end
    end
end
return {'ok', idle_slots = math.ceil(idle / math.max(busy_workers, 1))}
