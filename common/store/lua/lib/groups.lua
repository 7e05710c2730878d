-- SPDX-License-Identifier: Apache-2.0
-- groups.lua - the groups that clients create with POST /groups. A job with tiles can be a member; a tile cannot.
--
-- A member's transition updates its group in the same script and under the same guards, so a replay counts nothing
-- twice, and each end is appended once. What each member needs is in members.lua and endings.lua, so that the frequent
-- scripts do not define the functions of this file.
--
-- Keys. Released programs fix their names, in which `set` means a group.
--   job:ID         also group; again: a client retried the job after the group was cancelled; failed-as: the error code
--                  under which the group counts the job; replaced-by: the job that has replaced it;
--                  replacing: the job that was last submitted to do that, which may be unconfirmed
--   set:ID         hash: name, created; closed, cancelled (times); last (position of the last end);
--                  accepted, completed, failed, cancelled-jobs (counts); raised: the sum of the members' `raised`;
--                  sender, description, size, retain (ms; needs.lua): as the client gave them;
--                  retain-closed: becomes `retain` when the group is closed;
--                  remade: the group was lost and recreated by a member. Whether it was closed is unknown, so it
--                  accepts members and counts as ended whenever none is live;
--                  incomplete: the group was lost and then closed; members that had ended before are unknown;
--                  watch, await: publish the next member's end, or the group's end. If watch is a time and not 1, ends
--                  until then may be published with their results, and leave it set;
--                  callback and its fields, as in a job; deleted: a client's cancel also ends retried members;
--                  on-fail: cancel the group after so many failed members; stopped: that has happened;
--                  began, finished: when the first member started and the last one ended; cpu (ms);
--                  oldest: `created` of the first member, if a gateway's clock put it before the group's own time;
--                  of completed members: peak, the largest; peak:BYTES, how many had a peak that rounds up to BYTES;
--                  grown, how many had their memory doubled;
--                  error:CODE, example:CODE: how many members failed with this code, and one of them
--   set-live:ID    zset of the live members, with their scores in ix:KIND
--   set-coming:ID  zset of the members whose submit is in flight, by when it times out
--   set-ends:ID    stream of the last million ends: POSITION-0 id ID at SCORE. SCORE is the job's in `jobs`; release
--                  0.2.0 omits it
--   set-ends:ID:order   zset of the same members by SCORE, while a client reads them in that order (group_order.lua)
--   set-ends:ID:replaced   zset of the jobs that have ends in the stream, but were replaced and are members no more
--   group:idem:KEY   the id of the group that was created with this Idempotency-Key, a space, and the request's digest
--   groups         zset of all groups by `created`, including some that have expired
--
-- Positions ascend even after a loss of data: each epoch starts at the microseconds since the group's creation, and
-- there are fewer ends than that.
--
-- set: and set-ends: have no TTL while members are live. After that a closed group lasts for the retention, and an open
-- one for at least a day after its last use.
local CANCEL_AGAIN_MS = 1000
local WALK_STEP = 500
local REPLACED_MS = 3600000 -- the least time for which the record of a replaced job names the new one
local t = {}

-- members.time_of() must be able to parse the id.
local function is_id(text)
    local digit = '[0-9a-f]'
    return type(text) == 'string' and #text == 36 and
        string.find(text, '^' .. string.rep(digit, 8) .. '%-' .. string.rep(digit, 4) .. '%-[0-9a-f-]+$') == 1
end

local function has_submits(group)
    return call('ZCOUNT', 'set-coming:' .. group, '(' .. string.format('%.0f', (clock())), '+inf') > 0
end

-- Returns whether no member is live or being submitted.
function t.is_empty(group)
    return call('ZCARD', 'set-live:' .. group) == 0 and not has_submits(group)
end

local function add_to_list(group)
    call('ZADD', 'groups', 'NX', call('HGET', 'set:' .. group, 'created'), group)
end

-- Call after members.start_expiry: keeps the group for longer if it is needed or retains its members.
function t.review_expiry(group)
    call('HDEL', 'set:' .. group, 'expires')
    needs.keep_group(group)
    needs.review_retained(group)
