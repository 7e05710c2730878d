-- SPDX-License-Identifier: Apache-2.0
-- stale.lua - estimates the stale messages of a work queue: those whose jobs have ended while they waited.
--
-- Without it they look like the messages of a foreign producer, or of records that Redis has lost, which need slots.
-- Nothing reports that a stale message was dropped, so the estimate falls only with the length of the queue.
--
--   work:stale:QUEUE   hash. count: at most so many; till: some may be absent from the queue's length until then
local KEY = 'work:stale:'
local LATE_MS = 60000 -- for the return from a delay queue, or for the queues' leaders after an outage
local t = {}

local function await(queue, from)
    local till = math.max(call('HGET', KEY .. queue, 'till') or 0, from + LATE_MS)
    call('HSET', KEY .. queue, 'till', string.format('%d', till))
end

-- due: of a retry, whose message is in a delay queue until then.
function t.add(queue, due)
    call('HINCRBY', KEY .. queue, 'count', 1)
    if due then
        await(queue, due)
    end
end

-- Returns how many of the `ready` messages are stale. ready: -1 while the broker is away.
function t.among(queue, ready, now)
    local count, till = unpack(call('HMGET', KEY .. queue, 'count', 'till'))
    if not count then
        return 0
    elseif ready < 0 then
        await(queue, now)
        return 0
    end
    local is_complete = now >= tonumber(till or 0)
    if is_complete and ready == 0 then
        call('DEL', KEY .. queue)
    elseif is_complete and ready < tonumber(count) then
        call('HSET', KEY .. queue, 'count', ready)
    end
    return math.min(count, ready)
end

return t
