#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: fetched rare
-- overdue(epoch, name, retention[, is_short[, fetched_max]]): the leader puts retrying jobs that are more
-- than 60 s late, whose rung message was thus lost, into the outbox: again each
-- 60 s while they stay so. It also forgets what expired
-- without being pulled or retried, and what is listed no longer. is_short: 1: Redis' memory is; then fetched results go,
-- and records whose results were removed. fetched_max: bytes of all fetched results (fetched.lua).
-- Answers ok, or ok and 1: it is worth to go on at once.
if not call('SET', 'leader', ARGV[2], 'NX', 'PX', 3000) then
    if call('GET', 'leader') ~= ARGV[2] then
        return 'ok'
    end
    call('PEXPIRE', 'leader', 3000)
end
local now = clock()
call('ZREMRANGEBYSCORE', 'spent', '-inf', now - ARGV[3]) -- no gateway removes them
call('ZREMRANGEBYSCORE', 'fetched', '-inf', now - ARGV[3])

local has_more = ARGV[5] and fetched().trim(tonumber(ARGV[5]))
has_more = ARGV[4] == '1' and fetched().free_memory() or has_more
rare().kept_trim(now, 1000)
for _, kind in ipairs(rare().kinds()) do
    local index = 'ix:' .. kind
    local is_paused = call('HEXISTS', 'paused', kind) == 1 -- then their messages wait in the queue
    for _, id in ipairs(is_paused and {} or call('ZRANGEBYSCORE', index, WAITING, WAITING + now - 60000, 'LIMIT', 0, 100)) do
        if call('EXISTS', 'ob:' .. id) == 0 and call('COPY', 'in:' .. id, 'ob:' .. id) == 1 then
            rare().outbox_add(id, now)
        end
        call('ZADD', index, WAITING + now, id)
    end
    call('ZREMRANGEBYSCORE', 'done:' .. kind, '-inf', now - ARGV[3])
end
rare().unlist_old(100)
return (rare().jobs_trim(now, ARGV[3], 1000) or has_more) and {'ok', 1} or 'ok'
