#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pools{queues}: declares the caller's pools. Returns ok{data}, JSON: POOL -> live jobs and workers, for each
-- other pool that has some.
local is_declared, undeclared = {run = true}, {}

local function pool_of(queue)
    return string.match(queue, '^run%-(.*)$')
end

for _, queue in ipairs(request.queues) do
    is_declared[queue] = true
    call('SADD', 'work:pools', pool_of(queue)) -- from now on, workers ask a gateway to place a job that is too large
end

local function note_use(queue, what, count)
    if count > 0 and not is_declared[queue] then
        local pool = pool_of(queue)
        undeclared[pool] = undeclared[pool] or {jobs = 0, workers = 0}
        undeclared[pool][what] = undeclared[pool][what] + count
    end
end

for _, queue in ipairs(work_queues.all('run')) do
    note_use(queue, 'jobs', call('ZCARD', 'ix:' .. queue))
end
for _, offer in ipairs(offers.all((clock()))) do
    note_use(queue_of('run', offer.pool), 'workers', offer.count)
end
return {'ok', data = cjson.encode(undeclared)}
