-- SPDX-License-Identifier: Apache-2.0
-- outbox_entries.lua - the index of the outbox, and its sum of bytes.
local t = {}

-- Adds a message to the outbox; the caller has written ob:ID.
function t.add(id, now)
    call('ZADD', 'outbox', now, id)
    call('INCRBY', 'outbox:bytes', call('STRLEN', 'ob:' .. id))
end

function t.drop(id)
    local bytes = call('STRLEN', 'ob:' .. id)
    call('DEL', 'ob:' .. id)
    call('ZREM', 'outbox', id)
    if call('EXISTS', 'outbox') == 0 then
        call('DEL', 'outbox:bytes')
    else
        call('DECRBY', 'outbox:bytes', bytes)
    end
end

return t
