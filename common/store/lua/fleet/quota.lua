#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- quota - counts what senders use of their limits. It is called only for keys that have a limit. By `verb`:
--
-- rate{sender, max, window_ms, count}: counts requests. Returns ok{allowed: how many of them; left: how many more would
-- be; wait_ms: until the next one after those}.
-- admit{sender, waiting_max, bytes_max, upload_ms, needs}: reserves quota; a limit of 0 is none. Each need is {what,
-- id, idem, bytes}. what: `job`, `upload` (counted for upload_ms), or `repeat` (a job that passes only if it exists).
-- Returns ok{waiting: jobs; kept_bytes; data}, with a status code for each need: a admitted, w too many waiting jobs,
-- b too many bytes, r not a repeat.
-- release{sender, id}: the upload is gone, or the job may not have been created.
-- look{}: updates the next sender's numbers. Returns ok{has_more: some sender has any}.
--
-- Transitions do not update quotas, so other senders pay nothing, and workers of any release will do. This script reads
-- the records of admitted jobs instead, a bounded number in each call.
-- Surplus (surplus.lua) is not in the sum, so it refuses nothing. An admission evicts as much of it as exceeds the limit.
--
--   quota:owners          zset of the senders with entries, by last check
--   quota:rate:SENDER     when the sender has a full window of requests again, in microseconds
--   quota:waiting:SENDER  zset of the jobs not yet seen to start, by admission
--   quota:running:SENDER  the same of jobs not yet seen to end, if bytes are limited
--   quota:kept:SENDER     zset of uploads and ended jobs by expiry; 0: check again (also set by fetched.lua, tasks.lua)
--   quota:bytes:SENDER    hash ID -> bytes; `sum` of these; `waiting`, `running`: the rank of the next check
local UNCONFIRMED_MS = 60000 -- a job without a record may still get one within this time
local NEEDED_MS = 10000 -- until an expired upload that a job needs is checked again
local FEW, MANY = 8, 512 -- records in one step
local verb, sender = request.verb, request.sender
local now, now_us = clock()

if verb == 'rate' then
    local key, window = 'quota:rate:' .. sender, request.window_ms * 1000
    local each = window / request.max
    local stored = (tonumber(call('GET', key)) or 0) - now_us -- more than a window if the clock was set back
    local debt = math.min(window, math.max(0, stored))
    local free = math.floor((window - debt + 0.5) / each) -- the stored time is rounded
    local allowed = math.min(free, tonumber(request.count))
    debt = debt + allowed * each
    if allowed > 0 or stored > window then
        call('SET', key, string.format('%.0f', now_us + debt), 'PX', request.window_ms)
    end
    return {'ok', allowed = allowed, left = free - allowed, wait_ms = math.max(0, debt + each - window) / 1000}
end

sender = sender or call('ZRANGE', 'quota:owners', 0, 0)[1]
if not sender then
    return 'ok'
end
local lists = {waiting = 'quota:waiting:' .. sender, running = 'quota:running:' .. sender}
local kept, sizes = 'quota:kept:' .. sender, 'quota:bytes:' .. sender

if verb == 'release' then
    call('ZADD', lists.waiting, 'XX', 0, request.id)
    call('ZADD', kept, 'XX', 0, request.id)
    return 'ok'
end

-- ---- updating the counts ----

local account = 'key:' .. sender
local has_surplus = call('EXISTS', 'work:unfetched') == 1
if has_surplus then
    surplus.review()
    has_surplus = surplus.first(account) ~= nil
end
local sum = tonumber(call('HGET', sizes, 'sum')) or 0

-- Sets the bytes that an item counts for; nil removes it.
local function resize(id, bytes)
    sum = sum + (bytes or 0) - (call('HGET', sizes, id) or 0)
    if bytes then
        call('HSET', sizes, id, bytes)
    else
        call('HDEL', sizes, id)
    end
end

-- A completed job keeps its result, unless that is an object, and its files; a failed one may keep its input.
local function count_end(id, state)
    local removed_at, bytes, input, withheld, written, kept_until, files_bytes, marked_at = unpack(call('HMGET',
        'job:' .. id, 'fetched', 'bytes', 'input', 'withheld', 'written', 'kept-until', 'files-bytes', 'spare'))
    local has_result = state == 'completed' and (files_bytes or not written and (not removed_at or withheld))
    if files_bytes then
        bytes = string.format('%d', files_bytes + ((written or marked_at and not withheld) and 0 or bytes))
    end
    local regular = kept_until and needs.regular_till(id) or math.huge
    if regular > now and (has_result or state == 'failed' and input == '1') then
        resize(id, has_result and bytes or call('HGET', sizes, id))
        call('ZADD', kept, math.min(regular, now + call('PTTL', 'job:' .. id)), id)
    else
        resize(id, nil)
    end
end

-- Returns whether the job has left this list.
local function follow(list, id, since)
    local state, forgotten = unpack(call('HMGET', 'job:' .. id, 'state', 'forgotten'))
    state = state ~= 'unconfirmed' and state
    local is_live = state and not is_end(state)
    if is_live and (list == 'running' or state == 'pending') or
        not state and not forgotten and now - since < UNCONFIRMED_MS then
        return false
    end
    call('ZREM', lists[list], id)
    if call('HEXISTS', sizes, id) == 0 then
        return true
    elseif is_live then
        call('ZADD', lists.running, since, id)
    else
        count_end(id, state)
    end
    return true
