#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- How much of their limits the owners of keys have used. Only keys with a limit come here.
--
-- quota(epoch, 'rate', owner, most, window_ms, count): counts requests. Answers ALLOWED LEFT WAIT_MS: the first so many
-- may be made, then so many more, and another one after this time.
-- quota(epoch, 'admit', owner, waiting_max, bytes_max, upload_ms, what, id, idem, bytes, ..): reserves room; a limit of 0 is
-- none. what: `job`, `upload` (counts for upload_ms), or `repeat`: a job that passes only if it is there already.
-- Answers WAITING BYTES LETTERS, a letter for each: a admitted; refused for w the jobs that wait, b the bytes, r as no repeat.
-- quota(epoch, 'release', owner, id): the upload is gone, or the job may not have been made.
-- quota(epoch, 'look'): brings the numbers of the next owner up to date. Answers how many owners have any.
--
-- The scripts that move jobs know nothing of this, so other keys pay nothing and workers of any version will do. Instead the
-- records of admitted jobs are read here, a bounded number in each call.
--
-- quota:owners         zset of those with entries, by the last look
-- quota:rate:OWNER     microseconds: when he has all requests of a window again
-- quota:waiting:OWNER  zset of jobs that were not seen to begin, by their admission
-- quota:running:OWNER  the same of those not seen to end, where bytes are limited
-- quota:kept:OWNER     zset of uploads and ended jobs by when they expire; 0: removed (also by discard.lua and work.lua)
-- quota:bytes:OWNER    hash ID -> bytes; `sum` of these; `waiting`, `running`: the rank where the next look goes on
local UNCONFIRMED_MS = 60000 -- a job without a record may still get one for so long
local NEEDED_MS = 10000 -- until an expired upload that a job needs is checked again
local FEW, MANY = 8, 512 -- records in one step
local verb, owner = ARGV[2], ARGV[3]
local now, now_us = clock()

if verb == 'rate' then
    local key, window = 'quota:rate:' .. owner, ARGV[5] * 1000
    local each = window / ARGV[4]
    local debt = math.min(window, math.max(0, (tonumber(call('GET', key)) or 0) - now_us))
    local free = math.floor((window - debt + 0.5) / each) -- the stored time is rounded
    local allowed = math.min(free, tonumber(ARGV[6]))
    debt = debt + allowed * each
    if allowed > 0 then
        call('SET', key, string.format('%.0f', now_us + debt), 'PX', ARGV[5])
    end
    return {'ok', string.format('%d %d %d', allowed, free - allowed, math.max(0, debt + each - window) / 1000)}
end

owner = owner or call('ZRANGE', 'quota:owners', 0, 0)[1]
if not owner then
    return {'ok', '0'}
end
local lists = {waiting = 'quota:waiting:' .. owner, running = 'quota:running:' .. owner}
local kept, sizes = 'quota:kept:' .. owner, 'quota:bytes:' .. owner

if verb == 'release' then
    call('ZADD', lists.waiting, 'XX', 0, ARGV[4])
    call('ZADD', kept, 'XX', 0, ARGV[4])
    return 'ok'
end

-- ---- what has become of them ---------------------------------------------------------

local sum = tonumber(call('HGET', sizes, 'sum')) or 0

-- bytes nil: it no longer counts.
local function resize(id, bytes)
    sum = sum + (bytes or 0) - (call('HGET', sizes, id) or 0)
    if bytes then
        call('HSET', sizes, id, bytes)
    else
        call('HDEL', sizes, id)
    end
end

-- A completed job keeps its result, a failed one may keep its input.
local function count_end(id, state)
    local r = call('HMGET', 'job:' .. id, 'fetched', 'bytes', 'input', 'withheld')
    local has_result = state == 'completed' and (not r[1] or r[4])
    if has_result or state == 'failed' and r[3] == '1' then
        resize(id, has_result and r[2] or call('HGET', sizes, id))
        call('ZADD', kept, now + call('PTTL', 'job:' .. id), id)
    else
        resize(id, nil)
    end
