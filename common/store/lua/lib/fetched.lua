-- SPDX-License-Identifier: Apache-2.0
-- fetched.lua - results that a client has fetched, and their removal when space is short.
--
--   completed --mark--> fetched: readable, but in no quota --discard--> removed: only the record is left
--       \------------------------------discard--------------------------^
--
-- The files that are kept beside a result are not fetched with it. So they and the record outlast a result that was
-- only marked, and stay in the quota.
--
-- Keys. PLACE is `redis` or `disk`: where the result's bytes are.
--   job:ID             also spare: when the result was marked. (`fetched` is older, and means that it was removed.)
--   out:fetched:PLACE  zset of ids, by when their records expire: the oldest result first
--   out:fetched        hash ID -> size and blob names, space-separated. An expiry runs no script, so this entry is
--                      needed to correct the sum and to delete the blobs
--   out:fetched:bytes  hash PLACE -> sum of the sizes
local ENTRIES, SUMS = 'out:fetched', 'out:fetched:bytes'
local INDEX = {redis = ENTRIES .. ':redis', disk = ENTRIES .. ':disk'}
local SUBMIT_MS = 2000 -- a job that has one of the blobs as its input may not have its record yet
local YOUNG_MS = 120000 -- a record is kept at least so long, because a copy of its message may still arrive
local RECORDS_STEP, RESULTS_STEP, MEMORY_STEP_BYTES = 1000, 200, 262144
local t = {}

-- ---- the list of fetched results ----

local function sum(place)
    return tonumber(call('HGET', SUMS, place)) or 0
end
t.sum = sum

