-- SPDX-License-Identifier: Apache-2.0
-- archives.lua - the list of the blobs that hold the output of ended jobs (output_archive.lua).
--
--   said-kept:CLASS  zset of the archives' NAME|BYTES, by creation. CLASS: `completed`, or `other`
local t = {}

function t.sum()
    return tonumber(call('HGET', 'said:bytes', 'kept')) or 0
end

function t.add(class, name, bytes, keep_ms)
    call('ZADD', 'said-kept:' .. class, now_ms(), name .. '|' .. bytes)
    call('HINCRBY', 'said:bytes', 'kept', bytes)
    call('ZADD', 'blob:' .. name, now_ms() + keep_ms, 'said')
    call('PEXPIRE', 'blob:' .. name, keep_ms)
end

-- Moves the oldest archive that was made by `till` to `spent`, first those of completed jobs. Returns its name, or
-- nil if there is none.
function t.drop_oldest(till)
    for _, key in ipairs({'said-kept:completed', 'said-kept:other'}) do
        local first = call('ZRANGEBYSCORE', key, '-inf', till, 'LIMIT', 0, 1)[1]
        if first then
            local name, bytes = string.match(first, '^(.-)|(%d+)$')
            call('ZREM', key, first)
            call('HINCRBY', 'said:bytes', 'kept', -bytes)
            call('DEL', 'blob:' .. name)
            call('ZADD', 'spent', now_ms(), name)
            return name
        end
    end
end

return t
