#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare transition
-- drain(epoch, id, fence, claimed, born[, why]): requeues a job without spending an attempt. why `paused`: the job
-- asked to continue from its checkpoint; it started in time, so its deadline is dropped. The fence stays, so that late
-- calls of this owner are recognised. Not replayed: the requeued message finds its old claim and takes it over.
-- why `stopped`: the worker stops, and has interrupted the job. `unfit`: the worker does not fit the job.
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
if ARGV[6] == 'unfit' then -- not an attempt at all: the job keeps its deadline and its place among the waiting jobs
    local times = call('HMGET', key, 'queued', 'not_before', 'created')
    call('HDEL', key, 'cpu', 'peak')
    transition.hand_back(job, math.min(now, tonumber(times[1] or times[2] or times[3]) or now))
    return 'ok'
end
rare().record_try(id, now, ARGV[6] == 'paused' and 'paused' or 'drained', '', ARGV[5])
if ARGV[6] == 'paused' then
    call('HDEL', key, 'deadline')
elseif ARGV[6] == 'stopped' and call('HGET', key, 'marker') ~= ARGV[3] then
    call('HINCRBY', key, 'handed-back', 1)
    call('ZADD', 'listed:handed-back', call('ZSCORE', 'jobs', id) or 0, id)
end
transition.hand_back(job, now)
return 'ok'
