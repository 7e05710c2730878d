#!lua
-- SPDX-License-Identifier: Apache-2.0
-- retry(epoch, id[, fence | 'foreign']): runs a failed job again, through the outbox. A replay passes the fence of the failure that
-- was retried. Refused for a tile: retrying its parent starts a new round for the tiles without a result. Also refused
-- when memory is full. Returns ok or refused with the record, no-input, or gone.
-- foreign: the caller may not run jobs in place, and gets mismatch for one.
local id, is_foreign = ARGV[2], ARGV[3] == 'foreign'
local fence = not is_foreign and ARGV[3]
local key = 'job:' .. id
local job = transition.read(id)
if not job.state or job.state == 'unconfirmed' then
    return 'gone'
end
if job.state ~= 'failed' or fence and fence ~= job.fence or job.ties and call('HEXISTS', key, 'parent') == 1 then
    return {'refused', call('HGETALL', key)}
end
local packed = call('GET', 'in:' .. id)
if not packed then
    return 'no-input'
elseif is_foreign and job.kind == 'run' and in_place.is_message(packed) then
    return 'mismatch'
end
local now = clock()
transition.retry(job, repin(id, packed), now, now)
return {'ok', call('HGETALL', key)}
