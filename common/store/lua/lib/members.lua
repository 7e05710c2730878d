-- SPDX-License-Identifier: Apache-2.0
-- members.lua - a group's live members, from submit to claim, and the group's TTL, which depends on them. groups.lua
-- describes the keys.
local COMING_MS = 60000
local t = {OPEN_MS = 86400000}

-- Returns the time in a UUIDv7, ms.
function t.time_of(id)
    return tonumber(string.sub(id, 1, 8) .. string.sub(id, 10, 13), 16)
end

-- ---- the group's TTL ----

-- Runs a command on each key that expires with the group. Returns whether that changed the group's TTL.
local function on_keys(command, group, ...)
    if call(command, 'set:' .. group, ...) == 0 then
        return false
    end
    call(command, 'set-ends:' .. group, ...)
    call(command, 'set-ends:' .. group .. ':replaced', ...)
    return true
end

-- Extends the group's TTL, if it has one, to at least `ms`.
function t.extend_ttl(group, ms)
    on_keys('PEXPIRE', group, string.format('%d', ms), 'GT')
    -- applies again when no job needs the group (needs.lua)
    local expires = call('HGET', 'set:' .. group, 'expires')
    if expires then
        call('HSET', 'set:' .. group, 'expires', math.max(expires, clock() + ms))
    end
end

-- Sets the TTL of a group without live members.
function t.start_expiry(group, is_closed, retention)
    on_keys('PEXPIRE', group, (is_closed or tonumber(retention) >= t.OPEN_MS) and retention or t.OPEN_MS)
end

-- ---- members ----

-- Returns why the group accepts no new member, or nil. replaced: the job that the new one is to replace, if any;
-- then the group may be closed. sender: of the new one.
function t.refuses(group, replaced, sender)
    local s = call('HMGET', 'set:' .. group, 'created', 'closed')
    if s[1] and replaced then
        local r = call('HMGET', 'job:' .. replaced, 'state', 'group', 'replaced-by', 'replacing', 'sender')
        local is_taken = r[3] or r[4] and call('EXISTS', 'job:' .. r[4]) == 1
        return (not is_end(r[1]) or r[2] ~= group or is_taken or r[5] and r[5] ~= sender) and 'refused' or nil
    end
    return not s[1] and 'no-group' or s[2] and 'closed' or nil
end

-- Records submits in flight; the group cannot end before they do. created: of the oldest job.
function t.expect(group, ids, created)
    if created < t.time_of(group) then
        local oldest = call('HGET', 'set:' .. group, 'oldest') or created
        call('HSET', 'set:' .. group, 'oldest', math.min(created, oldest))
    end
    local key, now, entries = 'set-coming:' .. group, now_ms(), {}
    local till = string.format('%d', now + COMING_MS)
    for i, id in ipairs(ids) do
        entries[2 * i - 1], entries[2 * i] = till, id
    end
    call('ZREMRANGEBYSCORE', key, '-inf', now) -- submits that timed out
    call('ZADD', key, unpack(entries))
    call('PEXPIRE', key, COMING_MS)
    t.extend_ttl(group, 2 * COMING_MS)
end

-- Counts these members as accepted.
function t.count_all(group, ids)
    call('HINCRBY', 'set:' .. group, 'accepted', ids[2] and #ids or '1')
    call('ZREM', 'set-coming:' .. group, unpack(ids))
end

-- Counts the job in its group, if it has one.
function t.count_member(id)
    local r = call('HMGET', 'job:' .. id, 'group', 'replaces')
    if r[1] then
        t.count_all(r[1], {id})
    end
    if r[1] and r[2] then
        groups.mark_replaced(r[2], id)
    end
end

-- Sets the scores of live members. entries: score, id, ..
function t.index_all(group, entries)
    if call('ZADD', 'set-live:' .. group, unpack(entries)) == 0 then
        return
    elseif on_keys('PERSIST', group) then
        needs.review_retained(group)
    elseif call('EXISTS', 'set:' .. group) == 0 then
        groups.recreate(group)
    end
end

-- Sets the job's score in its group, if it has one.
function t.index_member(id, score)
    local group = call('HGET', 'job:' .. id, 'group')
    if group then
        t.index_all(group, {score, id})
    end
end

-- Returns whether a member must end because its group was cancelled. is_again: the member's field `again`.
function t.is_cancelled(group, is_again)
    return not is_again and call('HEXISTS', 'set:' .. group, 'cancelled') == 1
end

return t
