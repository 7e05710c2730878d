#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: census supply
-- stats(epoch[, detail]): returns ok and a consistent snapshot of the fleet as JSON. detail is what `workers` has:
-- `beats` (the default), `none`, or `profiles`. The last adds `totals`, but means `beats` if the census is incomplete.
local now = clock()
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
    local index = 'ix:' .. kind
    k.pending = call('ZCOUNT', index, 0, '(' .. RUNNING)
    k.delayed = call('ZCOUNT', index, now + SOON_MS, '(' .. RUNNING) -- pending jobs that may not start yet
    k['in-progress'] = call('ZCOUNT', index, RUNNING, '(' .. WAITING)
    k.retrying = call('ZCOUNT', index, WAITING, '+inf')
    for _, state in ipairs(states) do
        k[state] = k[state] or 0
        jobs[state] = jobs[state] + k[state]
    end
    local oldest = tonumber(call('ZRANGE', index, 0, 0, 'WITHSCORES')[2])
    k.paused = tonumber(call('HGET', 'paused', kind) or nil)
    k.oldest_ms = oldest and oldest < RUNNING and math.max(0, now - oldest) or 0
end
local fields = call('HGETALL', 'hist')
for i = 1, #fields, 2 do
    local name, bucket = string.match(fields[i], '^(.*)|([^|]*)$')
    hist[name] = hist[name] or {}
    hist[name][bucket] = tonumber(fields[i + 1])
end
local reported, totals = {}, ''
if ARGV[2] == 'profiles' and census().is_complete() then
    local count, slots, busy_slots, busy = census().totals()
    totals = string.format(',"totals":{"count":%d,"busy":%d,"slots":%d,"busy_slots":%d}', count, busy, slots, busy_slots)
    workers = census().profiles()
elseif ARGV[2] ~= 'none' then
    reported = call('ZRANGE', 'workers', 0, -1, 'WITHSCORES')
end
for i = 1, #reported, 2 do
    workers[#workers + 1] = call('GET', 'worker:' .. reported[i]) or nil
    beats[reported[i]] = tonumber(reported[i + 1])
end

-- Estimates the slots that the jobs between two scores take, for the metric millrace_slots_wanted. It extrapolates from
-- the first SAMPLE jobs, so that transitions need not keep a sum.
local SAMPLE = 128
local function slots_of(kind, from, to, worker)
    local ids, sum = call('ZRANGEBYSCORE', 'ix:' .. kind, from, '(' .. to, 'LIMIT', 0, SAMPLE), 0
    for _, id in ipairs(ids) do
        sum = sum + supply().slots_on(worker, unpack(call('HMGET', 'job:' .. id, 'cores', 'memory')))
    end
    return math.ceil(sum * call('ZCOUNT', 'ix:' .. kind, from, '(' .. to) / math.max(#ids, 1))
end

for _, kind in ipairs({'command', 'run'}) do
    local k = kinds[kind]
    if k and k.pending + k['in-progress'] > 0 then
        local w = supply().worker_of(kind)
        k.slots = slots_of(kind, RUNNING, WAITING, w) + (k.paused and 0 or slots_of(kind, 0, now + SOON_MS, w))
    end
end
return {'ok', '{"epoch":' .. ARGV[1] .. ',"jobs":' .. cjson.encode(jobs) .. ',"kinds":' .. cjson.encode(kinds) ..
    ',"outbox":{"count":' .. call('ZCARD', 'outbox') .. ',"bytes":' .. (call('GET', 'outbox:bytes') or '0') ..
    '},"workers":[' .. table.concat(workers, ',') .. '],"beats":' .. cjson.encode(beats) .. totals ..
    ',"histograms":' .. cjson.encode(hist) .. '}'}
