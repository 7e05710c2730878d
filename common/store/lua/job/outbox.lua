#!lua
-- SPDX-License-Identifier: Apache-2.0
-- outbox(epoch, id, msg_epoch, born, bound, packed[, 'new'][, 'ok']): accepts a job without the broker's confirm, and
-- keeps its message for the relay. If the job is already counted, its message is in the outbox or has reached the
-- broker. 'new': the job had no record to create. Returns full above `bound` bytes, except to a replay ('ok'), whose
-- job has had its 202. Refused when memory is full.
local id, packed = ARGV[2], ARGV[6]
local key = 'job:' .. id
local r = call('HMGET', key, 'state', 'kind', 'created', 'idem', 'ties', 'placed')
local state = r[1]
if not state and ARGV[3] == ARGV[1] and not ARGV[7] then
    return 'gone'
end
if state and state ~= 'unconfirmed' then
    tiles.fill_in(id, ARGV[4])
    if ARGV[#ARGV] ~= 'ok' then -- a replay may meet an earlier job with this id
        removed.note_repeat(id, cjson.decode(ARGV[4]).created)
    end
    return 'ok'
elseif not state and ARGV[3] ~= ARGV[1] and removed.has(id, cjson.decode(ARGV[4])) then
    return 'ok'
end
if ARGV[#ARGV] ~= 'ok' and (tonumber(call('GET', 'outbox:bytes')) or 0) + #packed > tonumber(ARGV[5]) then
    return 'full'
end
if not state then
    transition.recreate(id, cjson.decode(ARGV[4]))
else
    transition.accept(id, r[2], r[3], r[4], r[5], r[6])
end
call('SET', 'ob:' .. id, packed)
outbox_entries.add(id, (clock()))
return 'ok'
