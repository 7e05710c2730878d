#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare transition
-- due(epoch, id, msg_epoch, born[, packed]): a message has come back from the waiting room. ok: its job has not ended. A
-- record that was lost with an older epoch is made again. terminal, gone: the message is not needed any more. packed: the
-- message, of a job that comes after others: it is looked at again, should a notice have been lost.
local id = ARGV[2]
local r = call('HMGET', 'job:' .. id, 'state', 'waits')
local state, waits = r[1], r[2]
if is_end(state) then
    return 'terminal'
elseif not state and ARGV[3] == ARGV[1] then
    return 'gone'
elseif not state then
    transition.recreate(id, cjson.decode(ARGV[4]))
    waits = ARGV[5]
end
if ARGV[5] and waits and state ~= 'unconfirmed' then
    call('SET', 'in:' .. id, ARGV[5])
    call('HSET', 'job:' .. id, 'input', 1)
    rare().want_look(id)
end
return 'ok'
