#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- demand{horizon, queues}: how many slots each work queue needs. docs/reference/scaling.md explains the
-- rules; hpa/simulator/demand.py has the same ones, and a test compares the two.
-- horizon: seconds in which a backlog is to be worked off. queues: JSON, QUEUE -> ready (messages in its lanes; -1 while
-- the broker is away), bundles (whether it has any), blobs_hang (whether the gateway's blob directory does, unless it
-- has a bucket), in_pod (whether the gateway is); for a pool also pool (its name) and size (slots and slot_memory of a
-- worker), if declared.
-- Returns ok{data}, JSON: QUEUE -> the fields of `Demand` in api/openapi/schemas.c, `replaced` if `slots`
-- includes some in place of workers with a broken disk, `added` if it includes some for dead nodes, and `stale` if its
-- one slot is only for so many stale messages. The simulator has none of these. If `queues` has the built-in kinds,
-- the entry `builtin` is for all of them together.
--
-- Sums are extrapolated from samples of the records, so that no transition has to keep them.
--
--   work:backlog:QUEUE  since when every call has found work waiting; expires a minute after the last call
--   work:ended:KIND     "TIME COUNTS": the counters of ended attempts, and when a call found them changed; expires alike
--   work:ended:pool:NAME   the same for a pool
local NEWEST, SAMPLE, RUNNING_SAMPLE = 128, 64, 512
local WINDOW_SHARE, BINS = 0.4, 9 -- arrivals are counted over this share of the horizon, in so many intervals
local SMALL_S, SMALL_USUAL_S = 0.005, 0.0001 -- of a job in a bundle: WORK_US_MAX and TINY_US in bundler.c
local OVERHEAD_S = 0.1 -- a running job that is younger says nothing about its estimate
local STANDBY_S = 15 -- the period of the HPA: a job between two of its polls counts at the second one
local REPLACED_WORKERS = 3 -- with a broken disk, even if the work needs fewer
local horizon, now = tonumber(request.horizon), clock()
local window_ms = math.floor(1000 * horizon * WINDOW_SHARE)
local recent = now - window_ms

-- ---- jobs ----

-- Returns the rank of the first member with a score from `from` to below `to`, and their number.
local function ranks(key, from, to)
    from, to = string.format('%d', from), string.format('(%d', to)
    return call('ZCOUNT', key, '-inf', '(' .. from), call('ZCOUNT', key, from, to)
end

-- Calls visit(id, weight, score) for at most `most` of these members. They are spread evenly, but differ from call to
-- call and have no fixed step, which could always skip one sort of jobs.
local function sample_evenly(key, first, count, most, visit)
    local taken = math.min(count, most)
    for i = 0, taken - 1 do
        local start = math.floor(i * count / taken)
        local weight = math.floor((i + 1) * count / taken) - start
        local rank = first + start + math.floor((i + now % 1000) * 0.618034 % 1 * weight)
        local member = call('ZRANGE', key, rank, rank, 'WITHSCORES')
        visit(member[1], weight, member[2])
    end
end

-- Visits the newest members, and samples of ever larger parts before them, so that a few new jobs do not vanish behind
-- a long backlog. Returns the number of members.
local function sample(key, from, to, visit)
    local first, count = ranks(key, from, to)
    local left, size, most = count, NEWEST, NEWEST
    while left > 0 do
        local part = math.min(left, size)
        sample_evenly(key, first + left - part, part, most, visit)
        left, size, most = left - part, size * 8, SAMPLE
    end
    return count
end

-- The client of an open group may have more work than it has sent: it waits for ends before it sends more.
local open = {}
local function expects_more(group)
    if open[group] == nil then
        local s = call('HMGET', 'set:' .. group, 'created', 'closed', 'size', 'accepted')
        open[group] = s[1] and not s[2] and (not s[3] or (tonumber(s[4]) or 0) < tonumber(s[3]))
    end
    return open[group]
