-- SPDX-License-Identifier: Apache-2.0
-- formats.lua - the format of the data in Redis, and the step from older ones. Raise CURRENT only if the last release
-- would do harm to the data. Formats 1 to 6 (releases 0.1.0 to 0.6.0) have no number, and may be mixed.
--
-- The fence: those releases read `run_id` as a string before they write anything, and check the epoch in each call. So
-- a new epoch, with `run_id` as a hash, stops them all.
--
--   run_id          hash. id: of the Redis process; format; fenced: the epoch that fenced out older programs;
--                   relisting: 1 while listed: is being rebuilt; score, job: the cursor of that
--   work:takeover   when a gateway paused the kinds for the fence. Its entries in `paused` have that time
local t = {CURRENT = 7}
local UNNUMBERED, KINDS = 6, {'command', 'hash', 'image', 'matrix', 'run', 'spin'}
local PAUSE_MS = 2500 -- two heartbeats, and the cancel of the consumers
local ABANDONED_MS = 30000 -- then an operator may have resumed the kinds
local RELIST_STEP, UNLIST_STEP = 500, 100

-- Returns the format and the run id; nothing for a Redis without data.
function t.stored()
    if call('EXISTS', 'epoch') == 0 then
        return nil
    end
    local r = redis.pcall('HMGET', 'run_id', 'format', 'id')
    if r.err or not r[1] then
        return UNNUMBERED, r.err and call('GET', 'run_id')
    end
    return tonumber(r[1]), r[2]
end

-- ---- the fence ----

local function end_pause()
    local since = call('GET', 'work:takeover')
    for _, kind in ipairs(KINDS) do
        if call('HGET', 'paused', kind) == since then
            call('HDEL', 'paused', kind)
        end
    end
    call('DEL', 'work:takeover')
end

-- An idle worker behind the fence would keep a message in each slot, unless its kinds are paused. Returns whether the
-- workers have had the time to notice that. Any gateway may finish what another one began.
function t.pause_workers()
    local now = clock()
    local age = math.abs(now - (call('GET', 'work:takeover') or 0))
    if age < ABANDONED_MS then
        return age >= PAUSE_MS
    elseif call('ZCOUNT', 'workers', now - BEAT_MS, '+inf') == 0 then
        return true
    end
    end_pause()
    local since = string.format('%d', now + 1) -- later than any operator's pause
    call('SET', 'work:takeover', since)
    for _, kind in ipairs(KINDS) do
        call('HSETNX', 'paused', kind, since)
    end
    return false
end

-- Release 0.1.0 does not write listed:. Later ones counted in `unlisted` the ended jobs that have rightly left it.
local function lacks_listed_jobs()
    for _, kind in ipairs(work_queues.kinds()) do
        for state, base in pairs(LISTED) do
            local listed = call('ZCOUNT', 'listed:' .. kind, base, string.format('(%.0f', base + 1e13))
            local field = state .. ':' .. kind
            if (call('HGET', 'count', field) or 0) - (call('HGET', 'unlisted', field) or 0) ~= listed then
                return true
            end
        end
    end
    return call('EXISTS', 'work:list') == 1
end

-- epoch: the new one, which the caller sets. Starts the task `migrate`.
function t.fence(epoch)
    local must_relist = lacks_listed_jobs()
    end_pause()
    call('DEL', 'run_id', 'unlisted', 'work:list')
    call('HSET', 'run_id', 'fenced', epoch)
    if must_relist then
        call('HSET', 'run_id', 'relisting', 1)
    end
    call('ZREM', 'works', 'list')
    call('ZADD', 'works', 0, 'migrate')
end

-- Returns whether the claim with this fence was made before the fence, so that its worker can no longer end it.
function t.is_fenced(fence)
    return fence < tonumber(call('HGET', 'run_id', 'fenced') or 0)
end

-- ---- the migration ----

function t.is_relisting()
    return call('HEXISTS', 'run_id', 'relisting') == 1
end

-- at: the job's score in `jobs`.
local function relist(id, at)
    local state, kind, placed = unpack(call('HMGET', 'job:' .. id, 'state', 'kind', 'placed'))
    if LISTED[state] then
        call('ZADD', 'listed:' .. kind, string.format('%d', LISTED[state] + at), id)
    elseif state == 'pending' and call('ZSCORE', 'ix:' .. queue_of(kind, placed), id) ~= at then
        call('ZADD', 'listed:' .. kind, at, id)
    elseif state then
        call('ZREM', 'listed:' .. kind, id)
    end
end

local function relist_next()
    local rank = zset_ranks.rank_after('jobs', unpack(call('HMGET', 'run_id', 'score', 'job')))
    local jobs = call('ZRANGE', 'jobs', rank, rank + RELIST_STEP - 1, 'WITHSCORES')
    for i = 1, #jobs, 2 do
        relist(jobs[i], jobs[i + 1])
    end
    if #jobs == 2 * RELIST_STEP then
        call('HSET', 'run_id', 'score', jobs[#jobs], 'job', jobs[#jobs - 1])
    else
        call('HDEL', 'run_id', 'relisting', 'score', 'job')
    end
end

-- Release 0.1.0 removes expired jobs from `jobs` only. Returns whether it has found some.
local function unlist_expired()
    local oldest, has_found = call('ZRANGE', 'jobs', 0, 0, 'WITHSCORES')[2] or 1e13 - 1, false
    for _, kind in ipairs(work_queues.kinds()) do
        for _, base in pairs(LISTED) do
            local till = string.format('(%.0f', base + oldest)
            local ids = call('ZRANGEBYSCORE', 'listed:' .. kind, base, till, 'LIMIT', 0, UNLIST_STEP)
            job_lists.unlist(ids)
            has_found = has_found or ids[1] ~= nil
        end
    end
    return has_found
end

-- Takes one step, and saves the cursor with it. Returns whether there are more.
function t.migrate()
    if t.is_relisting() then
        relist_next()
        return true
    end
    return unlist_expired()
end

return t
