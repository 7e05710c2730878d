#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- job_owners{worker}: what is known of workers apart from their beats, which expire while a worker is paused or
-- cut off. Returns ok{data}, JSON. `owners` maps each worker with a job in progress to whether one of its leases is
-- valid. `is_marked`: `worker` was asked to drain, and has not called leave.lua. `has_beat`: it is listed.
local now, owners = clock(), {}
for _, queue in ipairs(work_queues.all()) do
    for _, id in ipairs(call('ZRANGEBYSCORE', 'ix:' .. queue, RUNNING, '(' .. WAITING)) do
        local slot, lease = unpack(call('HMGET', 'job:' .. id, 'owner', 'lease'))
        local worker = slot and string.match(slot, '^(.+)%-%d+$')
        if worker then
            owners[worker] = owners[worker] or (tonumber(lease) or 0) > now
        end
    end
end
local known = {owners = owners, is_marked = call('EXISTS', 'work:drain:' .. request.worker) == 1,
               has_beat = call('EXISTS', 'worker:' .. request.worker) == 1}
return {'ok', data = cjson.encode(known)}
