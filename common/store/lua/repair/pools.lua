#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- pools(epoch, queue, ..): checks the next entries in the index of each pool. Release 0.3.0 ends, retries and claims
-- a pool's job as if it were in ix:run, and no newer script may ever see that job again.
-- queue: those of the caller's pools. Returns ok and JSON:
--   repaired     entries that were wrong
--   undeclared   POOL -> live jobs and workers, for each other pool that has some
--
--   work:pools:cursors   hash QUEUE -> the rank of the next entry to check
local STEP = 600 -- entries in one call, of all indexes together
local CURSORS = 'work:pools:cursors'
local queues, is_declared, undeclared, repaired = work_queues.all('run'), {run = true}, {}, 0

local function pool_of(queue)
    return string.match(queue, '^run%-(.*)$')
end

for i = 2, #ARGV do
    is_declared[ARGV[i]] = true
    call('SADD', 'work:pools', pool_of(ARGV[i])) -- from now on, workers ask a gateway to place a job that is too large
end

local function repair(queue, count)
    local from, before = tonumber(call('HGET', CURSORS, queue)) or 0, repaired
    local ids = call('ZRANGE', 'ix:' .. queue, from, from + count - 1)
    for _, id in ipairs(ids) do
        local state, placed = unpack(call('HMGET', 'job:' .. id, 'state', 'placed'))
        if queue_of('run', placed) ~= queue or placed and is_end(state) then
            work_queues.reindex(id, queue)
            repaired = repaired + 1
        end
    end
    local to = #ids == count and from + count - (repaired - before) or 0
    if to ~= from then
        call('HSET', CURSORS, queue, to)
    end
end

local function note_use(queue, what, count)
    if count > 0 and not is_declared[queue] then
        local pool = pool_of(queue)
        undeclared[pool] = undeclared[pool] or {jobs = 0, workers = 0}
        undeclared[pool][what] = undeclared[pool][what] + count
    end
end

for _, queue in ipairs(#queues > 1 and queues or {}) do
    repair(queue, math.ceil(STEP / #queues))
    note_use(queue, 'jobs', call('ZCARD', 'ix:' .. queue))
end
for _, offer in ipairs(offers.all((clock()))) do
    note_use(queue_of('run', offer.pool), 'workers', offer.count)
end
return {'ok', cjson.encode({repaired = repaired, undeclared = undeclared})}