end

-- Returns a job's share of the slots that stay free on a worker which is full of such jobs: 7 for 9 slots of 16.
-- It is 0 unless the workers' size is declared.
local function padding_of(k, slots)
    return k.size and slots < k.size.slots and k.size.slots / math.floor(k.size.slots / slots) - slots or 0
end

-- Returns what the sums need of a job. k: its queue. `seconds` is nil if its length is unknown or is not to be used.
local function read_job(k, id)
    local r = call('HMGET', 'job:' .. id, 'estimate', 'history', 'cores', 'memory', 'sender', 'group', 'created',
                   'owner', 'total', 'parent', 'params0', 'errors', 'alone')
    local job = {seconds = lengths.expected(r[1], r[2]), class = r[2] or '', sender = r[5] or '', owner = r[8],
                 slots = supply.slots_on(k.worker, r[3], r[4]), created = tonumber(r[7]) or 0,
                 total = tonumber(r[9]), is_tile = r[10], is_alone = r[13]}
    job.slots = job.is_alone and math.max(job.slots, tonumber(k.worker.slots) or 1) or job.slots
    job.padding = padding_of(k, job.slots)
    if k.bundles and not (r[1] or r[2] or r[10] or r[11] or r[12]) then -- only small bundled jobs have none of these
        job.seconds = k.small_seconds
    end
    local is_small = job.seconds and not r[2] and job.seconds <= SMALL_S -- limited by the client, not by workers
    if r[6] and not is_small and expects_more(r[6]) then
        job.seconds = nil
    end
    return job
end

-- ---- sums; each sender with a slot limit has its own ----
-- Slots: running, waiting; unknown (of jobs without `seconds`); held (that running jobs do not free in time);
-- largest (of one waiting job). Slot seconds: work, new_work (due in time); backlog (of all waiting jobs); bins.
-- All but running, waiting and backlog include padding. step: the slots of each job if they are alike, else 1.

local function sums_of(k, sender)
    if not k.by_sender[sender] then
        local limit = sender ~= '' and tonumber(call('HGET', 'slot-limits', sender))
        local sums = not limit and k.all[1]
        if not sums then
            sums = {sender = sender, limit = limit, running = 0, waiting = 0, unknown = 0, work = 0, new_work = 0,
                    backlog = 0, held = 0, largest = 0, running_padded = 0, waiting_padded = 0, bins = {}}
            table.insert(k.all, sums)
        end
        k.by_sender[sender] = sums
    end
    return k.by_sender[sender]
end

-- Adds a job to `running` or `waiting`. Returns its sender's sums, and its weighted slots with padding.
local function add_slots(k, job, weight, state, padded_state)
    local sums, slots = sums_of(k, job.sender), weight * (job.slots + job.padding)
    sums[state], sums[padded_state] = sums[state] + weight * job.slots, sums[padded_state] + slots
    sums.step = (sums.step or job.slots) == job.slots and job.slots or 1
    return sums, slots
end

-- Returns the job's length, corrected by the running jobs of its class.
local function length_of(k, job)
    return job.seconds * (k.factors[job.class] or 1)
end

-- More workers of the same size would not help a job that is too large for one.
local function fits(k, job)
    return job.slots <= (tonumber(k.worker.slots) or math.huge)
end

local function has_just_arrived(job)
    return job.created > recent and not job.is_tile and not job.total
end

local function add_arrival(k, job, weight)
    if job.seconds and has_just_arrived(job) and fits(k, job) then
        local bins = sums_of(k, job.sender).bins
        local bin = math.max(1, math.min(BINS, math.ceil((job.created - recent) / window_ms * BINS)))
        local slots = weight * (job.slots + padding_of(k, job.slots))
        bins[bin] = (bins[bin] or 0) + slots * math.min(length_of(k, job), horizon)
    end
end

