-- SPDX-License-Identifier: Apache-2.0
-- reconcile.lua - compares a live job's record with one of its messages in pool and memory.
--
-- The record decides, since the message may be from before the job grew. It takes from the message only what it has
-- lost: a growth, or the options that a record stored by release 0.3.0 lacks.
--
-- reconcile(id, b) takes the message's decoded `born`. It returns whether the message has the record's options, and
-- then placed, pool, memory and memory_max as texts, '' if absent.
return function(id, b)
    local key, options = 'job:' .. id, b.options or {}
    local r = call('HMGET', key, 'kind', 'pool', 'memory_max')
    local pool, memory_max = r[2] or options.pool, r[3] or options.memory_max
    job_records.save_options(key, {pool = not r[2] and pool or nil, memory_max = not r[3] and memory_max or nil})
    if memory_max then
        work_queues.restore_growth(id, b)
    end
    if r[1] == 'run' and pool then
        work_queues.place(id, pool)
    end
    local placed, memory = unpack(call('HMGET', key, 'placed', 'memory'))
    local agrees = options.pool == pool and options.memory_max == memory_max and options.memory == (memory or nil)
    return agrees, b.kind == 'run' and placed or '', pool or '', memory or '', memory_max or ''
end
