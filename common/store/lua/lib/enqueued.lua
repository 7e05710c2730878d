-- SPDX-License-Identifier: Apache-2.0
-- enqueued.lua - when the message of each pending job entered its work queue, and which jobs lost.lua suspects.
--
-- That time is the job's score in ix:, unless the message was published again, passed on, or held up. The score stays
-- then, since clients and scalers take the job's age from it. Such a job is in both of these sets, which expire after a
-- day without a new entry:
--   work:enqueued:QUEUE      zset of ids, by when their messages entered the queue, or will
--   work:enqueued-was:QUEUE  the same ids, by their scores in ix:. An entry with another score there is outdated, and
--                            makes count() too small until prune() has removed it
local AT, WAS = 'work:enqueued:', 'work:enqueued-was:'
local KEPT_MS, ON_TIME_MS, PRUNE_JOBS = 86400000, 2000, 500
local t = {}

-- Notes that the job's message goes to the end of its queue at this time. Does nothing unless the job is pending.
function t.note(id, at)
    local kind, placed = unpack(call('HMGET', 'job:' .. id, 'kind', 'placed'))
    local queue = kind and queue_of(kind, placed)
    local score = queue and call('ZSCORE', 'ix:' .. queue, id)
    if score and score + ON_TIME_MS < at then
        call('ZADD', AT .. queue, at, id)
        call('ZADD', WAS .. queue, score, id)
        call('PEXPIRE', AT .. queue, KEPT_MS)
        call('PEXPIRE', WAS .. queue, KEPT_MS)
    end
end

-- Returns the time of a job, or nil if it is not pending in this queue.
function t.time_of(queue, id)
    local score = call('ZSCORE', 'ix:' .. queue, id)
    if not score or tonumber(score) >= RUNNING then
        return nil
    end
    return tonumber(call('ZSCORE', WAS .. queue, id) == score and call('ZSCORE', AT .. queue, id) or score)
end

-- Counts the pending jobs whose time is `till` or earlier.
function t.count(queue, till)
    return call('ZCOUNT', 'ix:' .. queue, '-inf', till) - call('ZCOUNT', WAS .. queue, '-inf', till) +
        call('ZCOUNT', AT .. queue, '-inf', till)
end

-- Returns the time of the job with this rank, counted from 1; `latest` if that is earlier.
function t.time_at(queue, rank, latest)
    local low, high = 0, latest
    while low < high do
        local middle = math.floor((low + high) / 2)
        if t.count(queue, middle) < rank then
            low = middle + 1
        else
            high = middle
        end
    end
    return high
end

function t.has_noted_since(queue, since)
    return call('ZCOUNT', AT .. queue, since, '+inf') > 0
end

-- Removes the outdated ones among the entries from this rank on. Returns the next rank, and whether most were.
function t.prune(queue, rank)
    local ids, removed = call('ZRANGE', AT .. queue, rank, rank + PRUNE_JOBS - 1), 0
    for _, id in ipairs(ids) do
        if call('ZSCORE', 'ix:' .. queue, id) ~= call('ZSCORE', WAS .. queue, id) then
            call('ZREM', WAS .. queue, id)
            removed = removed + call('ZREM', AT .. queue, id)
        end
    end
    return #ids < PRUNE_JOBS and 0 or rank + #ids - removed, removed > PRUNE_JOBS / 2
end

function t.count_suspects(queue)
    local till, most = unpack(call('HMGET', 'work:lost:' .. queue, 'shown', 'missing'))
    return till and math.min(most, math.max(0, t.count(queue, till))) or 0
end

function t.is_suspect(queue, id)
    local till, at = call('HGET', 'work:lost:' .. queue, 'shown'), t.time_of(queue, id)
    if at then
        return till and at <= tonumber(till)
    end
    local r = call('HMGET', 'job:' .. id, 'state', 'suspect', 'fence', 'lease')
    return r[1] == 'in-progress' and r[2] == (r[3] or '') .. ' ' .. (r[4] or '')
end

return t
