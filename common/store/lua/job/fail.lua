#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- fail(epoch, id, fence, claimed, born, retention, class, code, detail, wait_ms, losses_max, kept_max, packed
-- [, answer]): ends an attempt without a result, and returns retrying or failed. class: permanent, transient or loss.
-- A loss after a new checkpoint is not counted. kept_max limits the inputs of failed jobs, not of retrying ones.
-- A replay passes its first answer: a failed job has no message left, so lost counters must not make it retry.
local id, retention, class = ARGV[2], ARGV[6], ARGV[7]
local key = 'job:' .. id
local job, refusal = transition.hold(id, ARGV[3], ARGV[4], ARGV[5])
if not job then
    return refusal
end
local state, kind = job.state, job.kind
if state == 'failed' or state == 'retrying' then
    return state
end
if state ~= 'in-progress' then
    return 'stale'
end
local spent = call('HMGET', key, 'errors', 'losses', 'max', 'marker')
local errors, losses = tonumber(spent[1]) or 0, tonumber(spent[2]) or 0
local code, is_final = ARGV[8], class == 'permanent' or ARGV[14] == 'failed'
if class == 'transient' then
    errors = errors + 1
    is_final = is_final or errors >= tonumber(spent[3])
elseif class == 'loss' then
    local has_advanced = spent[4] == ARGV[3]
    losses = has_advanced and losses or losses + 1
    call('HINCRBY', 'hist', 'losses:' .. kind .. '|count', 1)
    is_final = is_final or not has_advanced and losses > tonumber(ARGV[11])
    code = is_final and 'lost' or code
end
local now, detail = clock(), attempt_records.with_cause(ARGV[9], ARGV[5])
attempt_records.record_try(id, now, code, detail, ARGV[5])
if not is_final then
    transition.back_off(job, now + ARGV[10], ARGV[13], 'errors', errors, 'losses', losses, 'code', code,
                        'detail', detail)
    return 'retrying'
end
local is_tile = job.ties and call('HEXISTS', key, 'parent') == 1 -- only its parent can be retried
transition.fail(job, now, retention, code, detail, not is_tile and ARGV[13], ARGV[12], 'errors', errors,
                'losses', losses)
if is_tile then
    tiles.on_failed(id, code, detail, retention, ARGV[12])
end
return 'failed'
