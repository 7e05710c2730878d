#!lua
-- SPDX-License-Identifier: Apache-2.0
-- replay(epoch, id, packed[, fence]): decides whether a message from the dead queue may be published again;
-- exists: the job has not ended. gone: it has no record, so the message needs the epoch 0. ok, until, fence: the failed
-- job is retried with this message, which is reserved in the outbox so that the relay publishes it if the caller dies.
-- After a loss of data, pass the fence of the first answer.
-- Refused for a tile, for a completed or cancelled job, and when memory is full.
local id, now = ARGV[2], (clock())
local job = transition.read(id)
local state = job.state
if not state then
    return 'gone'
end
if not is_end(state) then
    return 'exists'
end
if state ~= 'failed' or ARGV[4] and ARGV[4] ~= (job.fence or '0') or
    job.ties and call('HEXISTS', 'job:' .. id, 'parent') == 1 then
    return {'refused', call('HGETALL', 'job:' .. id)}
end
transition.retry(job, ARGV[3], now, now + 10000)
return {'ok', now + 10000, tonumber(job.fence) or 0}
