-- SPDX-License-Identifier: Apache-2.0
-- removed.lua - remembers jobs that have ended and lost their records, for as long as a message of theirs may be left.
--
-- After a restart of Redis, a message without a record makes its job again, because the record may have been lost. Only
-- an entry here prevents that. Redis loses an entry together with the end that it stands for, and an entry that is
-- deleted too early lets a job run again. So only an id that is used again needs care.
--
--   live --end--> in listed:KIND --forgotten, evicted or expired--> in work:removed:KIND --no message left--> unknown
--
-- A batch with an Idempotency-Key derives its ids from that key, so the same id can be submitted again after its removal.
-- The submits differ in their `created`. A failed job that has expired may have been retried in writes that Redis
-- has lost, so its entry counts only against messages from before its first attempt.
--
--   work:removed:KIND        zset of ids, by LISTED[state] + the time of the removal
--   work:removed-created     hash ID -> `created` of the last submit, for the derived ids among them
--   work:resubmitted         zset of derived ids by that time, if it is not the record's
--   work:removed-watch:KIND  hash about the gateways' counts of the kind's messages
--     epoch, looked   of the last count
--     since   when this round began. It starts over after a break and in a new epoch, when the broker may be starting
--     empty   since when each count has found the queues empty, or 0
--     till    the jobs that were removed until then have no message left
--     peak    the most jobs that the waiting messages could hold, since the queues were last empty
local SET, CREATED, RESUBMITTED = 'work:removed:', 'work:removed-created', 'work:resubmitted'
local WATCH, BREAK_MS = 'work:removed-watch:', 60000
local ROUND_MS = 600000 -- longer than the longest delay queue, whose messages are not counted by kind
local EMPTY_MS = 30000 -- a queue seems empty while it has no leader
local RECORD_MS = 120000 -- the shortest retention
local SPARE_ENTRIES = 100000 -- of each state beyond `peak`, if a queue never gets empty
local STEP, SPAN = 1000, 1e13
local t = {}

local function is_derived(id)
    return string.sub(id, 15, 15) == '8'
end

local function last_submit(id, listed)
    return math.max(listed % SPAN, call('ZSCORE', RESUBMITTED, id) or 0)
end

-- Notes a `created` that the job's score in `jobs` may not show, mostly that of a repeat which has found its record.
function t.note_repeat(id, created)
    if is_derived(id) then
        call('ZADD', RESUBMITTED, 'GT', created, id)
    end
end

