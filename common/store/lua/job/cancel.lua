#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- cancel{id, retention[, seen, kind, created]}: cancels a live job. A single tile is refused, because its parent would
-- never end. A replay passes the epoch of the first call as `seen`: if the record was lost since, a cancelled one is
-- created, so that the job's message does not run. created: the job's; a later submit of a removed job's id is spared.
-- Returns ok{record}, refused{record}, or gone.
local id = request.id
local key = 'job:' .. id
local job = transition.read(id)
local is_replay, created = request.seen and request.seen ~= this_call.epoch, tonumber(request.created)
local may_be_removed = is_replay and (not job.state or created and tonumber(call('HGET', key, 'created')) > created)
if may_be_removed and removed.has(id, {kind = request.kind, created = created or 0}) then
    return 'gone'
elseif is_replay and not job.state then
    transition.create(key, request.kind, (clock()), 1)
    job = transition.read(id)
elseif not job.state or job.state == 'unconfirmed' then
    return 'gone'
end
if is_end(job.state) or job.ties and not request.seen and call('HEXISTS', key, 'parent') == 1 and
    not tiles.is_abandoned(id) then
    return {'refused', record = call('HGETALL', key)}
end
transition.cancel(job, request.retention)
return {'ok', record = call('HGETALL', key)}
