#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare transition
-- drain(epoch, id, fence, claimed, born[, why]): handed back, the attempt not spent. why: `paused`, by the job itself,
-- to go on from its checkpoint; it has begun in time, so its deadline is no more. The
-- fence stays, so that what this owner still says is known for its own. Not
-- replayed after a Redis loss: the requeued message then finds its old claim and
-- takes it over.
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
    call('HDEL', key, 'owner', 'lease') -- a visit that was not made; the group goes on
    return 'ok'
end
local now = clock()
rare().note_try(id, now, ARGV[6] or 'drained', '', ARGV[5])
if ARGV[6] then
    call('HDEL', key, 'deadline')
end
transition.hand_back(job, now)
return 'ok'
