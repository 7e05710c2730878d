-- SPDX-License-Identifier: Apache-2.0
-- work_queues.lua - the kinds and pools that have had jobs, and the pool of each job.
local t = {}

-- Returns the kinds that have had jobs.
function t.kinds()
    local kinds = {}
    for _, field in ipairs(call('HKEYS', 'count')) do
        kinds[#kinds + 1] = string.match(field, '^accepted:(.*)$')
    end
    return kinds
end

-- Returns the work queues of this kind, or of all kinds that have had jobs. Removed pools are among them.
function t.all(kind)
    local queues = kind and {kind} or t.kinds()
    local pools = (kind or 'run') == 'run' and call('SMEMBERS', 'work:pools') or {}
    table.sort(pools)
    for _, pool in ipairs(pools) do
        queues[#queues + 1] = queue_of('run', pool)
    end
    return queues
end

function t.kind_of(queue)
    return string.match(queue, '^(run)%-') or queue
end

-- Moves a job of the kind run to a pool. The caller sees to its message.
function t.place(id, pool)
    local key = 'job:' .. id
    local before = call('HGET', key, 'placed') or 'default'
    if pool == before then
        return
    end
    call('HDEL', key, 'placed', 'blocked')
    if pool ~= 'default' then
        call('HSET', key, 'placed', pool)
        call('SADD', 'work:pools', pool)
    end
    local score = call('ZSCORE', 'ix:' .. queue_of('run', before), id)
    if score then
        call('ZREM', 'ix:' .. queue_of('run', before), id)
        call('ZADD', 'ix:' .. queue_of('run', pool), score, id)
    end
end

-- A job's memory never shrinks, so a message with more than the record shows a growth that Redis has lost.
-- b: the message's decoded `born`.
function t.restore_growth(id, b)
    local memory = b.options and b.options.memory
    if memory and tonumber(memory) > tonumber(call('HGET', 'job:' .. id, 'memory') or 0) then
        call('HSET', 'job:' .. id, 'memory', memory)
        if b.placed then
            t.place(id, b.placed)
        end
    end
end

return t
