-- SPDX-License-Identifier: Apache-2.0
-- evicted.lua - deletes the record of an evicted job, and keeps the cause for the log and for the job's 404.
--
-- Millions of jobs may be evicted, so only the newest have an entry. Of the others the time in the latest id remains.
--
--   work:evicted        zset of ids by CODES * a serial number + a code, which stands for the class and the cause
--   work:evicted:senders  hash ID -> the sender, for the entries that have one
--   work:evicted:state  hash: serial: the last one; logged: the score up to which gateways have logged the entries;
--                       CODE: the latest time in the ids whose entries were deleted; derived: the code of the last such
--                       id that has no time
local ENTRIES, SENDERS, STATE = 'work:evicted', 'work:evicted:senders', 'work:evicted:state'
local KEPT, UNLOGGED_MAX, STEP, CODES = 10000, 100000, 500, 32
local CLASSES = {'fetched', 'pulled', 'unfetched'}
local t = {FETCHED = 1, PULLED = 2, UNFETCHED = 3}
t.REDIS, t.MEMORY, t.BLOBS, t.DISK, t.KEY_BYTES, t.KEPT_MAX = 1, 2, 3, 4, 5, 6
t.CAUSES = {'Redis was short of memory', 'the machine was short of memory', 'the blob store was short of space',
            'the disk was nearly full', 'its key had reached the limit `bytes`', 'MILLRACE_KEPT_MAX was reached'}

-- Deletes an ended job with all that Redis has of it. The caller sees to its blobs.
function t.delete(ids)
    for _, id in ipairs(ids) do
        local r = call('HMGET', 'job:' .. id, 'kind', 'idem', 'sender')
        if r[2] and call('GET', 'idem:' .. r[2]) == id then
            call('DEL', 'idem:' .. r[2])
        end
        if r[3] then
            call('ZADD', 'quota:kept:' .. r[3], 'XX', 0, id)
        end
        kept_inputs.drop(id)
        call('ZREM', 'done:' .. r[1], id)
        call('ZREM', 'fetched', id)
        call('DEL', 'job:' .. id, 'out:' .. id, 'group:' .. id, 'sealed:' .. id)
    end
    job_lists.unlist(ids)
end

-- Tells the group, if any, that a member went before its client had fetched it.
function t.count_in(group)
    if group and call('EXISTS', 'set:' .. group) == 1 then
        call('HINCRBY', 'set:' .. group, 'evicted', 1)
    end
end

-- ---- the causes ----

local function time_of(id)
    return string.sub(id, 15, 15) == '7' and tonumber(string.sub(id, 1, 8) .. string.sub(id, 10, 13), 16)
end

local function describe(code)
    return CLASSES[math.floor(code / 8)], t.CAUSES[code % 8]
end

local function logged()
    return call('HGET', STATE, 'logged') or 0
end

-- Deletes up to `count` of the oldest entries. Returns whether there were any.
local function forget(count)
    local entries, latest = count > 0 and call('ZRANGE', ENTRIES, 0, count - 1, 'WITHSCORES') or {}, {}
    for i = 1, #entries, 2 do
        local code, time = entries[i + 1] % CODES, time_of(entries[i])
        call('HDEL', SENDERS, entries[i])
        if time then
            latest[code] = math.max(time, latest[code] or call('HGET', STATE, code) or 0)
        else
            latest.derived = code
        end
    end
    for field, value in pairs(latest) do
        call('HSET', STATE, field, string.format('%d', value))
    end
    return #entries > 0 and call('ZREMRANGEBYRANK', ENTRIES, 0, count - 1) > 0
end

-- Notes that these jobs, or their results, are evicted. Their records must still exist.
function t.note(ids, class, cause)
    if not ids[1] then
        return
    end
    local entries, before = {}, call('HINCRBY', STATE, 'serial', #ids) - #ids
    for i, id in ipairs(ids) do
        entries[2 * i - 1], entries[2 * i] = string.format('%d', (before + i) * CODES + class * 8 + cause), id
        local sender = call('HGET', 'job:' .. id, 'sender')
        if sender then
            call('HSET', SENDERS, id, sender)
        end
    end
    call('ZADD', ENTRIES, unpack(entries))
    forget(call('ZCARD', ENTRIES) - UNLOGGED_MAX)
end

-- Returns one step of the entries that no gateway has logged, as {id, class, cause}, and whether more may follow.
function t.take_unlogged()
    local entries = call('ZRANGEBYSCORE', ENTRIES, '(' .. logged(), '+inf', 'WITHSCORES', 'LIMIT', 0, STEP)
    local taken = {}
    for i = 1, #entries, 2 do
        taken[#taken + 1] = {entries[i], describe(entries[i + 1] % CODES)}
    end
    if taken[1] then
        call('HSET', STATE, 'logged', entries[#entries])
        forget(math.min(call('ZCOUNT', ENTRIES, '-inf', logged()) - KEPT, 2 * STEP))
    end
    return taken, #taken == STEP
end

-- Gives up one step of entries that were logged. Returns whether there were any.
function t.free_memory()
    return forget(math.min(call('ZCOUNT', ENTRIES, '-inf', logged()), STEP))
end

-- Returns whether it is certain that the job was evicted, and the class and the cause. If it is not, they are those
-- of the jobs that came next after it and were evicted; nil if there are none.
-- sender: unless it is '', the job of any other is like an id that never existed.
function t.why(id, sender)
    local score, time = call('ZSCORE', ENTRIES, id), time_of(id)
    if score and (sender == '' or call('HGET', SENDERS, id) == sender) then
        return true, describe(score % CODES)
    end
    local state, nearest, code = call('HGETALL', STATE), math.huge, nil
    for i = 1, #state, 2 do
        local value = tonumber(state[i + 1])
        if time and tonumber(state[i]) and value >= time and value < nearest then
            nearest, code = value, tonumber(state[i])
        elseif state[i] == 'derived' and string.sub(id, 15, 15) == '8' then
            code = value
        end
    end
    return false, describe(code or 0)
end

return t