-- Adds those of these jobs that have ended, just before they leave listed:KIND. scores: theirs there, or false.
-- is_deleted: by a client, which is as final as a cancel.
function t.add(kind, ids, scores, is_deleted)
    local now, entries = (clock()), {}
    for i, id in ipairs(ids) do
        local listed = tonumber(scores[i] or 0)
        local base = listed - listed % SPAN
        if base > 0 then
            base = is_deleted and base == LISTED.failed and LISTED.cancelled or base
            entries[#entries + 1], entries[#entries + 2] = string.format('%d', base + now), id
            if is_derived(id) then
                call('HSET', CREATED, id, string.format('%d', last_submit(id, listed)))
                call('ZREM', RESUBMITTED, id)
            end
        end
    end
    if entries[1] then
        call('ZADD', SET .. kind, unpack(entries))
    end
end

-- Returns when the job ended at the latest, `created` of its last submit, and its state's value in LISTED; nil if no
-- end is known.
local function look_up(kind, id)
    local listed = tonumber(call('ZSCORE', 'listed:' .. kind, id) or 0)
    if listed >= SPAN and call('HEXISTS', 'job:' .. id, 'state') == 0 then -- no gateway has seen the expiry yet
        return clock() - RECORD_MS, last_submit(id, listed), listed - listed % SPAN
    end
    local score = call('ZSCORE', SET .. kind, id)
    if score then
        return score % SPAN, tonumber(call('HGET', CREATED, id) or 0), score - score % SPAN
    end
end

-- Returns whether a message is of a job that has ended and was removed. b: its decoded `born`, of which kind and
-- created are needed. With `started` it is that of a claim, which is of another job if it came after the end.
function t.has(id, b)
    local at, created, base = look_up(b.kind, id)
    if not at then -- release 0.5.0 leaves only a mark
        return not is_derived(id) and not b.started and call('HEXISTS', 'job:' .. id, 'forgotten') == 1
    end
    -- A tile's message is as new as its last publish, and a live parent makes a missing tile again.
    local is_same_submit = not is_derived(id) or b.parent or b.created <= created
    return is_same_submit and (b.started or 0) <= at and (base ~= LISTED.failed or (b.attempt or 0) == 0)
end

-- Deletes the mark of a forgotten job if a later submit has the same id. Returns whether it did.
function t.release_id(id, kind, created)
    return is_derived(id) and call('HEXISTS', 'job:' .. id, 'forgotten') == 1 and look_up(kind, id) and
        not t.has(id, {kind = kind, created = tonumber(created)}) and call('DEL', 'job:' .. id) == 1
end

-- ---- deleting entries ----

-- Takes a gateway's count of the kind's messages (lost.lua). A round must outlast the delay queues, and ends when
-- all other queues are empty: every message from before the round has then been delivered, and was dropped.
-- The order of the entries is not that of the messages, so a queue that is draining must not lower their limit.
function t.observe(counted)
    local key, now = WATCH .. counted.kind, (clock())
    if not counted.jobs_max or call('EXISTS', SET .. counted.kind) == 0 then
        return
    end
    local w = call('HMGET', key, 'epoch', 'looked', 'since', 'empty', 'peak')
    local has_break = w[1] ~= this_call.epoch or now - w[2] > BREAK_MS
    local since, peak = has_break and now or tonumber(w[3]), math.max(w[5] or 0, counted.jobs_max)
    local empty = counted.is_empty and (not has_break and w[4] ~= '0' and tonumber(w[4]) or now)
    if empty and now - empty >= EMPTY_MS and now - since >= ROUND_MS then
        call('HSET', key, 'till', since)
        since, peak = now, counted.jobs_max
    end
    call('HSET', key, 'epoch', this_call.epoch, 'looked', now, 'since', since, 'empty', empty or 0, 'peak', peak)
end

-- Deletes up to `count` of the oldest entries of one state. Returns whether there were any.
local function delete(kind, base, count)
    local ids = count > 0 and
        call('ZRANGEBYSCORE', SET .. kind, base, base + SPAN - 1, 'LIMIT', 0, math.min(STEP, count)) or {}
    if ids[1] then
        call('ZREM', SET .. kind, unpack(ids))
        call('HDEL', CREATED, unpack(ids))
    end
    return #ids > 0
end

-- Deletes one step of entries that are no longer needed. Returns whether another call may find more.
function t.trim(kinds)
    local has_more = false
    for _, kind in ipairs(kinds) do
        local till, looked, since, peak = unpack(call('HMGET', WATCH .. kind, 'till', 'looked', 'since', 'peak'))
        local most = peak and looked - since >= ROUND_MS and SPARE_ENTRIES + peak or math.huge
        for _, base in pairs(peak and LISTED or {}) do
            local count = math.max(call('ZCOUNT', SET .. kind, base, base + (till or 0)),
                                   call('ZCOUNT', SET .. kind, base, base + SPAN - 1) - most)
            has_more = delete(kind, base, count) and count > STEP or has_more
        end
        if peak and call('EXISTS', SET .. kind) == 0 then
            call('DEL', WATCH .. kind)
        end
    end
    if call('EXISTS', RESUBMITTED) == 1 then -- a job that was never accepted is never removed
        local oldest = call('ZRANGE', 'jobs', 0, 0, 'WITHSCORES')[2] or math.huge
        call('ZREMRANGEBYSCORE', RESUBMITTED, '-inf', math.min(oldest - 1, clock() - RECORD_MS))
    end
    return has_more
end

-- Gives up one step of completed jobs, which at worst run a second time. Returns whether there were any.
function t.free_memory(kinds)
    for _, kind in ipairs(kinds) do
        if delete(kind, LISTED.completed, STEP) then
            return true
        end
    end
    return false
end

return t
