#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- place(epoch, id, born, pool[, refusal, retention, kept_max, packed]): a gateway is about to publish a message of a job
-- of the kind run to a work queue. pool: the one that it has chosen for the message's options; '': the job stays where
-- it is, as does one with a lease or one that may still run in place. refusal: the sender's key no longer permits a
-- pool for the job, which fails with this detail. Answers:
--   ok, placed, pool, memory, memory_max   publish the message to the pool `placed`; '' is the default pool
--   mismatch, and the same                 the record has these options; choose again
--   terminal, gone
local id, now = ARGV[2], (clock())
local state, lease = unpack(call('HMGET', 'job:' .. id, 'state', 'lease'))
if not state or is_end(state) then
    return state and 'terminal' or 'gone'
end
local agrees, placed, pool, memory, memory_max = reconcile(id, cjson.decode(ARGV[3]))
if agrees and (state ~= 'in-progress' or tonumber(lease or 0) <= now and not in_place.may_still_run(id, now)) then
    if ARGV[5] then
        transition.fail(transition.read(id), now, ARGV[6], 'not-allowed', ARGV[5], ARGV[8], ARGV[7])
        return 'terminal'
    elseif ARGV[4] ~= '' then
        work_queues.place(id, ARGV[4])
        placed = ARGV[4] == 'default' and '' or ARGV[4]
    end
end
return {agrees and 'ok' or 'mismatch', placed, pool, memory, memory_max}