end

local function start_expiry(group, is_closed, retention)
    members.start_expiry(group, is_closed, retention)
    t.review_expiry(group)
end

-- Returns whether the group was open until now.
local function mark_closed(group, now)
    local key = 'set:' .. group
    local retain = call('HGET', key, 'retain-closed')
    if retain then
        call('HSET', key, 'retain', retain)
        call('HDEL', key, 'retain-closed')
        needs.review_retained(group)
    end
    return call('HSETNX', key, 'closed', now) == 1
end

-- Extends the TTL of an open group that a client has used.
function t.touch(group, retention)
    if call('HEXISTS', 'set:' .. group, 'closed') == 0 then
        members.extend_ttl(group, math.max(retention, members.OPEN_MS))
    end
end

-- Recreates a lost group and returns its `last`. Its stream may have survived, and XADD refuses a lower position.
function t.recreate(group)
    local top = call('XREVRANGE', 'set-ends:' .. group, '+', '-', 'COUNT', 1)[1]
    local last = top and string.match(top[1], '^%d+') or '0'
    call('HSET', 'set:' .. group, 'name', '', 'created', (clock()), 'remade', 1, 'last', last)
    add_to_list(group)
    return last
end

function t.state(group)
    local s = call('HMGET', 'set:' .. group, 'created', 'closed', 'remade')
    if (s[2] or s[3]) and t.is_empty(group) then
        return 'ended'
    end
    return s[1] and (s[2] and 'closed' or 'open')
end

-- Returns whether the group may have had members that are no longer known.
function t.is_incomplete(group)
    local s = call('HMGET', 'set:' .. group, 'remade', 'incomplete')
    return s[1] or s[2]
end

-- Creates an open group; idempotent. callback: the URL to call at its end, or ''. on_fail: cancel the group after
-- so many failed members; nil or '0' for never. fields: a table of further fields for its hash, or nil.
function t.make(group, name, retention, callback, on_fail, fields)
    job_lists.groups_trim(3) -- keeps the list below twice the number of existing groups
    for field, value in pairs(fields or {}) do
        call('HSET', 'set:' .. group, field, value)
    end
    if on_fail and on_fail ~= '0' then
        call('HSET', 'set:' .. group, 'on-fail', on_fail)
    end
    call('HSETNX', 'set:' .. group, 'created', (clock()))
    add_to_list(group)
    call('HSET', 'set:' .. group, 'name', name)
    if callback ~= '' then
        call('HSET', 'set:' .. group, 'callback', callback)
    end
    call('HDEL', 'set:' .. group, 'remade', 'incomplete')
    if t.is_empty(group) then
        start_expiry(group, false, retention)
    end
end

-- ---- members ----

-- Adds a recreated job to the group that its message names, which may be any text. Returns the job's `ties`.
function t.restore_member(id, group)
    if not is_id(group) then
        return
    end
    call('HSET', 'job:' .. id, 'ties', 1, 'group', group)
    if call('EXISTS', 'set:' .. group) == 0 then
        t.recreate(group)
    end
    members.count_member(id)
    return '1'
end

-- ---- members in the order of their submits ----
-- Only `jobs` has this order; an index for each group would cost every submit. A cursor is the score and id of the
-- last job examined, and the number of members seen.

function t.can_grow(group)
    return t.state(group) == 'open' or has_submits(group)
end

-- Returns a member's score in `jobs`, even if it has left that set. noted: the score in its entry of set-ends:. The
-- last resort is the time in a UUIDv7.
function t.score_of(id, noted)
    return noted or call('ZSCORE', 'jobs', id) or
        is_id(id) and string.sub(id, 15, 15) == '7' and members.time_of(id) or 0
end

