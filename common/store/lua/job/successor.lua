#!lua
-- SPDX-License-Identifier: Apache-2.0
-- successor(epoch, id, msg_epoch, born, bound, wait_ms, packed[, 'ok']): the broker takes no message, so a worker puts a
-- successor into the outbox, to be published after wait_ms. After ok, terminal or gone it may ack the old message.
-- Returns full above `bound` bytes, except to a replay ('ok'). Like a claim, it counts a job that is not accepted yet, and
-- recreates a lost record. Refused when memory is full.
local id, packed = ARGV[2], ARGV[7]
local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'created', 'idem', 'ties', 'placed')
local state = r[1]
if is_end(state) then
    return 'terminal'
end
local lost = not state and ARGV[3] ~= ARGV[1] and cjson.decode(ARGV[4])
if not state and not (lost and job_records.may_be_lost(id, ARGV[3], lost)) then
    return 'gone'
end
local old = call('EXISTS', 'ob:' .. id) == 1 and call('ZSCORE', 'outbox', id)
if not old and not ARGV[8] and (tonumber(call('GET', 'outbox:bytes')) or 0) + #packed > tonumber(ARGV[5]) then
    return 'full'
end
if lost then
    transition.recreate(id, lost)
elseif state == 'unconfirmed' then
    transition.accept(id, unpack(r, 2))
end

-- A job needs only one entry. But a relay may have published the old one already, as the very message that is acked next.
-- Reservations end at whole ms, so with this score its outbox_done.lua leaves the entry.
local at = string.format('%.1f', math.floor(math.min(clock() + ARGV[6], tonumber(old) or math.huge)) + 0.5)
if old then
    call('ZADD', 'outbox', at, id)
else
    call('SET', 'ob:' .. id, packed)
    outbox_entries.add(id, at)
end
return 'ok'
