#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups tiles transition
-- accept(epoch, id, msg_epoch[, born]): counts a job whose message the broker has confirmed, unless a claim was first.
-- A record that was lost with an older epoch is recreated: a worker may have run the job and acked its message, and
-- then nothing else would restore it.
local id = ARGV[2]
local key = 'job:' .. id
local r = call('HMGET', key, 'state', 'kind', 'created', 'idem', 'ties', 'replaces')
if not r[1] then
    if ARGV[3] == ARGV[1] then
        return 'gone'
    end
    if ARGV[4] and call('EXISTS', key) == 0 then -- a hash without a state marks a job that has ended
        transition.recreate(id, cjson.decode(ARGV[4]))
    end
    return 'ok'
end
if r[1] == 'unconfirmed' then
    transition.accept(id, r[2], r[3], r[4], r[5])
elseif r[5] then
    if ARGV[4] then
        tiles().fill_in(id, ARGV[4])
    end
    if r[6] then -- the claim of an older worker has counted the job, but knows no `replaces`
        groups().mark_replaced(r[6], id)
    end
end
return 'ok'
