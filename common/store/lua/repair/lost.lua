#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare tiles transition
-- lost - finds and settles live jobs whose message is lost.
--
-- lost(epoch, 'look', queues, since, until[, has_pools]): finds jobs that are not in the outbox and have long been
-- pending, or in-progress without a lease. queues: one work queue, or those of all pools, space-separated. Only the
-- latter finds jobs that would fail although their message may be in the queue of another pool.
-- Returns ok and JSON:
--   now        ms
--   jobs       id -> mark, which is unchanged while the job is; the oldest jobs only
--   consumers  the workers' consumers on the queues; -1 if a worker does not report them
--   is_quiet   from `since` until after `until`, workers had no messages of these queues but those of running jobs
-- lost(epoch, 'end', retention, id, mark, ..): no queue or worker has these jobs' messages. Skips a job whose mark has
-- changed. Republishes a job from in:ID, from the field `message`, or from its parent; otherwise fails it. Returns ok
-- and JSON with the lists of ids `again` and `failed`.
local SCAN_MAX = 2000 -- jobs of each state in one call
local PENDING_MS = 30000
local LONG_MS = 60000 -- a job whose lease ended so long ago should have been taken over
local BEAT_MS = 5000 -- a worker without a beat for so long is gone
local now = clock()

-- Returns nil if the job needs no message in the broker, or belongs to another queue.
local function mark_of(id, queue)
    local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'owner', 'lease', 'fence', 'sent', 'placed')
    local is_running = r[1] == 'in-progress'
    if not is_running and r[1] ~= 'pending' or queue_of(r[2], r[7]) ~= queue or
        is_running and r[3] and (tonumber(r[4]) or 0) > now - LONG_MS or call('ZSCORE', 'outbox', id) then
        return nil
    end
    return table.concat({r[1], call('ZSCORE', 'ix:' .. queue, id) or '', r[4] or '', r[5] or '', r[6] or ''}, ' ')
end

-- ---- look ----

local function needs_all_pools(id)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'kind', 'placed', 'memory_max')
    return r[1] == 'run' and (queue_of(r[1], r[2]) ~= 'run' or r[3] ~= false) and
        call('HEXISTS', key, 'message') + call('EXISTS', 'in:' .. id) == 0
end

local function add_jobs(found, queue, queue_count)
    local most = math.ceil(SCAN_MAX / queue_count)
    for _, range in ipairs({{'-inf', now - PENDING_MS}, {RUNNING, RUNNING + now - LONG_MS}}) do
        for _, id in ipairs(call('ZRANGEBYSCORE', 'ix:' .. queue, range[1], range[2], 'LIMIT', 0, most)) do
            local mark = mark_of(id, queue)
            if mark and (ARGV[6] ~= '1' or needs_all_pools(id) == (queue_count > 1)) then
                found[id] = mark
            end
        end
    end
end

-- Reads the workers' beats, whose `queues` has for each queue the consumers and the ms since the last message.
local function ask_workers(queues, since, till)
    local consumers, is_quiet = 0, true
    local beats = call('ZRANGEBYSCORE', 'workers', now - BEAT_MS, '+inf', 'WITHSCORES')
    for i = 1, #beats, 2 do
        local is_json, w = pcall(cjson.decode, call('GET', 'worker:' .. beats[i]) or '')
        if not is_json or type(w) ~= 'table' or type(w.queues) ~= 'table' then
            return -1, false -- a worker of an older release
        end
        for _, name in ipairs(queues) do
            local queue = w.queues[name]
            if queue then
                consumers = consumers + queue.consumers
                is_quiet = is_quiet and beats[i + 1] - queue.quiet_ms <= since and tonumber(beats[i + 1]) > till
            end
        end
    end
    return consumers, is_quiet
end

if ARGV[2] == 'look' then
    local consumers, is_quiet, queues, found = -1, false, {}, {}
    for queue in string.gmatch(ARGV[3], '%S+') do
        queues[#queues + 1] = queue
    end
    for _, queue in ipairs(queues) do
        add_jobs(found, queue, #queues)
    end
    if ARGV[5] ~= '0' then -- the first call only collects the jobs
        consumers, is_quiet = ask_workers(queues, tonumber(ARGV[4]), tonumber(ARGV[5]))
    end
    return {'ok', string.format('{"now":%.0f,"consumers":%d,"is_quiet":%s,"jobs":%s}', now, consumers,
                                tostring(is_quiet), next(found) and cjson.encode(found) or '{}')}
end

-- ---- end ----

-- Recreates a tile from its parent's data. Without that data, the tile waits for the parent's next visit.
local function remake_tile(parent, number)
    if call('HEXISTS', 'group:' .. parent, 'front') == 0 then
        return false
    end
    tiles().make(parent, number)
    return true
end

local again, failed = {}, {}

-- Returns the list in which to report the job, if any.
local function end_lost(id)
    local r = call('HMGET', 'job:' .. id, 'ties', 'parent', 'member', 'message')
    if r[1] and tiles().is_abandoned(id) then
        return transition.cancel(transition.read(id), ARGV[3])
    elseif r[2] then
        return remake_tile(r[2], r[3]) and again
    end
    local packed = call('GET', 'in:' .. id) or r[4]
    if packed then
        call('SET', 'ob:' .. id, packed)
        rare().outbox_add(id, now)
        return again
    end
    transition.fail(transition.read(id), now, ARGV[3], 'message-lost',
                    'no queue and no worker has its message any more, and its input was only there; ' ..
                        'submit the job again')
    return failed
end

for i = 4, #ARGV, 2 do
    local id = ARGV[i]
    local kind, placed = unpack(call('HMGET', 'job:' .. id, 'kind', 'placed'))
    local list = kind and mark_of(id, queue_of(kind, placed)) == ARGV[i + 1] and end_lost(id)
    if list == again then
        call('HINCRBY', 'job:' .. id, 'sent', 1)
    end
    if list then
        list[#list + 1] = id
    end
end
return {'ok', cjson.encode({again = again, failed = failed})}
