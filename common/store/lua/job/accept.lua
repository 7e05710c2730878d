#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- accept(epoch, id, msg_epoch[, born]): counts a job whose message the broker has confirmed, unless a claim was first.
-- A record that was lost with an older epoch is recreated: a worker may have run the job and acked its message, and
-- then nothing else would restore it. Calls may be merged.
local function need_blobs(ids, names)
    needs.set_all(ids, names, '+inf')
end

local function flush(ids, placed)
    ids.batch.flush(placed)
end

local function accept_unconfirmed(key, id, kind, created, idem, ties, group, placed)
    if ARGV[2] == id then -- not merged; a batch of one would cost more
        return transition.accept(id, kind, created, idem, ties, placed)
    elseif ties and ties ~= GROUP_ONLY then
        local r = call('HMGET', key, 'blobs', 'delay', 'not_before', 'waits', 'replaces')
        if r[2] or r[3] or r[4] or r[5] then
            return transition.accept(id, kind, created, idem, ties, placed)
        elseif r[1] then
            merged.share('blobs ' .. r[1], id, need_blobs, r[1])
        end
    end
    local ids = merged.share('jobs ' .. queue_of(kind, placed) .. ' ' .. (group or ''), id, flush, placed)
    ids.batch = ids.batch or transition.batch(kind)
    ids.batch.accept(key, id, created, idem, group)
end

local function accept(id, msg_epoch, born)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'state', 'kind', 'created', 'idem', 'ties', 'group', 'placed')
    if not r[1] then
        if msg_epoch == ARGV[1] then
            return 'gone'
        end
        local b = born and call('EXISTS', key) == 0 and cjson.decode(born) -- a hash without a state marks an ended job
        if b and not removed.has(id, b) then
            transition.recreate(id, b)
        end
    elseif r[1] == 'unconfirmed' then
        accept_unconfirmed(key, id, unpack(r, 2))
    elseif r[5] and born and call('HEXISTS', key, 'partial') == 1 then
        tiles.fill_in(id, born)
    end
    return 'ok'
end

return merged.serve_all(ARGV, accept)
