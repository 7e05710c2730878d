#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- cancel(epoch, id, retention[, seen, kind[, created]]): cancels a live job. A single tile is refused, because its parent would
-- never end. A replay passes the epoch of the first call as `seen`: if the record was lost since, a cancelled one is
-- created, so that the job's message does not run. created: the job's; a later submit of a removed job's id is spared.
-- Returns ok or refused with the record, or gone.
local id = ARGV[2]
local key = 'job:' .. id
local job = transition.read(id)
local is_replay, created = ARGV[4] and ARGV[4] ~= ARGV[1], tonumber(ARGV[6] or nil)
local may_be_removed = is_replay and (not job.state or created and tonumber(call('HGET', key, 'created')) > created)
if may_be_removed and removed.has(id, {kind = ARGV[5], created = created or 0}) then
    return 'gone'
elseif is_replay and not job.state then
    transition.create(key, ARGV[5], (clock()), 1)
    job = transition.read(id)
elseif not job.state or job.state == 'unconfirmed' then
    return 'gone'
end
if is_end(job.state) or job.ties and not ARGV[4] and call('HEXISTS', key, 'parent') == 1 and
    not tiles.is_abandoned(id) then
    return {'refused', call('HGETALL', key)}
end
transition.cancel(job, ARGV[3])
return {'ok', call('HGETALL', key)}
