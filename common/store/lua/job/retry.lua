#!lua
-- SPDX-License-Identifier: Apache-2.0
-- uses: transition
-- retry(epoch, id[, fence]): a failed job again, through the outbox, with nothing
-- of the failed attempt but its number and its fence. A replay names the fence of
-- the failure it had answered. Of a group the parent is what can be retried: a new
-- round for the members without a result. Refuses when memory is full.
local id = ARGV[2]
local key = 'job:' .. id
local job = transition.read(id)
if not job.state or job.state == 'unconfirmed' then
    return 'gone'
end
if job.state ~= 'failed' or ARGV[3] and ARGV[3] ~= job.fence or job.ties and call('HEXISTS', key, 'parent') == 1 then
    return {'refused', call('HGETALL', key)}
end
local packed = call('GET', 'in:' .. id)
if not packed then
    return 'no-input'
end
local now = clock()
transition.retry(job, packed, now, now)
return {'ok', call('HGETALL', key)}
