-- SPDX-License-Identifier: Apache-2.0
-- uses: evicted fetched needs
-- handed_out.lua - jobs whose results pull.lua has returned, and their eviction when Redis refuses a call.
--
-- A pull leaves the record as it is, and the result readable. The answer of a pull with an Idempotency-Key has its own
-- copy of the results, and outlasts their eviction.
--
-- Release 0.5.0 only takes a pulled job out of done:KIND. So a scan looks for completed jobs that are in neither set,
-- and takes the time of the find for that of the pull.
--
--   work:pulled       zset of ids, by the time of the pull; a later time if the job was still in use at the last look
--   work:pulled:scan  hash: rank: the next one in listed:KIND; next: when it may go on; trimmed: jobs that ended until
--                     then may be absent from done:KIND without a pull
handed_out = function()
    local KIND = 'hash' -- no other is pulled
    local PULLED, SCAN, DONE, LIST = 'work:pulled', 'work:pulled:scan', 'done:' .. KIND, 'listed:' .. KIND
    local KEPT_MS, RECHECK_MS = 120000, 30000
    local STEP, SCAN_STEP = 200, 1000
    local SCAN_JOBS_PER_MS = 10 -- on average over a round and the pause after it
    local FOUND_MAX = 100000 -- entries take memory too, so the scan adds none beyond these to a nearly full Redis
    local JOB_BYTES = 800 -- a record with its entries in the indexes takes more
    local now = clock()
    local t = {}
    handed_out = function()
        return t
    end

    -- Returns about how much memory an eviction could free now.
    function t.bytes()
        return JOB_BYTES * call('ZCOUNT', PULLED, '-inf', now - KEPT_MS)
    end

    -- ---- eviction ----

    -- The client of a group reads its members' records for as long as the group runs, or retains them.
    local function is_in_use(id, group)
        return fetched().is_in_use(id) or
            group and (call('EXISTS', 'set-live:' .. group) == 1 or needs().retained_till(group) > now)
    end

    -- Evicts one step of jobs. Returns whether any were due.
    function t.free_memory(cause)
        local entries, gone = call('ZRANGEBYSCORE', PULLED, '-inf', now - KEPT_MS, 'WITHSCORES', 'LIMIT', 0, STEP), {}
        for i = 1, #entries, 2 do
            local id = entries[i]
            local r = call('HMGET', 'job:' .. id, 'state', 'finished', 'group')
            if r[1] ~= 'completed' or r[2] - entries[i + 1] > 0 or call('ZSCORE', DONE, id) then
                call('ZREM', PULLED, id) -- the entry is of an earlier job with this id, or of an end that Redis lost
            elseif is_in_use(id, r[3]) then
                call('ZADD', PULLED, now - KEPT_MS + RECHECK_MS, id)
            else
                fetched().unmark(id)
                evicted().count_in(r[3])
                gone[#gone + 1] = id
            end
        end
        evicted().note(gone, evicted().PULLED, cause)
        evicted().delete(gone)
        return #entries > 0
    end

    -- ---- release 0.5.0 ----

    -- Removes entries of jobs whose expiry that release has seen first.
    local function prune(till)
        for _, id in ipairs(call('ZRANGEBYSCORE', PULLED, '-inf', till, 'LIMIT', 0, SCAN_STEP)) do
            if call('EXISTS', 'job:' .. id) == 0 then
                call('ZREM', PULLED, id)
            end
        end
    end

    -- Adds those of these completed jobs that were pulled. Returns whether there were any.
    local function add_pulled(ids, trimmed)
        local waiting, known = call('ZMSCORE', DONE, unpack(ids)), call('ZMSCORE', PULLED, unpack(ids))
        local has_found = false
        for i, id in ipairs(ids) do
            local r = not waiting[i] and not known[i] and call('HMGET', 'job:' .. id, 'finished', 'written', 'expires')
            if r and tonumber(r[1] or 0) > trimmed and not r[2] and tonumber(r[3] or math.huge) > now then
                has_found = call('ZADD', PULLED, now, id) == 1
            end
        end
        return has_found
    end

    -- Takes one step of the scan. is_short: Redis is nearly full. Returns whether another is worthwhile at once.
    function t.scan(retention, is_short)
        local s = call('HMGET', SCAN, 'rank', 'next', 'trimmed')
        local rank, trimmed = tonumber(s[1] or 0), math.max(s[3] or 0, now - retention)
        local first, last = call('ZCOUNT', LIST, '-inf', LISTED.completed), call('ZCOUNT', LIST, '-inf', LISTED.failed)
        prune(now - retention)
        if first == last then
            return false
        end
        call('HSET', SCAN, 'trimmed', string.format('%d', trimmed))
        if tonumber(s[2] or 0) > now or is_short and call('ZCARD', PULLED) >= FOUND_MAX then
            return false
        end
        local from = math.max(first, math.min(rank, last - 1))
        local has_found = add_pulled(call('ZRANGE', LIST, from, math.min(from + SCAN_STEP, last) - 1), trimmed)
        if from + SCAN_STEP >= last then
            call('HSET', SCAN, 'rank', 0, 'next', string.format('%d', now + (last - first) / SCAN_JOBS_PER_MS))
            return false
        end
        call('HSET', SCAN, 'rank', from + SCAN_STEP)
        return has_found or is_short
    end

    return t
end
