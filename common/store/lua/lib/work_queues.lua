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

-- Leaves a live job of the kind run in the index that its record names, and any other in none. queue: another one
-- whose index may have it. Of two scores, that in ix:run is the newer, since only release 0.3.0 leaves two.
function t.reindex(id, queue)
    local r = call('HMGET', 'job:' .. id, 'state', 'placed')
    local own, score = queue_of('run', r[2]), nil
    for _, name in ipairs({'run', own, queue}) do
        score = score or call('ZSCORE', 'ix:' .. name, id)
        call('ZREM', 'ix:' .. name, id)
    end
    if score and r[1] and not is_end(r[1]) then
        call('ZADD', 'ix:' .. own, score, id)
        if r[2] then
            call('SADD', 'work:pools', r[2])
        end
    end
end

-- Moves a job of the kind run to a pool. The caller sees to its message.
function t.place(id, pool)
    local key = 'job:' .. id
    local before = call('HGET', key, 'placed') or 'default'
    if pool ~= before then
        call('HDEL', key, 'placed', 'blocked')
        if pool ~= 'default' then
            call('HSET', key, 'placed', pool)
        end
    end
    t.reindex(id, queue_of('run', before))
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