end

-- Returns how many have left the list, and how many were read.
local function step(list, from, count)
    local entries, left = call('ZRANGE', lists[list], from, from + count - 1, 'WITHSCORES'), 0
    for i = 1, #entries, 2 do
        left = left + (follow(list, entries[i], entries[i + 1]) and 1 or 0)
    end
    return left, #entries / 2
end

-- Returns how many entries it has read.
local function check_kept(count)
    local ids = call('ZRANGEBYSCORE', kept, 0, now, 'LIMIT', 0, count)
    for _, id in ipairs(ids) do
        local state = call('HGET', 'job:' .. id, 'state')
        local is_needed = call('EXISTS', 'blob:' .. id, 'schedule:' .. id) > 0 -- a schedule is admitted as an upload
        if is_needed or state and not is_end(state) then -- or a client has retried the job
            call('ZADD', kept, now + NEEDED_MS, id)
        else
            call('ZREM', kept, id)
            count_end(id, state)
        end
    end
    return #ids
end

-- Most jobs start and end in order, so this reads the oldest ones for as long as some have moved on.
local function check_oldest()
    for _, list in ipairs({'waiting', 'running'}) do
        local count = FEW
        while count <= MANY and step(list, 0, count) > 0 do
            count = count * 2
        end
    end
    check_kept(2 * MANY)
end

-- Some jobs are out of order (a delay, another kind), so all are read in turn.
local function check_further()
    for _, list in ipairs({'waiting', 'running'}) do
        local from = tonumber(call('HGET', sizes, list)) or 0
        local left, read = step(list, from, MANY)
        call('HSET', sizes, list, read < MANY and 0 or from + read - left)
    end
end

local function save()
    if call('EXISTS', lists.waiting, lists.running, kept) == 0 and not has_surplus then
        call('DEL', sizes)
        call('ZREM', 'quota:owners', sender)
    else
        call('HSET', sizes, 'sum', sum)
        call('ZADD', 'quota:owners', verb == 'look' and 'XX' or 'NX', now, sender)
    end
end

check_oldest()
if verb == 'look' then
    check_further()
    save()
    return {'ok', has_more = call('EXISTS', 'quota:owners') == 1}
end

-- ---- admit ----

local waiting_max, bytes_max = tonumber(request.waiting_max), tonumber(request.bytes_max)
local has_checked, refusal = false, nil
local evictions_left, checks_left = has_surplus and MANY or 0, 2 * MANY

local function exceeded(what, bytes)
    return what == 'job' and waiting_max > 0 and call('ZCARD', lists.waiting) >= waiting_max and 'w' or
        bytes_max > 0 and sum + bytes > bytes_max and 'b' or nil
end

-- An item that exceeds the limit even without the surplus gains only from the eviction of jobs that hold blobs.
local function is_eviction_useful(what, bytes)
    local code = exceeded(what, bytes)
    if code then
        return code == 'b' and bytes <= bytes_max and surplus.has_holder(account)
    end
    return bytes_max > 0 and sum + surplus.sum(account) + bytes > bytes_max
end

-- Evicts for an item, and returns why it is still refused, or nil. A job that turns out to be needed again rejoins
-- the sum.
local function make_room(what, bytes)
    while evictions_left > 0 and is_eviction_useful(what, bytes) do
        call('HSET', sizes, 'sum', sum)
        evictions_left = eviction.free_account(evicted.KEY_BYTES, account) and evictions_left - 1 or 0
        sum = tonumber(call('HGET', sizes, 'sum'))
        checks_left = checks_left - check_kept(math.max(FEW, checks_left))
    end
    return exceeded(what, bytes)
end

local function admit(what, id, idem, bytes)
    local other = idem ~= '' and call('GET', 'idem:' .. idem)
    id = other and call('EXISTS', 'job:' .. other) == 1 and other or id
    local state = call('HGET', 'job:' .. id, 'state')
    if state and state ~= 'unconfirmed' then
        return 'a'
    elseif call('ZSCORE', lists.waiting, id) then
        call('ZADD', lists.waiting, now, id)
        return 'a'
    elseif what == 'repeat' then
        return 'r'
    end
    if not has_checked and exceeded(what, bytes) then
        has_checked = true
        check_further()
    end
    local code = what == 'job' and refusal or make_room(what, bytes) -- no job overtakes one that was refused
    if code then
        refusal = what == 'job' and code or refusal
        return code
    end
    call('ZADD', what == 'job' and lists.waiting or kept, what == 'job' and now or now + request.upload_ms, id)
    if bytes_max > 0 then
        resize(id, bytes)
    end
    return 'a'
end

local codes = {}
for i, need in ipairs(request.needs) do
    codes[i] = admit(need.what, need.id, need.idem, tonumber(need.bytes))
end
save()
return {'ok', waiting = call('ZCARD', lists.waiting), kept_bytes = sum, data = table.concat(codes)}
