#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare tiles transition
-- lost(epoch, 'look', kind, since, until): looks for live jobs of this kind whose message may be
-- lost: for a while they have been pending, or in-progress without a lease, and no outbox entry.
-- Answers ok and JSON:
--   now        ms
--   jobs       id -> mark, the same as long as nothing happens to the job; the oldest ones
--   consumers  that the workers have on the queue, -1 where one does not say it
--   is_quiet   since `since` and until after `until` no worker had a message of this kind but those
--              of jobs that it ran
-- lost(epoch, 'end', retention, id, mark, ..): no queue and no worker has a message of these jobs.
-- Those whose mark is another one by now are left alone. The others are published again if their
-- input is kept: by a split parent (in:ID), by a record whose input is in blobs (`message`), for a
-- member by its parent. Else they fail. Answers ok and JSON: `again` and `failed`, lists of ids.
local LOOK_MAX = 2000 -- jobs of either state that one look reads
local PENDING_MS = 30000
local LONG_MS = 60000 -- a lease that ended so long ago should have been taken over
local BEAT_MS = 5000 -- a worker that has said nothing for so long is gone
local now = clock()

-- nil: it needs no message in the broker.
local function mark_of(id, kind)
    local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'owner', 'lease', 'fence', 'sent')
    local is_running = r[1] == 'in-progress'
    if not is_running and r[1] ~= 'pending' or r[2] ~= kind or
        is_running and r[3] and (tonumber(r[4]) or 0) > now - LONG_MS or call('ZSCORE', 'outbox', id) then
        return nil
    end
    return table.concat({r[1], call('ZSCORE', 'ix:' .. kind, id) or '', r[4] or '', r[5] or '', r[6] or ''}, ' ')
end

-- ---- look ------------------------------------------------------------------------

local function jobs_of(kind)
    local found = {}
    for _, range in ipairs({{'-inf', now - PENDING_MS}, {RUNNING, RUNNING + now - LONG_MS}}) do
        for _, id in ipairs(call('ZRANGEBYSCORE', 'ix:' .. kind, range[1], range[2], 'LIMIT', 0, LOOK_MAX)) do
            found[id] = mark_of(id, kind)
        end
    end
    return next(found) and cjson.encode(found) or '{}'
end

-- What the workers say of themselves: `queues` of their beat has the consumers and for how long (ms) there was no
-- message, by kind.
local function ask_workers(kind, since, till)
    local consumers, is_quiet = 0, true
    local beats = call('ZRANGEBYSCORE', 'workers', now - BEAT_MS, '+inf', 'WITHSCORES')
    for i = 1, #beats, 2 do
        local is_json, w = pcall(cjson.decode, call('GET', 'worker:' .. beats[i]) or '')
        if not is_json or type(w) ~= 'table' or type(w.queues) ~= 'table' then
            return -1, false -- an older one
        end
        local queue = w.queues[kind]
        if queue then
            consumers = consumers + queue.consumers
            is_quiet = is_quiet and beats[i + 1] - queue.quiet_ms <= since and tonumber(beats[i + 1]) > till
        end
    end
    return consumers, is_quiet
end

if ARGV[2] == 'look' then
    local consumers, is_quiet = -1, false
    if ARGV[5] ~= '0' then -- else it is the first look, which only notes the jobs
        consumers, is_quiet = ask_workers(ARGV[3], tonumber(ARGV[4]), tonumber(ARGV[5]))
    end
    return {'ok', string.format('{"now":%.0f,"consumers":%d,"is_quiet":%s,"jobs":%s}', now, consumers,
                                tostring(is_quiet), jobs_of(ARGV[3]))}
end

-- ---- end -------------------------------------------------------------------------

-- A member is made by its parent. Without one that knows how, it waits for the parent's next visit.
local function make_member(parent, number)
    if call('HEXISTS', 'group:' .. parent, 'front') == 0 then
        return false
    end
    tiles().make(parent, number)
    return true
end

local again, failed = {}, {}

-- Returns the list where this is to be told, nil where there is nothing to tell.
local function end_lost(id)
    local r = call('HMGET', 'job:' .. id, 'ties', 'parent', 'member', 'message')
    if r[1] and tiles().is_over(id) then
        return transition.cancel(transition.read(id), ARGV[3])
    elseif r[2] then
        return make_member(r[2], r[3]) and again
    end
    local packed = call('GET', 'in:' .. id) or r[4]
    if packed then
        call('SET', 'ob:' .. id, packed)
        rare().outbox_add(id, now)
        return again
    end
    transition.fail(transition.read(id), now, ARGV[3], 'message-lost',
                    'no queue and no worker has its message any more, and its input was only there; submit the job again')
    return failed
end

for i = 4, #ARGV, 2 do
    local id = ARGV[i]
    local kind = call('HGET', 'job:' .. id, 'kind')
    local list = kind and mark_of(id, kind) == ARGV[i + 1] and end_lost(id)
    if list == again then
        call('HINCRBY', 'job:' .. id, 'sent', 1)
    end
    if list then
        list[#list + 1] = id
    end
end
return {'ok', cjson.encode({again = again, failed = failed})}
