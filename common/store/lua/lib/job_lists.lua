-- SPDX-License-Identifier: Apache-2.0
-- job_lists.lua - keeps the indexes for lists of jobs and groups free of expired records.
local t = {}

-- Returns by how many jobs of this kind and final state the hash `count` exceeds the index `listed:KIND`.
function t.count_unlisted(kind, state)
    local base = LISTED[state]
    return (tonumber(call('HGET', 'count', state .. ':' .. kind)) or 0) -
        call('ZCOUNT', 'listed:' .. kind, base, string.format('(%.0f', base + 1e13))
end

-- Returns whether `listed:KIND` has every job of this kind and final state that still has a record.
function t.is_listed(kind, state)
    return t.count_unlisted(kind, state) == (tonumber(call('HGET', 'unlisted', state .. ':' .. kind)) or 0)
end

-- Returns the final state that a score in `listed:KIND` encodes, if any.
local function listed_as(score)
    for state, base in pairs(LISTED) do
        if score and score - base >= 0 and score - base < 1e13 then
            return state
        end
    end
end

-- Adds `by` to `unlisted` for the state that `score` encodes.
local function adjust_unlisted(kind, score, by)
    local state = listed_as(score)
    if state then
        call('HINCRBY', 'unlisted', state .. ':' .. kind, by)
    end
end

-- Removes jobs whose records are gone from all lists. is_deleted: by a client.
function t.unlist(ids, is_deleted)
    if #ids == 0 then
        return
    end
    call('ZREM', 'jobs', unpack(ids))
    call('ZREM', 'deadlines', unpack(ids))
    call('ZREM', 'work:pulled', unpack(ids))
    call('ZREM', 'listed:raised', unpack(ids))
    call('ZREM', 'listed:handed-back', unpack(ids))
    for _, kind in ipairs(work_queues.kinds()) do
        local scores = call('ZMSCORE', 'listed:' .. kind, unpack(ids))
        for _, score in ipairs(scores) do
            adjust_unlisted(kind, score, 1)
        end
        removed.add(kind, ids, scores, is_deleted)
        call('ZREM', 'listed:' .. kind, unpack(ids))
    end
end

-- Unlists up to `count` jobs per state that a 0.1.0 gateway has removed from `jobs` only.
function t.unlist_old(count)
    local oldest = call('ZRANGE', 'jobs', 0, 0, 'WITHSCORES')[2] or 1e13 - 1
    for _, kind in ipairs(work_queues.kinds()) do
        for _, base in pairs(LISTED) do
            local till = string.format('(%.0f', base + oldest)
            t.unlist(call('ZRANGEBYSCORE', 'listed:' .. kind, base, till, 'LIMIT', 0, count))
        end
    end
end

-- Corrects the entry in `listed:KIND` of a job that release 0.1.0 may have moved. at: its score in `jobs`.
function t.relist(id, at)
    local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'placed')
    local state, kind = r[1], r[2]
    if not state then
        return
    end
    local is, right = call('ZSCORE', 'listed:' .. kind, id), LISTED[state] and LISTED[state] + at
    if state == 'pending' and call('ZSCORE', 'ix:' .. queue_of(kind, r[3]), id) ~= at then
        right = tonumber(at)
    end
    if tonumber(is or nil) ~= right then
        adjust_unlisted(kind, is, 1)
        adjust_unlisted(kind, right, -1)
        call('ZREM', 'listed:' .. kind, id)
        if right then
            call('ZADD', 'listed:' .. kind, right, id)
        end
    end
end

-- Checks the next `count` jobs that are older than the retention, and unlists those whose records have expired.
-- Returns whether another call is worthwhile at once.
function t.jobs_trim(now, retention, count)
    local from = tonumber(call('GET', 'jobs:round')) or 0
    local entries = call('ZRANGE', 'jobs', from, from + count - 1, 'WITHSCORES')
    local gone, is_over = {}, #entries < 2 * count
    for i = 1, #entries, 2 do
        if tonumber(entries[i + 1]) > now - retention then
            is_over = true
            break
        end
        if call('EXISTS', 'job:' .. entries[i]) == 0 then
            gone[#gone + 1] = entries[i]
        end
    end
    t.unlist(gone)
    if is_over then
        call('DEL', 'jobs:round')
    else
        call('SET', 'jobs:round', from + count - #gone)
    end
    return not is_over and #gone > count / 2
end

-- Removes expired groups from a random range of `count` entries of `groups`.
function t.groups_trim(count)
    local _, jitter = clock()
    local from = jitter % math.max(1, call('ZCARD', 'groups'))
    for _, group in ipairs(call('ZRANGE', 'groups', from, from + count - 1)) do
        if call('EXISTS', 'set:' .. group) == 0 then
            call('ZREM', 'groups', group)
        end
    end
end

return t