-- Returns up to WALK_STEP entries {score, id} after the given one, and whether they are the last.
local function entries_after(set, score, id)
    local rank, entries = zset_ranks.rank_after(set, score, id), {}
    local range = call('ZRANGE', set, rank, rank + WALK_STEP - 1, 'WITHSCORES')
    for i = 1, #range, 2 do
        entries[#entries + 1] = {tonumber(range[i + 1]), range[i]}
    end
    return entries, #entries < WALK_STEP
end

local function is_before(a, b)
    return a and (not b or a[1] < b[1] or a[1] == b[1] and a[2] < b[2])
end

-- Takes one step from the cursor ('' at first). Calls take(id, state) for each member, and stops before a member
-- for which that returns false. Returns the next cursor, whether the walk is over, and the number of members seen.
-- order: a zset of the ended members, or nil. With it, members without a record are passed as `expired`.
function t.walk(group, cursor, take, order)
    local s = call('HMGET', 'set:' .. group, 'accepted', 'oldest')
    local score, last, seen = string.match(cursor, '^(%S+) (%S+) (%d+)$')
    local first = tonumber(s[2]) or members.time_of(group)
    local is_early = not score or tonumber(score) < first
    local jobs, are_all_jobs = entries_after('jobs', is_early and first or score, is_early and '' or last)
    local ended, are_all_ended = {}, true
    if order then
        ended, are_all_ended = entries_after(order, score or 0, last or '')
    end
    local j, e, passed = 1, 1, nil
    seen = tonumber(seen or 0)
    while (jobs[j] or ended[e]) and (jobs[j] or are_all_jobs) and (ended[e] or are_all_ended) do
        local is_listed, has_ended = not is_before(ended[e], jobs[j]), not is_before(jobs[j], ended[e])
        local entry = is_listed and jobs[j] or ended[e]
        local r = call('HMGET', 'job:' .. entry[2], 'group', 'state')
        local state = r[1] == group and r[2] or has_ended and 'expired'
        if state and not take(entry[2], state) then
            break
        end
        j, e = j + (is_listed and 1 or 0), e + (has_ended and 1 or 0)
        seen, passed = seen + (state and 1 or 0), entry
    end
    cursor = passed and string.format('%.0f %s %d', passed[1], passed[2], seen) or cursor
    local is_over = are_all_jobs and are_all_ended and not jobs[j] and not ended[e]
    return cursor, is_over or seen >= tonumber(s[1] or 0), seen
end

-- ---- the summary ----

-- Removes a failed member from the counts by error code.
local function uncount_failure(key, id)
    local code = call('HGET', 'job:' .. id, 'failed-as')
    if not code or call('HEXISTS', key, 'error:' .. code) == 0 then
        return
    end
    if call('HINCRBY', key, 'error:' .. code, -1) <= 0 then
        call('HDEL', key, 'error:' .. code)
    end
    if call('HGET', key, 'example:' .. code) == id then
        call('HDEL', key, 'example:' .. code)
    end
    call('HDEL', 'job:' .. id, 'failed-as')
end

-- Returns the members' errors as JSON, the most frequent first.
local function errors_of(fields)
    local list = {}
    for name, count in pairs(fields) do
        local code = string.match(name, '^error:(.*)')
        if code then
            list[#list + 1] = {code = code, count = tonumber(count), example = fields['example:' .. code]}
        end
    end
    table.sort(list, function(a, b)
        return a.count > b.count or a.count == b.count and a.code < b.code
    end)
    return #list > 0 and cjson.encode(list) or '[]'
end

-- Returns the median and the largest of the members' peaks as JSON, or ''.
local function peaks_of(fields)
    local sizes, counts, total = {}, {}, 0
    for name, count in pairs(fields) do
        local size = tonumber(string.match(name, '^peak:(%d+)') or '')
        if size then
            sizes[#sizes + 1], counts[size], total = size, count, total + count
        end
    end
    table.sort(sizes)
    local seen = 0
    for _, size in ipairs(sizes) do
        seen = seen + counts[size]
        if 2 * seen > total then
            return string.format('{"median":%.0f,"max":%s,"jobs":%d}', math.min(size, fields.peak), fields.peak, total)
        end
    end
    return ''
end

-- Uncounts a failed member that is live again. A group that expired in between counts it as newly accepted.
function t.revive(id, is_by_client)
    local group = call('HGET', 'job:' .. id, 'group')
    if group then
        uncount_failure('set:' .. group, id)
        if call('HINCRBY', 'set:' .. group, 'failed', -1) < 0 then
            call('HINCRBY', 'set:' .. group, 'failed', 1)
            call('HINCRBY', 'set:' .. group, 'accepted', 1)
        end
        if is_by_client and call('HEXISTS', 'set:' .. group, 'cancelled') == 1 then
            call('HSET', 'job:' .. id, 'again', 1)
        end
    end
end

-- Takes a failed or cancelled job out of the group and its counts.
local function remove_member(group, id, state)
    local key, counter = 'set:' .. group, state == 'failed' and 'failed' or 'cancelled-jobs'
    if (tonumber(call('HGET', key, counter)) or 0) > 0 then -- else the group has expired since the job's end
        uncount_failure(key, id)
        call('HINCRBY', key, counter, -1)
        call('HINCRBY', key, 'accepted', -1)
    end
    call('ZADD', 'set-ends:' .. group .. ':replaced', 0, id)
    call('ZREM', 'set-ends:' .. group .. ':order', id)
    call('HDEL', 'job:' .. id, 'group')
end

-- Lets the job `new` take the place of the ended job `old`; idempotent. Both are in the same group, or in none. A
-- completed job stays a member with its result, and only its calls that raised are counted no more.
function t.mark_replaced(old, new)
    local key = 'job:' .. old
    local r = call('HMGET', key, 'state', 'group', 'replaced-by', 'raised', 'blobs')
    local state, group = r[1], r[2]
    if not is_end(state) or r[3] or group ~= call('HGET', 'job:' .. new, 'group') then
        return
    end
    call('HSET', key, 'replaced-by', new)
    if group and call('HEXISTS', 'set:' .. group, 'cancelled') == 1 then
        call('HSET', 'job:' .. new, 'again', 1)
    end
    if state == 'completed' then
        if group and r[4] and (tonumber(call('HGET', 'set:' .. group, 'raised')) or 0) >= tonumber(r[4]) then
            call('HINCRBY', 'set:' .. group, 'raised', -r[4])
        end
        return
    end
    kept_inputs.drop(old)
    needs.set(old, r[5] or '', nil)
    call('HSET', key, 'input', 0)
    call('HDEL', key, 'message')
    needs.end_extension(old)
    if call('HEXISTS', key, 'expires') == 1 then -- its group retained it, and its own time may have passed
        call('PEXPIREAT', key, math.max(call('HGET', key, 'expires'), clock() + REPLACED_MS))
        call('HDEL', key, 'expires')
    end
    if group then
        remove_member(group, old, state)
    end
end

-- Returns whether a job that has an entry in the stream of ends has left the group.
function t.is_replaced(group, id)
    return call('ZSCORE', 'set-ends:' .. group .. ':replaced', id) ~= false
end

-- Stops a group that has reached `on-fail`. tasks.lua cancels its members, unless a claim or renewal is first.
function t.stop(group)
    local now = (clock())
    mark_closed(group, now)
    call('HSET', 'set:' .. group, 'cancelled', now, 'stopped', 1)
    call('ZADD', 'works', now, 'cancel:' .. group)
end

-- Returns whether the stream of ends has dropped entries, and has none left up to the entry id `after`.
function t.has_forgotten(group, after)
    local key = 'set-ends:' .. group
    if call('XREVRANGE', key, after, '-', 'COUNT', 1)[1] then
        return false
    end
    local s = call('HMGET', 'set:' .. group, 'completed', 'failed', 'cancelled-jobs')
    local kept = call('XLEN', key)
    return kept >= tonumber(endings.KEPT_MAX) or kept < (s[1] or 0) + (s[2] or 0) + (s[3] or 0)
end

-- ---- the group as a whole ----

-- Closes the group to new members. is_cancelled: live members must end, too. made: the group existed in an older
-- epoch, and is recreated if it was lost. Returns false if there is no such group.
function t.close(group, is_cancelled, retention, made)
    local key, now = 'set:' .. group, (clock())
    if call('HEXISTS', key, 'created') == 0 then
        if not made then
            return false
        end
        t.make(group, '', retention, '')
        call('HSET', key, 'incomplete', 1)
    end
    local is_first = mark_closed(group, now)
    if call('HDEL', key, 'remade') == 1 then
        call('HSET', key, 'incomplete', 1)
    end
    if is_cancelled then
        call('HSETNX', key, 'cancelled', now)
        call('HSET', key, 'deleted', 1)
    end
    local s = call('HMGET', key, 'watch', 'await', 'callback')
    if call('ZCARD', 'set-live:' .. group) == 0 then
        start_expiry(group, true, retention)
        if s[3] and is_first then -- otherwise the callback was already queued
            job_results.queue_callback(key)
        end
    end
    endings.notify(group, s[1], s[2], t.is_empty(group))
    return true
end

-- Call when a cancel has reached all live members. Schedules another pass if submits are in flight, because a
-- delayed job would stay pending until its claim. That pass spares the members that a client retries meanwhile.
function t.cancel_again(group)
    if has_submits(group) then
        call('HDEL', 'set:' .. group, 'deleted')
        call('ZADD', 'works', clock() + CANCEL_AGAIN_MS, 'cancel:' .. group)
    end
end

-- Returns what clients see, under the names of struct store_group.
-- With `retention`, the call counts as a use of the group; lists pass nil.
function t.view(group, retention)
    local s, all, live = {}, call('HGETALL', 'set:' .. group), 'set-live:' .. group
    for i = 1, #all, 2 do
        s[all[i]] = all[i + 1]
    end
    if retention then
        t.touch(group, retention)
    end
    return {map = {
        id = group, state = t.state(group), name = s.name or '', sender = s.sender or '',
        description = s.description or '', size = s.size or '0', retain_ms = s.retain or '0',
        callback = s.callback or '', called = s.called or '', on_fail = s['on-fail'] or '0',
        is_stopped = s.stopped ~= nil, is_incomplete = (s.remade or s.incomplete) ~= nil,
        created_ms = s.created, began_ms = s.began or '0', finished_ms = s.finished or '0',
        accepted = s.accepted or '0', pending = call('ZCOUNT', live, '-inf', '(' .. RUNNING),
        ['in-progress'] = call('ZCOUNT', live, RUNNING, '(' .. WAITING),
        retrying = call('ZCOUNT', live, WAITING, '+inf'),
        completed = s.completed or '0', failed = s.failed or '0', cancelled = s['cancelled-jobs'] or '0',
        ends = call('XLEN', 'set-ends:' .. group), raised = s.raised or '0', grown = s.grown or '0',
        cpu_ms = s.cpu or '0', errors = errors_of(s), peaks = peaks_of(s),
        unfetched_ms = s.unfetched and unfetched.group_ms(group, s) or '0', evicted = s.evicted or '0',
    }}
end

-- ---- a job or a group ----

-- Returns why no job may come after these jobs and groups, or nil. An open group is refused: it could get a member
-- that waits for the new job, which would be a deadlock.
function t.refuses_after(ids)
    for id in string.gmatch(ids, '[^,]+') do
        local state = call('HGET', 'job:' .. id, 'state')
        local set = (not state or state == 'unconfirmed') and (t.state(id) or 'none')
        if set == 'none' or set == 'open' then
            return set == 'none' and 'no-other' or 'open-other'
        end
    end
end

-- Returns a mark that identifies the end to report to the record's callback. Without an end it returns nil, and
-- whether one may come without any script running: the last submit into a closed group can time out.
function t.end_mark(key)
    local r = call('HMGET', key, 'callback', 'state', 'finished', 'closed', 'last')
    local set = string.match(key, '^set:(.*)')
    if not r[1] then
        return nil
    elseif not set then
        return is_end(r[2]) and r[3] or nil
    elseif t.state(set) == 'ended' then
        return r[5] or '0'
    end
    return nil, r[4] and call('ZCARD', 'set-live:' .. set) == 0
end

return t
