-- SPDX-License-Identifier: Apache-2.0
-- job_results.lua - passes the end and the result of a job to others: later jobs, subscribers, callbacks and pulls.
local t = {}

-- Returns a job's result as input for another job: {bytes, blob or text}; or nil and the reason.
function t.result_of(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'fetched', 'total', 'blob', 'bytes', 'out', 'withheld',
                   'output_object')
    if r[8] then
        return nil, 'writes its result to ' .. r[8] .. '; use after and input in place of result_of'
    elseif r[3] then
        return nil, 'has its result in tiles'
    elseif r[2] and not r[7] then
        return nil, 'has no result any more: it was deleted, or marked as fetched and then dropped'
    elseif r[1] ~= 'completed' then
        return nil, 'has no result'
    end
    local blob = r[4] or r[7] ~= '' and r[7]
    local text = not blob and (r[6] or call('GET', 'out:' .. id) or '')
    if text and #text ~= tonumber(r[5]) then
        return nil, 'has no result any more: Redis has lost or evicted it'
    end
    return {bytes = r[5], blob = blob, text = text}
end

-- Returns the fences of the results of all tiles, in order; nil unless all are known.
function t.tile_fences(parent)
    local total = tonumber(call('HGET', 'job:' .. parent, 'total'))
    local fences = {}
    if not total or call('HLEN', 'sealed:' .. parent) < total then
        return nil
    end
    for first = 0, total - 1, 1000 do
        local numbers = {}
        for number = first, math.min(first + 999, total - 1) do
            numbers[#numbers + 1] = number
        end
        for _, fence in ipairs(call('HMGET', 'sealed:' .. parent, unpack(numbers))) do
            fences[#fences + 1] = fence
        end
    end
    return fences
end

-- Returns the message for millrace:ended, which saves the subscriber a call: the id, a newline, and a MessagePack
-- array of the epoch, the record and the result if it is short.
function t.notice(id, state)
    local key = 'job:' .. id
    local what = {this_call.epoch, call('HGETALL', key)}
    if state == 'completed' then
        local r = call('HMGET', key, 'blob', 'out', 'bytes')
        what[3] = not r[1] and (r[2] or tonumber(r[3]) <= 4096 and call('GET', 'out:' .. id)) or nil
    end
    return id .. '\n' .. cmsgpack.pack(what)
end

-- Queues the callback of a record (job:ID or set:ID) that has ended.
function t.queue_callback(key)
    call('ZADD', 'callbacks', (clock()), key)
end

-- Returns the key under which a pull's answer is kept for a repeat of its Idempotency-Key, and for how many ms.
function t.batch_key(kind, idem)
    return 'batch:' .. kind .. ':' .. idem, 600000
end

return t
