#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- renew(epoch, id, fence, claimed, born, lease_ms, progress, away, retention[, cpu, peak[, marked, mark]]): extends the
-- owner's lease, or cancels an abandoned tile or group member. A parent's progress comes from its tiles instead. cpu,
-- peak: ms and bytes used by the attempt. marked, mark: its last checkpoint.
local id = ARGV[2]
local job, refusal = transition.hold(id, ARGV[3], ARGV[4], ARGV[5])
if not job then
    return refusal
end
if job.state ~= 'in-progress' then
    return 'stale'
end
if job.ties and tiles.is_abandoned(id) then
    transition.cancel(job, ARGV[9])
    return 'cancelled'
end
call('HSET', 'job:' .. id, 'lease', string.format('%d', clock() + ARGV[6]), 'away', ARGV[8])
if ARGV[10] then
    call('HSET', 'job:' .. id, 'cpu', ARGV[10], 'peak', ARGV[11])
end
if ARGV[12] and call('HGET', 'job:' .. id, 'marked') ~= ARGV[12] then
    call('HSET', 'job:' .. id, 'marked', ARGV[12], 'mark', ARGV[13], 'marker', ARGV[3], 'marked_at', (clock()))
    call('HDEL', 'job:' .. id, 'handed-back')
end
if not job.ties or call('HEXISTS', 'job:' .. id, 'total') == 0 then
    call('HSET', 'job:' .. id, 'progress', ARGV[7])
end
return 'ok'
