#!lua
-- SPDX-License-Identifier: Apache-2.0
-- retry{id, is_foreign[, fence]}: runs a failed job again, through the outbox. A replay passes the fence of the failure
-- that was retried. Refused for a tile: retrying its parent starts a new round for the tiles without a result. Also
-- refused when memory is full. Returns ok{record}, refused{record}, no-input, or gone.
-- is_foreign: the caller may not run jobs in place, and gets mismatch for one.
local id, fence = request.id, request.fence
local key = 'job:' .. id
local job = transition.read(id)
if not job.state or job.state == 'unconfirmed' then
    return 'gone'
end
if job.state ~= 'failed' or fence and fence ~= job.fence or job.ties and call('HEXISTS', key, 'parent') == 1 then
    return {'refused', record = call('HGETALL', key)}
end
local packed = call('GET', 'in:' .. id)
if not packed then
    return 'no-input'
elseif request.is_foreign and job.kind == 'run' and in_place.is_message(packed) then
    return 'mismatch'
end
local now = clock()
transition.retry(job, repin(id, packed), now, now)
return {'ok', record = call('HGETALL', key)}