local function add_waiting(k, job, weight)
    if not fits(k, job) then
        k.too_large = k.too_large + weight
        return
    end
    local sums, slots = add_slots(k, job, weight, 'waiting', 'waiting_padded')
    sums.largest = math.max(sums.largest, job.slots + job.padding)
    if job.seconds then
        sums.backlog = sums.backlog + weight * job.slots * length_of(k, job)
        sums.work = sums.work + slots * math.min(length_of(k, job), k.within)
    else
        sums.unknown = sums.unknown + slots
    end
end

-- A job keeps its slots for the rest of its length; beyond that length, for as long again as it is overdue. The rest of
-- a job that has just arrived is kept apart, because the arrivals include it.
local function add_running(k, job, weight)
    local sums, slots = add_slots(k, job, weight, 'running', 'running_padded')
    if not job.seconds then
        sums.unknown, sums.held = sums.unknown + slots, sums.held + slots
        return
    end
    local sum = has_just_arrived(job) and 'new_work' or 'work'
    local rest = slots * math.min(math.abs(length_of(k, job) - job.elapsed), k.within)
    -- The correction follows the only running job of a class, which would never be overdue by the corrected length.
    local overdue = slots * math.min(job.elapsed * job.share - job.seconds, k.within)
    sums[sum], sums.held = sums[sum] + rest, sums.held + math.max(rest, overdue) / k.within
    add_arrival(k, job, weight)
end

-- Only some tiles of a product are queued at a time. The product itself has a slot while a worker splits or joins it.
local function add_product(k, job)
    local unreleased = job.total - call('HLEN', 'sealed:' .. job.id) - call('SCARD', 'open:' .. job.id)
    if unreleased > 0 and not k.is_paused then
        job.seconds = job.seconds and job.seconds / job.total
        add_waiting(k, job, unreleased * job.weight)
    end
    if job.owner then
        add_running(k, {slots = 1, padding = 0, sender = job.sender}, job.weight)
    end
end

-- ---- one queue ----

-- Returns a sample of the running jobs, with id, weight, elapsed and share. The jobs of a SIMD pass share a slot, and
-- its time.
local function read_running(k)
    local first, count = ranks(k.index, RUNNING, WAITING)
    local jobs, per_owner = {}, {}
    sample_evenly(k.index, first, count, RUNNING_SAMPLE, function(id, weight, score)
        local job = read_job(k, id)
        job.id, job.weight, job.elapsed = id, weight, (now - (score - RUNNING)) / 1000
        if job.is_alone and job.owner then -- its worker may be smaller than the others
            job.slots = census.profile_of((string.gsub(job.owner, '%-%d+$', ''))).slots or job.slots
        end
        per_owner[job.owner or id] = (per_owner[job.owner or id] or 0) + 1
        table.insert(jobs, job)
    end)
    for _, job in ipairs(jobs) do
        job.share = 1 / per_owner[job.owner or job.id]
    end
    return jobs
end

