#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- drain(epoch, id, fence, claimed, born[, why]): requeues a job without spending an attempt. why `paused`: the job
-- asked to continue from its checkpoint; it started in time, so its deadline is dropped. The fence stays, so that late
-- calls of this owner are recognised. Not replayed: the requeued message finds its old claim and takes it over.
-- why `stopped`: the worker stops, and has interrupted the job.
-- why `unfit`: the worker does not fit the job. If it has started, a code and a detail follow, and the run is listed.
-- why `grown`, then from, to, detail: the job ran out of memory at `from` bytes, and gets `to`. It too started in time.
-- If `for-slots` follows, `to` counts only for the job's slots.
-- If `born` has `incident`, a name of one line, the record counts a rerun, unless it has that name already.
local id = ARGV[2]
local key = 'job:' .. id
local job, refusal = transition.hold(id, ARGV[3], ARGV[4], ARGV[5])
if not job then
    return refusal
end
if job.state ~= 'in-progress' then
    return job.state == 'pending' and 'ok' or 'stale'
end
if job.ties and call('HEXISTS', key, 'total') == 1 then
    call('HDEL', key, 'owner', 'lease') -- a parent's visit is given up; its tiles keep running
    return 'ok'
end
local now = clock()

local function grow(from, to, detail)
    local r = call('HMGET', key, 'grown', 'started', 'message')
    attempt_records.record_try(id, now, 'out-of-memory', attempt_records.with_cause(detail, ARGV[5]), ARGV[5])
    call('HSET', key, 'memory', to, 'grown', (r[1] or '') .. r[2] .. ' ' .. from .. ' ')
    if ARGV[10] == 'for-slots' then
        call('HSET', key, 'for-slots', to)
    end
    if r[3] then
        call('HSET', key, 'message', messages.with(r[3], {memory = to}))
    end
    call('HDEL', key, 'deadline')
    call('HINCRBY', 'hist', 'grown|count', 1)
end

local function count_rerun(incident)
    local counted = call('HGET', key, 'reruns') or ''
    if not string.find('\n' .. counted, '\n' .. incident .. '\n', 1, true) then
        call('HSET', key, 'reruns', counted .. incident .. '\n')
    end
end

local incident = cjson.decode(ARGV[5]).incident
if incident then
    count_rerun(incident)
end
if ARGV[6] == 'grown' then
    grow(ARGV[7], ARGV[8], ARGV[9])
    transition.hand_back(job, now, true)
    return 'ok'
end
if ARGV[6] == 'unfit' then -- the job keeps its deadline and its place among the waiting jobs
    local times = call('HMGET', key, 'queued', 'not_before', 'created')
    if ARGV[7] then
        attempt_records.record_try(id, now, ARGV[7], attempt_records.with_cause(ARGV[8], ARGV[5]), ARGV[5])
    end
    call('HDEL', key, 'cpu', 'peak')
    transition.hand_back(job, math.min(now, tonumber(times[1] or times[2] or times[3]) or now))
    return 'ok'
end
attempt_records.record_try(id, now, ARGV[6] == 'paused' and 'paused' or 'drained', '', ARGV[5])
if ARGV[6] == 'paused' then
    call('HDEL', key, 'deadline')
elseif ARGV[6] == 'stopped' and call('HGET', key, 'marker') ~= ARGV[3] then
    call('HINCRBY', key, 'handed-back', 1)
    call('ZADD', 'listed:handed-back', call('ZSCORE', 'jobs', id) or 0, id)
end
transition.hand_back(job, now, ARGV[6] or string.find(ARGV[5], '"ended":', 1, true))
return 'ok'