end

-- Returns whether the job has left this list.
local function follow(list, id, since)
    local r = call('HMGET', 'job:' .. id, 'state', 'forgotten')
    local state = r[1] ~= 'unconfirmed' and r[1]
    local is_live = state and not is_end(state)
    if is_live and (list == 'running' or state == 'pending') or not state and not r[2] and now - since < UNCONFIRMED_MS then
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

-- Most jobs begin and end in order, so the oldest are read, as long as that finds any.
local function look_at_oldest()
    for _, list in ipairs({'waiting', 'running'}) do
        local count = FEW
        while count <= MANY and step(list, 0, count) > 0 do
            count = count * 2
        end
    end
    for _, id in ipairs(call('ZRANGEBYSCORE', kept, 0, now, 'LIMIT', 0, 2 * MANY)) do
        local state = call('HGET', 'job:' .. id, 'state')
        local is_needed = call('EXISTS', 'blob:' .. id, 'schedule:' .. id) > 0 -- a schedule is admitted as an upload
        if is_needed or state and not is_end(state) then -- or retried by a person
            call('ZADD', kept, now + NEEDED_MS, id)
        else
            call('ZREM', kept, id)
            count_end(id, state)
        end
    end
end

-- Some do not (a delay, another kind), so all are read in turn.
local function look_further()
    for _, list in ipairs({'waiting', 'running'}) do
        local from = tonumber(call('HGET', sizes, list)) or 0
        local left, read = step(list, from, MANY)
        call('HSET', sizes, list, read < MANY and 0 or from + read - left)
    end
end

local function save()
    if call('EXISTS', lists.waiting, lists.running, kept) == 0 then
        call('DEL', sizes)
        call('ZREM', 'quota:owners', owner)
    else
        call('HSET', sizes, 'sum', sum)
        call('ZADD', 'quota:owners', verb == 'look' and 'XX' or 'NX', now, owner)
    end
end

look_at_oldest()
if verb == 'look' then
    look_further()
    save()
    return {'ok', tostring(call('ZCARD', 'quota:owners'))}
end

-- ---- admit ---------------------------------------------------------------------------

local waiting_max, bytes_max = tonumber(ARGV[4]), tonumber(ARGV[5])
local has_looked, refusal = false, nil

local function exceeded(what, bytes)
    return what == 'job' and waiting_max > 0 and call('ZCARD', lists.waiting) >= waiting_max and 'w' or
        bytes_max > 0 and sum + bytes > bytes_max and 'b' or nil
end

local function admit(what, id, idem, bytes)
    id = idem ~= '' and call('GET', 'idem:' .. idem) or id
    local state = call('HGET', 'job:' .. id, 'state')
    if state and state ~= 'unconfirmed' then
        return 'a'
    elseif call('ZSCORE', lists.waiting, id) then
        call('ZADD', lists.waiting, now, id)
        return 'a'
    elseif what == 'repeat' then
        return 'r'
    end
    local no = what == 'job' and refusal or exceeded(what, bytes) -- no job overtakes one that was refused
    if no and not has_looked then
        has_looked = true
        look_further()
        no = exceeded(what, bytes)
    end
    if no then
        refusal = what == 'job' and no or refusal
        return no
    end
    call('ZADD', what == 'job' and lists.waiting or kept, what == 'job' and now or now + ARGV[6], id)
    if bytes_max > 0 then
        resize(id, bytes)
    end
    return 'a'
end

local letters = {}
for i = 7, #ARGV, 4 do
    letters[#letters + 1] = admit(ARGV[i], ARGV[i + 1], ARGV[i + 2], tonumber(ARGV[i + 3]))
end
save()
return {'ok', string.format('%d %.0f %s', call('ZCARD', lists.waiting), sum, table.concat(letters))}
