-- SPDX-License-Identifier: Apache-2.0
-- eviction.lua - the order in which data gives way when something is short (docs/reference/retention.md).
-- Within its regular time, a result that was neither pulled nor fetched is in no row, and so never goes.
local SPENT_MAX = 1000
local NEARLY_FULL = 0.9 -- as in store.h
local t = {}

-- Returns blobs that can be deleted at once; the newest, since older ones may be deleted and only still listed.
function t.spent_blobs()
    local names = {}
    for _, name in ipairs(call('ZRANGE', 'spent', clock(), '-inf', 'BYSCORE', 'REV', 'LIMIT', 0, SPENT_MAX)) do
        names[#names + 1] = call('EXISTS', 'blob:' .. name) == 0 and name or nil
    end
    return names
end

-- Each function takes one step for a shortage, and returns true if it has done something. The later rows then wait.
-- A shortage has a cause (evicted.lua), and:
--   memory    is_refusing: Redis has refused a call
--   blobs     wanted: bytes; needed: the part of them that is useless unless all of it is freed; later: what the
--             later rows could free. The function also returns the blobs to delete. `bytes` is what it could free
--   account   account: that of surplus.lua. Nothing else counts in those limits
local ORDER = {
    { -- spent blobs. Only the caller can measure what they free, so a write asks for them first, with `wanted` 0
        blobs = function(s)
            local names = s.cause == evicted.DISK and t.spent_blobs() or {}
            return names[1] and call('ZREM', 'spent', unpack(names)) > 0, names
        end,
    },
    { -- fetched results, and the records of removed ones
        memory = function(s) return fetched.free_memory(s.cause) end,
        blobs = function(s) return fetched.free_disk(s.needed - s.later, s.wanted, s.cause) end,
        bytes = function() return fetched.sum('disk') end,
    },
    { -- pulled results, which are never blobs. They wait for a refusal, and a nearly full Redis waits with them
        memory = function(s)
            if s.is_refusing then
                return pulled_jobs.free_memory(s.cause)
            end
            s.must_wait = s.cause == evicted.REDIS and pulled_jobs.bytes() > 0
        end,
    },
    { -- unfetched results that are past their regular time
        memory = function(s) return surplus.free_memory(s.cause) end,
        blobs = function(s) return surplus.free_disk(s.needed - s.later, s.wanted, s.cause) end,
        bytes = function() return surplus.disk_bytes() end,
        account = function(s) return surplus.evict_first(s.account, s.cause) end,
    },
    { -- the ids of jobs that are gone
        memory = function(s)
            return s.is_refusing and evicted.free_memory() or
                s.cause == evicted.REDIS and removed.free_memory(work_queues.kinds())
        end,
    },
    { -- spare copies, if that ends the shortage
        memory = function(s)
            return s.cause == evicted.REDIS and copies.free_memory(not s.is_refusing and NEARLY_FULL or nil)
        end,
        blobs = function(s)
            if s.cause == evicted.BLOBS and copies.sum('disk') >= (s.needed > 0 and s.needed or s.wanted) then
                return copies.give_up('disk', s.wanted)
            end
        end,
        bytes = function() return copies.sum('disk') end,
    },
}

local function bytes_after(position)
    local sum = 0
    for i = position + 1, #ORDER do
        sum = sum + (ORDER[i].bytes and ORDER[i].bytes() or 0)
    end
    return sum
end

local function step(resource, s)
    for position, row in ipairs(ORDER) do
        if row[resource] and not s.must_wait then
            s.later = s.needed and s.needed > 0 and bytes_after(position) or 0
            local has_acted, names = row[resource](s)
            if has_acted then
                return true, names or {}
            end
        end
    end
    return false, {}
end

-- Each of these takes one step, and returns whether another call may free more.

function t.free_memory(cause, is_refusing)
    return (step('memory', {cause = cause, is_refusing = is_refusing}))
end

function t.free_account(cause, account)
    return (step('account', {cause = cause, account = account}))
end

-- Also returns the blobs to delete.
function t.free_blobs(cause, needed, wanted)
    return step('blobs', {cause = cause, needed = needed, wanted = wanted})
end

return t
