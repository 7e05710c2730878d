#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- why{id}: the data that explains a job's state. Returns ok{record, data}, or gone. data is JSON:
--   now       ms
--   ahead     jobs of its work queue that start before it, if it is pending
--   limit     its sender's slot limit, 0 for none; taken: the sender's slots in use
--   is_held   1 if its message is in the outbox
--   suspect   1 if its message seems lost; 2 if there is no copy of it either
--   queues    QUEUE -> pending, running, paused (since when); jobs and seconds of recent runs, from beat.lua
--   overdue   WORKER -> slots whose jobs have run far longer than the forecast assumes
--   unfit     why a worker has just passed on a job of the same program, or ''
--   holder    the worker that has lately reserved slots for it, or ''; holder_jobs: what runs there, as in its beat
--   workers   as in stats.lua
local key, id, now = 'job:' .. request.id, request.id, (clock())
local state, kind, sender, priority, placed =
    unpack(call('HMGET', key, 'state', 'kind', 'sender', 'priority', 'placed'))
if not state or state == 'unconfirmed' then
    return 'gone'
end

-- Returns the slots that run jobs of a queue, by name: jobs, seconds so far, cores. Parents of tiles use no slot.
local SEEN_MAX = 200
local function slots_at(queue)
    local running = call('ZRANGEBYSCORE', 'ix:' .. queue, RUNNING, '(' .. WAITING, 'WITHSCORES', 'LIMIT', 0, SEEN_MAX)
    local slots = {}
    for i = 1, #running, 2 do
        local o = call('HMGET', 'job:' .. running[i], 'owner', 'total', 'cores')
        if o[1] and not o[2] then
            local slot = slots[o[1]] or {jobs = 0, seconds = 0, cores = tonumber(o[3] or 1)}
            slot.jobs = slot.jobs + 1
            slot.seconds = math.max(slot.seconds, (now - (running[i + 1] - RUNNING)) / 1000)
            slots[o[1]] = slot
        end
    end
    return slots
end

local function mean_of(k)
    return k and k.jobs > 0 and k.seconds / k.jobs or 0
end

-- Counts each running job as half a run with its slot's time so far, so that a slowdown shows early. A slot that has
-- run far longer than `expected` seconds is overdue: its end cannot be predicted.
local OVERDUE_TIMES, OVERDUE_LEAST_S, overdue = 10, 1, {}
local function add_running(k, queue, expected)
    for name, slot in pairs(slots_at(queue)) do
        if slot.seconds > math.max(OVERDUE_LEAST_S, OVERDUE_TIMES * expected * slot.jobs) then
            local worker = string.gsub(name, '%-%d+$', '')
            overdue[worker] = (overdue[worker] or 0) + slot.cores
        end
        if k.jobs > 0 then
            k.jobs, k.seconds = k.jobs + slot.jobs / 2, k.seconds + slot.seconds
        end
    end
end

local queues, workers, own_queue = {}, {}, queue_of(kind, placed)
for _, queue in ipairs(work_queues.all()) do
    local pace = call('HMGET', 'pace', queue .. '|jobs', queue .. '|seconds')
    queues[queue] = {
        pending = call('ZCOUNT', 'ix:' .. queue, 0, now + SOON_MS),
        running = call('ZCOUNT', 'ix:' .. queue, RUNNING, '(' .. WAITING),
        paused = tonumber(call('HGET', 'paused', work_queues.kind_of(queue)) or nil),
        jobs = tonumber(pace[1] or 0),
        seconds = tonumber(pace[2] or 0),
    }
end
local own_mean = mean_of(queues[own_queue]) -- the forecast gives this queue the slots of queues without waiting jobs
for queue, k in pairs(queues) do
    add_running(k, queue, k.pending > 0 and not k.paused and mean_of(k) or own_mean)
end

-- Lanes take turns (lanes.lua): a job waits for the earlier jobs of its lane, and for as many of each other lane,
-- scaled by priority. In a long queue, the lanes' sizes are estimated from the SEEN_MAX jobs before this one.
local TURNS = {high = 100, normal = 10, low = 1}
local function jobs_ahead(queue, lanes)
    local rank, counts, turns = call('ZRANK', 'ix:' .. queue, id) or 0, {}, {}
    if lanes < 2 or rank == 0 then
        return rank
    end
    local seen = call('ZRANGE', 'ix:' .. queue, math.max(0, rank - SEEN_MAX), rank - 1)
    for _, other in ipairs(seen) do
        local o = call('HMGET', 'job:' .. other, 'sender', 'priority')
        local lane = o[1] == sender and (o[2] or 'normal') or ':' .. (o[1] or '')
        counts[lane] = (counts[lane] or 0) + rank / #seen
        turns[lane] = TURNS[lane] and TURNS[lane] / TURNS[priority or 'normal'] or 1
    end
    local own, ahead = counts[priority or 'normal'] or 0, 0
    for lane, count in pairs(counts) do
        ahead = ahead + math.min(count, (turns[lane] > 1 and own + 1 or own) * turns[lane])
    end
    return math.floor(ahead + 0.5)
end

local function lanes_of(queue)
    local count, fields = 0, call('HGETALL', 'lanes:' .. queue)
    for i = 1, #fields, 2 do
        count = count + (string.find(fields[i], '^until:') and tonumber(fields[i + 1]) > now and 1 or 0)
    end
    return count
end

for _, name in ipairs(call('ZRANGE', 'workers', 0, -1)) do
    workers[#workers + 1] = call('GET', 'worker:' .. name) or nil
end
local ahead = state == 'pending' and jobs_ahead(own_queue, lanes_of(own_queue)) or 0
local limit = sender and call('HGET', 'slot-limits', sender)
local is_held = call('EXISTS', 'ob:' .. id)
local suspect = is_held == 0 and enqueued.is_suspect(own_queue, id) and 1 + copies.count_missing({id}) or 0
local holder = call('GET', 'work:unfit:' .. id .. ':held') or ''
local form = '{"holder":%s,"holder_jobs":%s,"unfit":%s,"suspect":%d,' ..
    '"now":%.0f,"ahead":%d,"limit":%d,"taken":%d,"is_held":%d,"queues":%s,"overdue":%s,"workers":[%s]}'
local data = string.format(form, cjson.encode(holder), call('GET', 'slots:' .. holder) or '[]',
                           cjson.encode(call('GET', wants(id).like) or ''), suspect,
                           now, ahead, limit or 0, limit and slots_taken(sender, now).all or 0,
                           is_held, cjson.encode(queues), cjson.encode(overdue), table.concat(workers, ','))
return {'ok', record = call('HGETALL', key), data = data}
