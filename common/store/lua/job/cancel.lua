#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: tiles transition
-- cancel(epoch, id, retention[, seen, kind]): cancels a live job. A single tile is refused, because its parent would
-- never end. A replay passes the epoch of the first call as `seen`: if the record was lost since, a cancelled one is
-- created, so that the job's message does not run. Returns ok or refused with the record, or gone.
local id = ARGV[2]
local key = 'job:' .. id
local job = transition.read(id)
if not job.state and ARGV[4] and ARGV[4] ~= ARGV[1] then
    transition.create(key, ARGV[5], (clock()), 1)
    job = transition.read(id)
elseif not job.state or job.state == 'unconfirmed' then
    return 'gone'
end
if is_end(job.state) or job.ties and not ARGV[4] and call('HEXISTS', key, 'parent') == 1 and
    not tiles().is_abandoned(id) then
    return {'refused', call('HGETALL', key)}
end
transition.cancel(job, ARGV[3])
return {'ok', call('HGETALL', key)}
