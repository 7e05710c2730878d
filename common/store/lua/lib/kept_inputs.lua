-- SPDX-License-Identifier: Apache-2.0
-- kept_inputs.lua - the messages that failed jobs keep for a retry, within a bound.
local t = {}

-- Subtracts n from kept:bytes. An empty `kept` resets the sum.
local function subtract_kept(n)
    if call('EXISTS', 'kept') == 0 then
        call('DEL', 'kept:bytes')
    elseif n > 0 then
        call('DECRBY', 'kept:bytes', n)
    end
end

-- Uncounts up to `count` inputs that have expired, since an expiry runs no script.
function t.trim(now, count)
    local gone = call('ZRANGEBYSCORE', 'kept', '-inf', now, 'LIMIT', 0, count)
    local bytes = 0
    for _, entry in ipairs(gone) do
        bytes = bytes + string.match(entry, '%d+$')
        call('ZREM', 'kept', entry)
    end
    if #gone > 0 then
        subtract_kept(bytes)
    end
end

-- Deletes in:ID and uncounts it.
function t.drop(id)
    local bytes = call('STRLEN', 'in:' .. id)
    call('DEL', 'in:' .. id)
    if bytes > 0 and call('ZREM', 'kept', id .. '|' .. bytes) == 1 then
        subtract_kept(bytes)
    end
end

-- Keeps a failed job's message for a retry, if all kept inputs stay within `bound` bytes. Call drop first.
-- Returns the value for the field `input`. Surplus does not count, because trim_surplus.lua then evicts it.
function t.keep(id, packed, now, retention, bound)
    t.trim(now, 100)
    local used = (call('GET', 'kept:bytes') or 0) - (call('HGET', 'work:surplus:bytes', 'inputs') or 0)
    if used + #packed > tonumber(bound) then
        return 0
    end
    call('SET', 'in:' .. id, packed, 'PX', retention)
    if call('ZADD', 'kept', now + retention, id .. '|' .. #packed) == 1 then
        call('INCRBY', 'kept:bytes', #packed)
    end
    return 1
end

return t
