#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- move(epoch, id, fence, claimed, born, copy): the owner has replaced its message with this copy, whose redelivery will
-- show that the owner is lost. Returns ok, or a refusal as renew.lua does. It is never replayed: if Redis loses it, a
-- takeover only waits for the end of the lease.
--
--   job:ID   also moved: FENCE COPY. The field `copy` stays that of the claim, because objects.lua checks it
local job, refusal = transition.hold(ARGV[2], ARGV[3], ARGV[4], ARGV[5])
if not job then
    return refusal
elseif job.state ~= 'in-progress' then
    return 'stale'
end
call('HSET', 'job:' .. job.id, 'moved', ARGV[3] .. ' ' .. ARGV[6])
return 'ok'
