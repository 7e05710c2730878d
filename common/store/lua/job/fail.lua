#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare tiles transition
-- fail(epoch, id, fence, claimed, born, retention, class, code, detail, wait_ms,
-- losses_max, kept_max, packed[, answer]): the attempt failed. class: permanent,
-- transient, loss. kept_max: bytes of the inputs kept for failed jobs; while
-- retrying the input is kept beyond it, the job needs it. A replay names the
-- answer that it got: a job that has failed for good has
-- no message any more, so that counters that were lost must not let it run again.
-- A loss behind a new checkpoint does not count.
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
local code, is_over = ARGV[8], class == 'permanent' or ARGV[14] == 'failed'
if class == 'transient' then
    errors = errors + 1
    is_over = is_over or errors >= tonumber(spent[3])
elseif class == 'loss' then
    local is_further = spent[4] == ARGV[3]
    losses = is_further and losses or losses + 1
    call('HINCRBY', 'hist', 'losses:' .. kind .. '|count', 1)
    is_over = is_over or not is_further and losses > tonumber(ARGV[11])
    code = is_over and 'lost' or code
end
local now = clock()
rare().note_try(id, now, code, ARGV[9], ARGV[5])
if not is_over then
    transition.back_off(job, now + ARGV[10], ARGV[13], 'errors', errors, 'losses', losses, 'code', code,
                        'detail', ARGV[9])
    return 'retrying'
end
local is_tile = job.ties and call('HEXISTS', key, 'parent') == 1 -- only its parent can be retried
transition.fail(job, now, retention, code, ARGV[9], not is_tile and ARGV[13], ARGV[12], 'errors', errors,
                'losses', losses)
if is_tile then
    tiles().member_failed(id, code, ARGV[9], retention, ARGV[12])
end
return 'failed'
