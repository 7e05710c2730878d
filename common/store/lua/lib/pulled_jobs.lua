-- SPDX-License-Identifier: Apache-2.0
-- pulled_jobs.lua - jobs whose results pull.lua has returned, and their eviction when Redis refuses a call.
--
-- A pull leaves the record as it is, and the result readable. The answer of a pull with an Idempotency-Key has its own
-- copy of the results, and outlasts their eviction.
--
--   work:pulled  zset of ids, by the time of the pull; a later time if the job was still in use at the last look
local PULLED, DONE = 'work:pulled', 'done:hash' -- no other kind is pulled
local KEPT_MS, RECHECK_MS = 120000, 30000
local STEP = 200
local JOB_BYTES = 800 -- a record with its entries in the indexes takes more
local t = {}

-- Returns about how much memory an eviction could free now.
function t.bytes()
    return JOB_BYTES * call('ZCOUNT', PULLED, '-inf', now_ms() - KEPT_MS)
end

-- The client of a group reads its members' records for as long as the group runs, or retains them.
local function is_in_use(id, group)
    return fetched.is_in_use(id) or
        group and (call('EXISTS', 'set-live:' .. group) == 1 or needs.retained_till(group) > now_ms())
end

-- Evicts one step of jobs. Returns whether any were due.
function t.free_memory(cause)
    local entries, gone = call('ZRANGEBYSCORE', PULLED, '-inf', now_ms() - KEPT_MS, 'WITHSCORES', 'LIMIT', 0, STEP), {}
    for i = 1, #entries, 2 do
        local id = entries[i]
        local r = call('HMGET', 'job:' .. id, 'state', 'finished', 'group')
        if r[1] ~= 'completed' or r[2] - entries[i + 1] > 0 or call('ZSCORE', DONE, id) then
            call('ZREM', PULLED, id) -- the entry is of an earlier job with this id, or of an end that Redis lost
        elseif is_in_use(id, r[3]) then
            call('ZADD', PULLED, now_ms() - KEPT_MS + RECHECK_MS, id)
        else
            fetched.unmark(id)
            evicted.count_in(r[3])
            gone[#gone + 1] = id
        end
    end
    evicted.note(gone, evicted.PULLED, cause)
    evicted.delete(gone)
    return #entries > 0
end

return t
