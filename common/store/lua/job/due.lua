#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- due(epoch, id, msg_epoch, born[, packed]): a gateway has a message back from a delay queue. Returns ok if the job is
-- live, and terminal or gone if the message can be dropped. A record that was lost with an older epoch is recreated.
-- packed: the message of a job that waits for others; the job is checked again, in case a notification was lost.
-- With `spare` after it, it is the message of another job, whose spare copy Redis may have lost.
-- The record's `placed`, if any, follows ok.
local id = ARGV[2]
local r = call('HMGET', 'job:' .. id, 'state', 'waits', 'placed')
local state, waits, placed = r[1], r[2], r[3]
if is_end(state) then
    return 'terminal'
elseif not state then
    local b = ARGV[3] ~= ARGV[1] and cjson.decode(ARGV[4])
    if not b or not job_records.may_be_lost(id, ARGV[3], b) then
        return 'gone'
    end
    placed = select(2, transition.recreate(id, b))
    waits = ARGV[5]
end
if ARGV[6] or not ARGV[5] then -- the first message of a job with `after` never reaches a work queue
    enqueued.note(id, (clock()))
end
if ARGV[6] then
    copies.keep(id, ARGV[5])
elseif ARGV[5] and waits and state ~= 'unconfirmed' then
    call('SET', 'in:' .. id, ARGV[5])
    call('HSET', 'job:' .. id, 'input', 1)
    job_waits.request_check(id)
end
return placed and {'ok', placed} or 'ok'