-- Returns by which factor the jobs of each class outlast their estimate. It is the median, so one job that hangs does
-- not change it. The resident's job is left out: it is the only one while the first nodes boot, and may lack CPU.
local function find_factors(running)
    local ratios, factors = {}, {}
    for _, job in ipairs(running) do
        if job.seconds and not job.total and not builtin.runs_on_resident(job) then
            ratios[job.class] = ratios[job.class] or {}
            table.insert(ratios[job.class], job.elapsed * job.share / math.max(job.seconds, OVERHEAD_S))
        end
    end
    for class, list in pairs(ratios) do
        table.sort(list)
        factors[class] = math.max(1, list[math.ceil(#list / 2)])
    end
    return factors
end

-- Limits the padding of running jobs to the slots that are in fact free on their worker.
local function trim_padding(k, running)
    local workers = {}
    for _, job in ipairs(running) do
        local name = job.owner and string.gsub(job.owner, '%-%d+$', '') or job.id
        local worker = workers[name] or {free = k.size.slots, padding = 0}
        worker.free, worker.padding = math.max(0, worker.free - job.slots), worker.padding + job.padding
        workers[name], job.worker = worker, worker
    end
    for _, job in ipairs(running) do
        if job.worker.padding > job.worker.free then
            job.padding = job.padding * job.worker.free / job.worker.padding
        end
    end
end

local function add_running_jobs(k)
    local running = read_running(k)
    if k.size then
        trim_padding(k, running)
    end
    k.jobs, k.factors = running, find_factors(running)
    for _, job in ipairs(running) do
        if job.total then
            add_product(k, job)
        else
            add_running(k, job, job.weight * job.share)
        end
    end
end

-- Adds pending jobs, retries that are due, and messages without such a record: those of lost workers, of other
-- producers, and all after Redis has lost its data. A few messages are always ahead of their records, and are ignored.
-- So are the stale ones.
local function add_waiting_jobs(k)
    local function visit(id, weight)
        local job = read_job(k, id)
        add_waiting(k, job, weight)
        add_arrival(k, job, weight)
    end
    local count = sample(k.index, 0, recent, visit) + sample(k.index, recent, now + SOON_MS, visit) +
        sample(k.index, WAITING, WAITING + now + SOON_MS, visit)
    local live = k.ready - k.stale
    if live > 2 * count then
        add_waiting(k, {seconds = k.pace, class = '', slots = 1, padding = 0, sender = ''}, live - count)
    end
end

-- Returns the slots that keep up with the arrivals. A single batch is a backlog and not a rate, so the largest bin
-- counts only as much as the second.
local function arriving(bins)
    local sum, first, second = 0, 0, 0
    for _, work in pairs(bins) do
        sum, first, second = sum + work, math.max(first, work), math.max(second, math.min(first, work))
    end
    return (sum - first + second) / (window_ms / 1000)
end

-- Returns a sender's slot limit, plus the padding of the jobs that it allows.
local function padded_limit(s)
    local slots, padded = s.running + s.waiting, s.running_padded + s.waiting_padded
    return padded > slots and (s.limit - s.limit % s.step) * padded / slots or s.limit
end

local function add_up(k)
    local d = {slots = 0, running = 0, waiting = 0, arriving = 0, backlog_seconds = 0, unknown = 0, limited = 0}
    local has_backlog = false
    for _, s in ipairs(k.all) do
        local by_work = s.unknown + math.max(arriving(s.bins), s.new_work / k.within) + s.work / k.within
        -- A job needs all its slots at once, and even the shortest needs more than those that stay in use.
        local least = s.largest > 0 and math.max(s.largest, s.held + (s.largest > 1 and s.largest or 0.001)) or 0
        local slots = math.min(s.running_padded + s.waiting_padded, math.max(by_work, least))
        local allowed = s.limit and math.min(slots, math.max(padded_limit(s), s.largest)) or slots
        has_backlog = has_backlog or s.backlog > 0 and allowed == slots
        for name, value in pairs({slots = math.max(allowed, s.running_padded), running = s.running,
                                  waiting = s.waiting, arriving = arriving(s.bins), backlog_seconds = s.backlog,
                                  unknown = s.unknown, limited = slots - allowed}) do
            d[name] = d[name] + value
        end
    end
    d.too_large = k.too_large -- one worker stays for them: without it, its size would be unknown again
    d.slots = math.max(math.ceil(d.slots - 1e-6), math.min(k.too_large, 1))
    return d, has_backlog
end

-- Returns the seconds in which the backlog is to be worked off. One that outlasts two horizons was underestimated, or
-- is refilled by clients that wait for their jobs. Then the time halves every third of a horizon.
local function time_for_backlog(since)
    local late = since and math.max(0, (now - since) / 1000 - 2 * horizon) or 0
    return horizon * math.max(2 ^ (-3 * late / horizon), 1 / 256)
end

-- Returns a text that changes whenever an attempt ends. A pool has no counters, but each end changes its pace with the
-- worker's next beat, and its running jobs at once.
local function counts_of(queue, k)
    if k.pool then
        return (call('HGET', 'pace', queue .. '|seconds') or 0) .. ' ' .. call('ZCOUNT', k.index, RUNNING, '(' .. WAITING)
    end
    local ends = call('HMGET', 'count', 'completed:' .. queue, 'failed:' .. queue)
    local retries = call('HMGET', 'hist', 'retries:' .. queue .. '|count', 'again:' .. queue .. '|count')
    return table.concat({ends[1] or 0, ends[2] or 0, retries[1] or 0, retries[2] or 0}, ' ')
end

-- Calls visit(id, weight) for a sample of the queue's jobs that were submitted since `from` and ended in this state.
local function sample_ended(k, state, from, visit)
    sample('listed:' .. k.kind, LISTED[state] + from, LISTED[state] + 1e13, function(id, weight)
        if not k.pool or (call('HGET', 'job:' .. id, 'placed') or 'default') == k.pool then
            visit(id, weight)
        end
    end)
end

local function add_ended_arrivals(k)
    sample_ended(k, 'completed', recent, function(id, weight)
        add_arrival(k, read_job(k, id), weight)
    end)
end

local function has_ended(k, state, from)
    if not k.pool then
        return select(2, ranks('listed:' .. k.kind, LISTED[state] + from, LISTED[state] + 1e13)) > 0
    end
    local is_found = false
    sample_ended(k, state, from, function()
        is_found = true
    end)
    return is_found
end

-- Returns whether an attempt has ended lately. Short jobs come and go between two calls, and only the counters show all
-- of them: the indexes have a job under the time of its submit, which may be long before its start. They serve only
-- if there are no earlier counts to compare with. A cancelled job may never have needed a worker.
local function was_active(queue, k)
    local key, counts = 'work:ended:' .. (k.pool and 'pool:' .. k.pool or queue), counts_of(queue, k)
    local from = now - 1000 * math.min(STANDBY_S, horizon)
    local changed, before = string.match(call('GET', key) or '', '^(%d+) (.*)$')
    if not before then
        changed = (has_ended(k, 'completed', from) or has_ended(k, 'failed', from)) and now or 0
    elseif before ~= counts then
        changed = now
    end
    call('SET', key, string.format('%d %s', changed, counts), 'PX', '60000')
    return tonumber(changed) > from
end

-- An autoscaler counts a worker with a broken disk like any other, so it would start none for the jobs that this one
-- passes on. The addition is bounded, because new workers may have the same fault. While the blob directory hangs for
-- the gateway too, they would have it.
local function replace_broken(queue, k, d)
    local broken = d.running + d.waiting > 0 and not k.blobs_hang and supply.broken_slots(queue, k.kind) or 0
    if broken > 0 then
        d.replaced = math.min(broken, math.max(d.slots, REPLACED_WORKERS * (tonumber(k.worker.slots) or 1)))
        d.slots = d.slots + d.replaced
    end
end

-- Without the broker, more workers would not help.
local nodes
local function replace_dead(queue, k, d)
    nodes = nodes or dead_nodes(now)
    local needed = d.running + d.waiting > 0 and k.ready >= 0 and d.slots or 0
    local added = nodes.slots_to_add(queue, needed, tonumber(k.worker.slots))
    d.slots, d.added = d.slots + added, added > 0 and added or nil
end

local function demand_of(queue, k)
    local backlog_key, pace = 'work:backlog:' .. queue, call('HMGET', 'pace', queue .. '|jobs', queue .. '|seconds')
    local since = call('GET', backlog_key)
    k.kind = k.pool and 'run' or queue
    k.index, k.is_paused, k.within = 'ix:' .. queue, call('HEXISTS', 'paused', k.kind) == 1, time_for_backlog(since)
    k.all, k.by_sender, k.worker, k.too_large, k.factors = {}, {}, k.size or {}, 0, {}
    k.pace = tonumber(pace[1] or 0) > 0 and tonumber(pace[2] or 0) > 0 and pace[2] / pace[1] or nil
    k.small_seconds = k.pace and k.pace <= SMALL_S and k.pace or SMALL_USUAL_S
    k.stale = stale.among(queue, k.ready, now)
    sums_of(k, '')
    if k.ready > 0 or call('EXISTS', k.index) == 1 then
        k.worker = k.size or supply.worker_of(queue)
        add_running_jobs(k)
        if not k.is_paused then
            add_waiting_jobs(k)
        end
        add_ended_arrivals(k)
    end
    local d, has_backlog = add_up(k)
    if has_backlog and k.ready >= 0 then -- without the broker, more workers would not help
        call('SET', backlog_key, since or string.format('%d', now), 'PX', '60000')
    elseif since then
        call('DEL', backlog_key)
    end
    replace_broken(queue, k, d)
    if k.in_pod then
        replace_dead(queue, k, d)
    end
    d.standby = was_active(queue, k) and d.slots == 0 and not k.is_paused
    d.slots = d.standby and 1 or d.slots
    if d.slots == 0 and k.stale > 0 and not k.is_paused and not k.pool then -- gateways drop those of a pool
        d.slots, d.stale = 1, k.stale
    end
    d.within_seconds, d.paused = k.within, k.is_paused
    d.workers = tonumber(k.worker.slots) and math.ceil(d.slots / math.max(k.worker.slots, 1))
    return d
end

-- ---- the built-in kinds together ----

-- Returns them as one queue. demands: of each queue.
local function merge_builtin(queues, demands)
    local kinds, has_jobs = {}, false
    for i, name in ipairs(supply.BUILTIN) do
        kinds[i], has_jobs = queues[name], has_jobs or queues[name].jobs
    end
    for _, kind in ipairs(kinds) do
        if has_jobs and not kind.jobs then -- its next jobs will need the same workers
            add_ended_arrivals(kind)
        end
    end
    local k = builtin.merge(kinds, sums_of)
    k.ready, k.blobs_hang, k.in_pod = kinds[1].ready, kinds[1].blobs_hang, kinds[1].in_pod
    k.stale, k.is_active, k.is_paused, k.soonest = 0, false, true, horizon
    for _, name in ipairs(supply.BUILTIN) do
        local d = demands[name]
        k.stale, k.soonest = k.stale + (d.stale or 0), math.min(k.soonest, d.within_seconds)
        k.is_active, k.is_paused = k.is_active or d.standby, k.is_paused and d.paused
    end
    return k
end

-- The sum is rounded once, and one slot stands by for all kinds.
local function demand_of_builtin(k)
    local d = add_up(k)
    k.worker = d.slots > 0 and supply.worker_of('builtin') or {}
    if d.slots == 0 and (k.is_active or k.stale > 0) then
        d.slots, d.standby, d.stale = 1, k.is_active, not k.is_active and k.stale or nil
    end
    d.resident = builtin.provided(k, d.slots)
    d.slots = d.slots - d.resident
    if d.slots > 0 then
        replace_broken('builtin', k, d)
    end
    if k.in_pod then
        replace_dead('builtin', k, d)
    end
    d.within_seconds, d.paused = k.soonest, k.is_paused
    d.workers = tonumber(k.worker.slots) and math.ceil(d.slots / math.max(k.worker.slots, 1))
    return d
end

local queues, all = cjson.decode(request.queues), {}
for queue, k in pairs(queues) do
    all[queue] = demand_of(queue, k)
end
if all.matrix and all.image then
    all.builtin = demand_of_builtin(merge_builtin(queues, all))
end
return {'ok', data = cjson.encode(all)}
