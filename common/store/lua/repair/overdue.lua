#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- overdue(epoch, name, retention[, is_short[, fetched_max]]): periodic cleanup, done by one leading
-- gateway. A retrying job that is over 60 s late is put into the outbox, again every 60 s, unless lost.lua has found
-- enough messages in its queue. Expired jobs leave the indexes. is_short 1: Redis is nearly full, so
-- eviction.lua takes a step.
-- fetched_max: byte limit of all fetched results. Returns ok, with 1 if another call is worthwhile at once.
local LATE_JOBS, OUTBOX_BYTES = 1000, 26214400
local now = clock()
rewind(now)

local function republish_late(queue)
    local index, kind = 'ix:' .. queue, work_queues.kind_of(queue)
    local are_queued = call('HEXISTS', 'paused', kind) + call('HEXISTS', 'work:lost:' .. queue, 'enough') > 0
    local late = are_queued and {} or call('ZRANGEBYSCORE', index, WAITING, WAITING + now - 60000, 'LIMIT', 0, LATE_JOBS)
    for _, id in ipairs(late) do
        if tonumber(call('GET', 'outbox:bytes') or 0) > OUTBOX_BYTES then
            break
        elseif call('EXISTS', 'ob:' .. id) == 0 and call('COPY', 'in:' .. id, 'ob:' .. id) == 1 then
            outbox_entries.add(id, now)
        end
        call('ZADD', index, WAITING + now, id)
    end
end

if not call('SET', 'leader', ARGV[2], 'NX', 'PX', LEADER_MS) then
    if call('GET', 'leader') ~= ARGV[2] then
        return 'ok'
    end
    call('PEXPIRE', 'leader', LEADER_MS)
end
call('ZREMRANGEBYSCORE', 'spent', '-inf', now - ARGV[3]) -- blobs that no gateway has deleted
call('ZREMRANGEBYSCORE', 'fetched', '-inf', now - ARGV[3])

local has_more = ARGV[5] and fetched.trim(tonumber(ARGV[5]))
has_more = ARGV[4] == '1' and eviction.free_memory(evicted.REDIS) or has_more
kept_inputs.trim(now, 1000)
local kinds = work_queues.kinds()
has_more = removed.trim(kinds) or has_more
for _, queue in ipairs(work_queues.all()) do
    republish_late(queue)
end
for _, kind in ipairs(kinds) do
    call('ZREMRANGEBYSCORE', 'done:' .. kind, '-inf', now - ARGV[3])
end
job_lists.groups_trim(100)
return (job_lists.jobs_trim(now, ARGV[3], 1000) or has_more) and {'ok', 1} or 'ok'
