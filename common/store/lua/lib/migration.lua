-- SPDX-License-Identifier: Apache-2.0
-- migration.lua - brings the data of formats 1 to 6 to format 7, while the gateways serve. Those formats may be mixed in
-- one Redis, so each step finds out itself what it has to change. Any gateway continues where another has stopped.
--
--   run_id   also step: the number of the current step; cursor: where that step continues
local RELIST_STEP, UNLIST_STEP, SCAN_STEP = 500, 100, 1000
local t = {}

-- ---- the steps: each takes its cursor, '0' at first, and returns the next one; '0' when it is done ----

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

-- Release 0.1.0 does not write listed:.
local function list_jobs(cursor)
    local rank = zset_ranks.rank_after('jobs', string.match(cursor, '^(%S+) (%S+)$'))
    local jobs = call('ZRANGE', 'jobs', rank, rank + RELIST_STEP - 1, 'WITHSCORES')
    for i = 1, #jobs, 2 do
        relist(jobs[i], jobs[i + 1])
    end
    return #jobs == 2 * RELIST_STEP and jobs[#jobs] .. ' ' .. jobs[#jobs - 1] or '0'
end

-- Release 0.1.0 removes expired jobs from `jobs` only.
local function unlist_expired_jobs()
    local oldest, has_found = call('ZRANGE', 'jobs', 0, 0, 'WITHSCORES')[2] or 1e13 - 1, false
    for _, kind in ipairs(work_queues.kinds()) do
        for _, base in pairs(LISTED) do
            local till = string.format('(%.0f', base + oldest)
            local ids = call('ZRANGEBYSCORE', 'listed:' .. kind, base, till, 'LIMIT', 0, UNLIST_STEP)
            job_lists.unlist(ids)
            has_found = has_found or ids[1] ~= nil
        end
    end
    return has_found and 'more' or '0'
end

-- Release 0.2.0 records no change of a schedule, and releases nothing when it deletes one. So later ones noted in
-- schedule:needs what they had registered.
local function register_schedules()
    local registered, _, us = call('HGETALL', 'schedule:needs'), clock()
    for i = 1, #registered, 2 do
        needs.set('schedule:' .. registered[i], registered[i + 1], nil)
    end
    call('DEL', 'schedule:needs')
    local change = math.max(us, call('ZRANGE', 'schedule:changes', -1, -1, 'WITHSCORES')[2] or 0)
    for i, id in ipairs(call('ZRANGE', 'schedules', 0, -1)) do
        needs.set('schedule:' .. id, call('HGET', 'schedule:' .. id, 'needs') or '', '+inf')
        call('ZADD', 'schedule:changes', 'NX', string.format('%d', change + i), id)
    end
    return '0'
end

-- The job's own index may have an earlier score of it, or a later one from after the fence.
local function move_to_own_index(id, queue, score)
    local state, placed = unpack(call('HMGET', 'job:' .. id, 'state', 'placed'))
    local own = queue_of('run', placed)
    if own == queue and not (placed and is_end(state)) then
        return
    end
    call('ZREM', 'ix:' .. queue, id)
    local other = tonumber(call('ZSCORE', 'ix:' .. own, id) or nil)
    local other_state = other and (other < RUNNING and 'pending' or other < WAITING and 'in-progress' or 'retrying')
    if state and not is_end(state) and other_state ~= state then
        call('ZADD', 'ix:' .. own, score, id)
    end
end

-- Release 0.3.0 ends, retries and claims a pool's job as if it were in ix:run. cursor: a queue, and a cursor of ZSCAN.
local function correct_pool_indexes(cursor)
    if call('EXISTS', 'work:pools') == 0 then
        return '0'
    end
    local queue, from = string.match(cursor == '0' and 'run 0' or cursor, '^(%S+) (%d+)$')
    local to, entries = unpack(call('ZSCAN', 'ix:' .. queue, from, 'COUNT', RELIST_STEP))
    for i = 1, #entries, 2 do
        move_to_own_index(entries[i], queue, entries[i + 1])
    end
    if to ~= '0' then
        return queue .. ' ' .. to
    end
    for _, other in ipairs(work_queues.all('run')) do
        if other > queue then
            return other .. ' 0'
        end
    end
    return '0'
end

-- Release 0.5.0 leaves expired jobs in work:pulled.
local function forget_expired_pulls(cursor)
    local to, entries = unpack(call('ZSCAN', 'work:pulled', cursor, 'COUNT', SCAN_STEP))
    for i = 1, #entries, 2 do
        if call('EXISTS', 'job:' .. entries[i]) == 0 then
            call('ZREM', 'work:pulled', entries[i])
        end
    end
    return to
end

-- Release 0.1.0 has no index of groups.
local function list_groups(cursor)
    local to, keys = unpack(call('SCAN', cursor, 'MATCH', 'set:*', 'COUNT', SCAN_STEP, 'TYPE', 'hash'))
    for _, key in ipairs(keys) do
        local created = tonumber(call('HGET', key, 'created') or nil)
        if created then
            call('ZADD', 'groups', 'NX', created, string.sub(key, #'set:' + 1))
        end
    end
    return to
end

local STEPS = {list_jobs, unlist_expired_jobs, register_schedules, correct_pool_indexes, forget_expired_pulls, list_groups}

-- ---- the task `migrate` ----

-- Releases after 0.1.0 counted in `unlisted` the ended jobs that have rightly left listed:.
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

function t.begin()
    call('HSET', 'run_id', 'step', lacks_listed_jobs() and 1 or 2, 'cursor', 0)
    call('DEL', 'unlisted', 'work:list', 'work:pools:cursors')
    call('ZREM', 'works', 'list')
    call('ZADD', 'works', 0, 'migrate')
end

-- A cursor of SCAN is valid only in the Redis process that gave it.
function t.repeat_step()
    if call('HEXISTS', 'run_id', 'step') == 1 then
        call('HSET', 'run_id', 'cursor', 0)
    end
end

-- Returns whether listed: still lacks jobs.
function t.is_relisting()
    return call('HGET', 'run_id', 'step') == '1'
end

-- Continues the current step, and saves the cursor with its changes. Returns whether there is more to do.
function t.continue()
    local step, cursor = unpack(call('HMGET', 'run_id', 'step', 'cursor'))
    cursor = STEPS[tonumber(step)](cursor)
    step = step + (cursor == '0' and 1 or 0)
    if STEPS[step] then
        call('HSET', 'run_id', 'step', step, 'cursor', cursor)
    else
        call('HDEL', 'run_id', 'step', 'cursor')
    end
    return STEPS[step] ~= nil
end

return t
