#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: tiles transition
-- accept(epoch, id, msg_epoch[, born]): the broker has confirmed the message; counts the
-- job. A claim may have been faster. A record lost with an older epoch is made again: a worker may
-- have run the job and be lost, too, and then no message comes any more.
local id = ARGV[2]
local key = 'job:' .. id
local r = call('HMGET', key, 'state', 'kind', 'created', 'idem', 'ties')
if not r[1] then
    if ARGV[3] == ARGV[1] then
        return 'gone'
    end
    if ARGV[4] and call('EXISTS', key) == 0 then -- else a mark says that it has ended
        transition.recreate(id, cjson.decode(ARGV[4]))
    end
    return 'ok'
end
if r[1] == 'unconfirmed' then
    transition.accept(id, r[2], r[3], r[4], r[5])
elseif r[5] and ARGV[4] then
    tiles().fill_in(id, ARGV[4])
end
return 'ok'
