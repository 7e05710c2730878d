#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- finish(epoch, id, fence, claimed, born, retention, type, with_pull, result[, verified, blob, bytes[, answer]]):
-- completes a job. verified: JSON. blob, bytes: name and size of a result that is a blob, else ''. If blob is 'object',
-- the result is in the output object, which `result` describes. A replay passes its first answer: the result was already
-- accepted, so it wins over a newer claim.
local id, retention, result = ARGV[2], ARGV[6], ARGV[9]
local job, refusal = transition.hold(id, ARGV[3], ARGV[4], ARGV[5], ARGV[13])
if not job then
    return refusal
end
if job.state ~= 'in-progress' then
    return job.state == 'completed' and 'ok' or 'stale'
end
local now = string.format('%d', (clock()))
local verified, blob = ARGV[10] or '', ARGV[11] or ''
if string.find(ARGV[5], '"ended":', 1, true) then -- cheaper than decoding it for every job
    attempt_records.record_report(id, ARGV[5])
end
if job.history then
    lengths.learn(id, job.history, now)
end
if blob == 'object' then
    transition.complete(job, now, retention, nil, verified, 'type', ARGV[7], 'bytes', ARGV[12], 'written', result)
    for number, tile_fence in ipairs(job.ties and job_results.tile_fences(id) or {}) do -- once Redis has surely kept the end
        call('ZADD', 'spent', now + 60000, id .. '-' .. (number - 1) .. '-' .. tile_fence)
    end
elseif blob == '' then
    transition.complete(job, now, retention, result, verified, 'type', ARGV[7], 'bytes', string.format('%d', #result))
else
    transition.complete(job, now, retention, nil, verified, 'type', ARGV[7], 'bytes', ARGV[12], 'blob', blob)
end
if ARGV[8] == '1' and not job.pulled then
    call('ZADD', 'done:' .. job.kind, now, id)
end
if job.ties and job.is_tiled then
    tiles.on_completed(id, ARGV[3], verified, retention)
end
return 'ok'