-- Bytes and blob names of a listed result; nil if it is not listed.
local function entry_of(id)
    local bytes, text = string.match(call('HGET', ENTRIES, id) or '', '^(%d+)(.*)$')
    local names = {}
    for name in string.gmatch(text or '', '%S+') do
        names[#names + 1] = name
    end
    return tonumber(bytes or nil), names
end

-- Id and expiry of the result with this rank; nil if there are fewer.
local function at_rank(place, rank)
    local entry = call('ZRANGE', INDEX[place], rank, rank, 'WITHSCORES')
    return entry[1], tonumber(entry[2] or nil)
end

-- Removes the job from the list of fetched results, if it is there.
function t.unmark(id)
    local bytes = entry_of(id) or 0
    call('HDEL', ENTRIES, id)
    for place, index in pairs(INDEX) do
        if call('ZREM', index, id) == 1 then
            if call('EXISTS', index) == 1 then
                call('HSET', SUMS, place, string.format('%.0f', sum(place) - bytes))
            else
                call('HDEL', SUMS, place)
            end
        end
    end
end

-- ---- one result ----

function t.blobs_of(id, spares_files)
    local r = call('HMGET', 'job:' .. id, 'blob', 'ties', 'files')
    local names = {r[1] or nil}
    names[#names + 1] = not spares_files and r[3] or nil
    for i, fence in ipairs(r[2] and job_results.tile_fences(id) or {}) do
        names[#names + 1] = id .. '-' .. (i - 1) .. '-' .. fence
    end
    return names
end

local function spend(names, at)
    for _, name in ipairs(names) do
        call('ZADD', 'spent', at, name)
    end
end

-- Undoes leave_quota if the sender's bytes are counted. Otherwise a sender could keep any amount of results by
-- marking them and naming them in a waiting job.
function t.rejoin_quota(id, sender, bytes)
    local sizes = 'quota:bytes:' .. sender
    local kept = call('HGET', sizes, 'sum')
    if kept and call('HSETNX', sizes, id, bytes) == 1 then
        call('HSET', sizes, 'sum', string.format('%.0f', kept + bytes))
        call('ZADD', 'quota:kept:' .. sender, 0, id)
    end
end

-- Removes the result of a completed job; its blobs may be deleted from `at` on. A result that pull.lua has yet to
-- return stays for that. If a job or schedule needs the result, only clients lose it, until t.release.
function t.discard(id, at, spares_files)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'kind', 'finished', 'sender', 'blob', 'total', 'spare', 'bytes', 'kept-until',
                   'files')
    t.unmark(id)
    call('HSETNX', key, 'fetched', now_ms())
    if r[9] and not spares_files then
        spend({r[9]}, at or now_ms() + SUBMIT_MS)
        call('HDEL', key, 'files', 'files-bytes')
        r[9] = nil
    end
    if r[8] and not r[9] then
        needs.end_extension(id)
    end
    if not r[5] and needs.result_till(id) > 0 then -- a result in tiles cannot be an input
        call('HSET', key, 'withheld', r[4] or '')
        call('HDEL', key, 'blob')
        if r[3] and r[6] then
            t.rejoin_quota(id, r[3], r[7])
        end
        return needs.keep_job(id)
    end
    spend(t.blobs_of(id, true), at or now_ms() + SUBMIT_MS)
    call('HDEL', key, 'blob', 'layout')
    if not call('ZSCORE', 'done:' .. r[1], id) then
        call('HDEL', key, 'out')
        call('DEL', 'out:' .. id)
    end
    if not r[9] then
        call('ZADD', 'fetched', r[2] or now_ms(), id)
    end
    if r[3] then
        call('ZADD', 'quota:kept:' .. r[3], 'XX', 0, id)
    end
end

-- Removes the bytes of a withheld result, unless they are still needed.
function t.release(id)
    local blob = call('HGET', 'job:' .. id, 'withheld')
    if blob and needs.result_till(id) == 0 then
        call('HDEL', 'job:' .. id, 'withheld')
        needs.set(id, blob, nil)
        spend({blob ~= '' and blob or nil}, now_ms() + SUBMIT_MS)
        t.discard(id, nil, true)
    end
end

-- Discards a listed result, whose record may have expired or changed. Returns its size.
-- cause: the shortage (evicted.lua), if there is one.
local function drop(id, at, cause)
    local bytes, names = entry_of(id)
    local r = call('HMGET', 'job:' .. id, 'spare', 'fetched')
    if r[1] and not r[2] then
        t.discard(id, at, true)
        if cause then
            call('HSET', 'job:' .. id, 'evicted', evicted.CAUSES[cause])
            evicted.note({id}, evicted.FETCHED, cause)
        end
    else
        t.unmark(id)
        spend(names, at or now_ms() + SUBMIT_MS)
    end
    return bytes or 0
end

-- quota.lua counts only jobs that have an entry in quota:bytes.
local function leave_quota(id, sender)
    local sizes = 'quota:bytes:' .. sender
    local r = call('HMGET', sizes, id, 'sum')
    if r[1] then
        call('HDEL', sizes, id)
        call('HSET', sizes, 'sum', string.format('%.0f', r[2] - r[1]))
        call('ZREM', 'quota:kept:' .. sender, id)
    end
end

-- Drops expired results, and the oldest ones while the total exceeds `max` bytes. Returns whether more may be due.
function t.trim(max)
    for _ = 1, RESULTS_STEP do
        local id, expires = at_rank('redis', 0)
        local other, other_expires = at_rank('disk', 0)
        if other and (not id or other_expires < expires) then
            id, expires = other, other_expires
        end
        if not id or expires > now_ms() and sum('redis') + sum('disk') <= max then
            return false
        end
        drop(id)
    end
    return true
end

-- Marks a completed job's result as fetched. A result larger than `max` is removed at once, and displaces no other.
-- A result in Redis is small, so it stays as long as the files beside it.
function t.mark(id, max)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'bytes', 'sender', 'expires', 'kept-until', 'files', 'blob')
    if r[5] and not r[6] then
        return
    end
    call('HSET', key, 'spare', now_ms())
    if r[5] then
        r[3] = nil
    elseif r[4] then
        needs.end_extension(id)
        r[3] = call('HGET', key, 'expires')
    end
    if max == 0 or tonumber(r[1]) > max then
        return t.discard(id, nil, true)
    end
    local names = t.blobs_of(id, true)
    local place = names[1] and 'disk' or 'redis'
    t.unmark(id) -- an earlier record may have had this id
    call('ZADD', INDEX[place], r[3] or now_ms() + call('PTTL', key), id)
    call('HSET', ENTRIES, id, r[1] .. ' ' .. table.concat(names, ' '))
    call('HINCRBY', SUMS, place, r[1])
    if r[2] and r[5] then
        call('ZADD', 'quota:kept:' .. r[2], 'XX', 0, id)
    elseif r[2] then
        leave_quota(id, r[2])
    end
    t.trim(max)
end

-- ---- freeing space ----

-- Returns whether a job, a schedule or the job's callback still needs the record.
function t.is_in_use(id)
    return needs.record_till(id) > 0 or call('ZSCORE', 'callbacks', 'job:' .. id)
end

-- Forgets the oldest jobs whose results were removed. Returns whether there were any.
local function forget_records(cause)
    local ids = call('ZRANGEBYSCORE', 'fetched', '-inf', now_ms() - YOUNG_MS, 'LIMIT', 0, RECORDS_STEP)
    local gone = {}
    for _, id in ipairs(ids) do
        if call('HEXISTS', 'job:' .. id, 'fetched') == 0 then
            call('ZREM', 'fetched', id)
        elseif t.is_in_use(id) then
            call('ZADD', 'fetched', now_ms(), id)
        else
            gone[#gone + 1] = id
        end
    end
    evicted.note(gone, evicted.FETCHED, cause)
    evicted.delete(gone)
    return #ids > 0
end

local function drop_from_redis(cause)
    local ids, bytes = call('ZRANGE', INDEX.redis, 0, RESULTS_STEP - 1), 0
    for _, id in ipairs(ids) do
        if bytes < MEMORY_STEP_BYTES then
            bytes = bytes + drop(id, nil, cause)
        end
    end
    return #ids > 0
end

-- A result on disk uses memory only for its record, so dropping it helps only if the record can be deleted next.
local function drop_for_records(cause)
    local has_dropped = false
    for _, id in ipairs(call('ZRANGE', INDEX.disk, 0, RESULTS_STEP - 1)) do
        if (tonumber(call('HGET', 'job:' .. id, 'finished')) or 0) <= now_ms() - YOUNG_MS then
            drop(id, nil, cause)
            has_dropped = true
        end
    end
    return has_dropped
end

-- Frees some Redis memory, with the cheapest loss first. Returns false if nothing is left to free.
function t.free_memory(cause)
    return forget_records(cause) or drop_from_redis(cause) or drop_for_records(cause)
end

local function is_input(names)
    for _, name in ipairs(names) do
        if call('EXISTS', 'blob:' .. name) == 1 then
            return true
        end
    end
end

-- Drops the oldest results on disk that are no job's input, up to `wanted` bytes or one step; none if their total
-- is below `needed`. Returns whether any result was dropped, and their blobs, which can be deleted at once. Needed
-- results free nothing but leave the list, or each call would read a whole group again.
function t.free_disk(needed, wanted, cause)
    local all, rank, count = {}, 0, 0
    while wanted > 0 and count < RESULTS_STEP and (all[1] or sum('disk') >= needed) do
        local id = at_rank('disk', rank)
        if not id then
            break
        end
        local _, names = entry_of(id)
        if is_input(names) then
            rank = rank + 1
        elseif needs.result_till(id) > 0 then
            drop(id, nil, cause)
            count = count + 1
        else
            wanted, count = wanted - drop(id, now_ms(), cause), count + 1
            for _, name in ipairs(names) do
                all[#all + 1] = name
            end
        end
    end
    return count > 0, all
end

return t
