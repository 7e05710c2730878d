#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- stats{detail, pools}: returns ok{data}, a consistent snapshot of the fleet as JSON. detail is what `workers` has:
-- `beats`, `none`, or `profiles`, which adds `totals`.
-- pools: JSON, NAME -> slots and slot_memory of a worker, or false, for each declared pool.
-- The answer's `pools` has the live jobs and the workers of `default`, and of each pool that is declared or in use.
-- `kinds.run` is their sum, except for `slots`, which is that of `default`. Without pools, no workers are counted.
-- `reclaimable` is the size of the blobs that reclaim.lua may drop.
local now, declared, run_queues = clock(), cjson.decode(request.pools), work_queues.all('run')

-- Adds the live jobs of a work queue to the counts k, and returns them.
local function add_live(k, queue)
    local index = 'ix:' .. queue
    for name, range in pairs({pending = {0, RUNNING}, ['in-progress'] = {RUNNING, WAITING}, retrying = {WAITING, '+inf'},
                              delayed = {now + SOON_MS, RUNNING}}) do -- pending jobs that may not start yet
        k[name] = (k[name] or 0) + call('ZCOUNT', index, range[1], '(' .. range[2])
    end
    local oldest = tonumber(call('ZRANGE', index, 0, 0, 'WITHSCORES')[2])
    k.oldest_ms = math.max(k.oldest_ms or 0, oldest and oldest < RUNNING and now - oldest or 0)
    return k
end

local states = {'accepted', 'pending', 'in-progress', 'retrying', 'completed', 'failed', 'cancelled'}
local kinds, jobs, hist, workers, beats = {}, {}, {}, {}, {} -- beats: worker -> time of its last beat
local counts = call('HGETALL', 'count')
for i = 1, #counts, 2 do
    local state, kind = string.match(counts[i], '^([^:]*):(.*)$')
    kinds[kind] = kinds[kind] or {}
    kinds[kind][state] = tonumber(counts[i + 1])
end
for _, kind in ipairs(call('HKEYS', 'paused')) do
    kinds[kind] = kinds[kind] or {} -- a paused kind may have had no job yet
end
for _, state in ipairs(states) do
    jobs[state] = 0
end
for kind, k in pairs(kinds) do
    for _, queue in ipairs(kind == 'run' and run_queues or {kind}) do
        add_live(k, queue)
    end
    for _, state in ipairs(states) do
        k[state] = k[state] or 0
        jobs[state] = jobs[state] + k[state]
    end
    k.paused = tonumber(call('HGET', 'paused', kind) or nil)
end
local fields = call('HGETALL', 'hist')
for i = 1, #fields, 2 do
    local name, bucket = string.match(fields[i], '^(.*)|([^|]*)$')
    hist[name] = hist[name] or {}
    hist[name][bucket] = tonumber(fields[i + 1])
end
local reported, totals = {}, ''
if request.detail == 'profiles' then
    local count, slots, busy_slots, busy = census.totals()
    totals = string.format(',"totals":{"count":%d,"busy":%d,"slots":%d,"busy_slots":%d}', count, busy, slots, busy_slots)
    workers = census.profiles()
elseif request.detail ~= 'none' then
    reported = call('ZRANGE', 'workers', 0, -1, 'WITHSCORES')
end
for i = 1, #reported, 2 do
    workers[#workers + 1] = call('GET', 'worker:' .. reported[i]) or nil
    beats[reported[i]] = tonumber(reported[i + 1])
end

-- Estimates the slots that the jobs between two scores take, for the metric millrace_slots_wanted. It extrapolates from
-- the first SAMPLE jobs, so that transitions need not keep a sum.
local SAMPLE = 128
local function slots_of(queue, from, to, worker)
    local ids, sum = call('ZRANGEBYSCORE', 'ix:' .. queue, from, '(' .. to, 'LIMIT', 0, SAMPLE), 0
    for _, id in ipairs(ids) do
        sum = sum + supply.slots_on(worker, unpack(call('HMGET', 'job:' .. id, 'cores', 'memory')))
    end
    return math.ceil(sum * call('ZCOUNT', 'ix:' .. queue, from, '(' .. to) / math.max(#ids, 1))
end

local function add_slots_wanted(k, queue, size)
    if k and k.pending + k['in-progress'] > 0 then
        local w = size or supply.worker_of(queue)
        k.slots = slots_of(queue, RUNNING, WAITING, w) + (k.paused and 0 or slots_of(queue, 0, now + SOON_MS, w))
    end
end

local pools = {}
local function pool_named(name)
    if not pools[name] then
        local queue = queue_of('run', name)
        pools[name] = add_live({workers = 0, worker_slots = 0, paused = kinds.run and kinds.run.paused}, queue)
        add_slots_wanted(pools[name], queue, declared[name])
    end
    return pools[name]
end

local function add_workers(worker, count)
    if supply.serves(worker, queue_of('run', worker.pool)) then
        local pool = pool_named(worker.pool or 'default')
        pool.workers, pool.worker_slots = pool.workers + count, pool.worker_slots + count * (tonumber(worker.slots) or 0)
    end
end

local has_pools = next(declared) or #run_queues > 1
if not has_pools and workers[1] then
    census.each_profile(function(worker)
        has_pools = has_pools or worker.pool
    end)
end
if has_pools then
    for _, queue in ipairs(run_queues) do
        pool_named(string.match(queue, '^run%-(.*)') or 'default')
    end
    for name in pairs(declared) do
        pool_named(name)
    end
    census.each_profile(add_workers)
else
    pools.default = kinds.run or {}
    add_slots_wanted(kinds.run, 'run')
end
add_slots_wanted(kinds.command, 'command')
if kinds.run then
    kinds.run.slots = pools.default.slots
end
local reclaimable = fetched.sum('disk') + copies.sum('disk') + (call('HGET', 'work:surplus:bytes', 'disk') or 0)
return {'ok', data = '{"epoch":' .. this_call.epoch .. ',"jobs":' .. cjson.encode(jobs) .. ',"kinds":' .. cjson.encode(kinds) ..
    ',"outbox":{"count":' .. call('ZCARD', 'outbox') .. ',"bytes":' .. (call('GET', 'outbox:bytes') or '0') ..
    '},"workers":[' .. table.concat(workers, ',') .. '],"beats":' .. cjson.encode(beats) .. totals ..
    string.format(',"reclaimable":%.0f', reclaimable) ..
    ',"pools":' .. cjson.encode(pools) .. ',"histograms":' .. cjson.encode(hist) .. '}'}
