-- SPDX-License-Identifier: Apache-2.0
-- needs.lua - keeps blobs, records and results for as long as a job or a schedule refers to them, or a group retains
-- them. Retaining only delays an expiry: clients can still delete a retained job or its result.
-- The time that follows from this is the regular one. unfetched.lua may extend it.
--
--   blob:NAME     zset of the holders that need NAME, by until when; +inf if unknown. It expires with its last entry.
--                 A holder is a job's id, schedule:ID, or `submit` (lend.lua).
--                 NAME is one of:
--                   the name of a blob or a program
--                   end-ID      the record of a completed job, or of a group, that other jobs come after
--                   result-ID   the same with the job's result, or the results of the group's members
--   work:needed   zset of the IDs in such names and of the groups with `retain`, by when tasks.lua must renew or
--                 release them; work:needed:ID is its cursor in the members of a group
--   job:ID, set:ID   also expires: the record's own expiry, while it is kept for longer
--   set:ID        also members-kept: 1 if some members may be kept for longer
--   job:ID        also withheld: the result is removed for clients, but its bytes are needed. Its blob, or ''
--
-- A needed record gets a long TTL that is renewed, so that no key stays for ever if its entry in work:needed is lost.
local LEASE_MS = 30 * 86400000
local RELEASED_MS = 3600000 -- the least time for which a record outlives its extension
local t = {}

-- Returns until when the name is needed: a time, math.huge, or 0 if it is not needed.
function t.till(name)
    local last = call('ZRANGE', 'blob:' .. name, '-1', '-1', 'WITHSCORES')[2]
    return last == 'inf' and math.huge or tonumber(last) or 0
end

-- Returns until when a job's result is needed.
function t.result_till(id)
    local group = call('HGET', 'job:' .. id, 'group')
    return math.max(t.till('result-' .. id), group and t.till('result-' .. group) or 0)
end

-- Returns until when the record of a job or group is needed.
function t.record_till(id)
    return math.max(t.result_till(id), t.till('end-' .. id))
end

-- Returns until when a group retains its ended members: a time, math.huge before its end, or 0.
function t.retained_till(group)
    local key = 'set:' .. group
    local s = call('HMGET', key, 'retain', 'closed', 'finished', 'expires')
    if not s[1] then
        return 0
    elseif call('ZCARD', 'set-live:' .. group) > 0 then
        return math.huge
    end
    local till = math.max(s[2] or 0, s[3] or 0) + s[1]
    if s[2] then
        return till
    end
    -- An open group never ends. It is abandoned once its own expiry has passed, too.
    return math.max(till, s[4] or now_ms() + call('PTTL', key)) > now_ms() and math.huge or 0
end

-- Returns until when others need an ended job, or its group retains it.
local function job_till(id, state, group)
    local retained = group and t.retained_till(group) or 0
    return retained < math.huge and state == 'completed' and math.max(retained, t.record_till(id)) or retained
end

local function group_till(id)
    return math.max(t.record_till(id), t.retained_till(id))
end

-- Returns when a job or group would expire without unfetched.lua; math.huge if that is not known yet.
function t.regular_till(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'group')
    local key = (r[1] and 'job:' or 'set:') .. id
    local ttl = call('PTTL', key)
    local own = ttl < 0 and math.huge or call('HGET', key, 'expires') or now_ms() + ttl
    return math.max(own, r[1] and job_till(id, r[1], r[2]) or group_till(id))
end

local function leased(till)
    return math.min(till, now_ms() + LEASE_MS)
end

-- Lets the record `key` and these other keys expire at `till`, or at their own time if that is later. Returns the
-- new expiry and their own, or nil if it has changed nothing.
local function expire_at(till, key, ...)
    local ttl, noted = call('PTTL', key), call('HGET', key, 'expires')
    local own = tonumber(noted) or now_ms() + ttl
    local at = math.max(own, leased(till))
    if ttl < 0 or at == own and not noted then
        return
    elseif at == own then
        call('HDEL', key, 'expires')
    else
        call('HSET', key, 'expires', own)
    end
    for _, each in ipairs({key, ...}) do
        call('PEXPIREAT', each, at)
    end
    return at, own
end

-- A failed job keeps its input as long as its record, so that it can be retried.
local function keep_input(id, till)
    call('PEXPIREAT', 'in:' .. id, till)
    call('ZADD', 'kept', 'XX', till, id .. '|' .. call('STRLEN', 'in:' .. id))
    local r = call('HMGET', 'job:' .. id, 'blobs', 'own')
    t.set(id, r[1] or '', till)
    for name in string.gmatch(r[2] or '', '%S+') do -- or spent.lua would check it every few seconds until then
        call('ZADD', 'spent', 'XX', till, name)
    end
end

-- A cancelled job can be replaced, and calls that raised can run again. Both need the job's blobs.
local function keep_for_rerun(id, till)
    t.set(id, unfetched.rerun_names(call('HGET', 'job:' .. id, 'blobs')), till)
end

local function read_job(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'withheld', 'group', 'input', 'kind', 'finished', 'kept-until',
                   'raised', 'spare', 'fetched', 'replaced-by', 'files')
    return {state = r[1], withheld = r[2], group = r[3], has_input = r[4] == '1', kind = r[5], finished = r[6],
            kept_until = r[7], may_rerun = r[8] or r[1] == 'cancelled',
            is_wanted = (r[12] or not r[9] and not r[10]) and (r[1] == 'completed' or not r[11])}
end

-- Sets the expiry of an ended job to what is needed now, which may be earlier than before.
function t.keep_job(id)
    local key, job = 'job:' .. id, read_job(id)
    if not is_end(job.state) then
        return
    elseif job.withheld then
        t.set(id, job.withheld, math.max(now_ms() + 1, leased(t.result_till(id))))
    end
    local till = job_till(id, job.state, job.group)
    local extended, is_first = unfetched.job_till(id, job)
    local at, own = expire_at(math.max(till, extended or 0), key, 'out:' .. id, 'group:' .. id, 'sealed:' .. id)
    if at and job.state == 'failed' and job.has_input then
        keep_input(id, at)
    elseif at and extended and job.may_rerun then
        keep_for_rerun(id, at)
    end
    -- The members of a running group are noted at its end, unless end_extension() has blobs to release.
    if at and extended and (till < math.huge or job.kept_until or job.may_rerun) then
        unfetched.note(key, id, extended, math.max(own, till), job.kept_until)
    end
    if is_first then
        t.keep_group(job.group)
    end
end

-- Returns a job to its regular expiry, after its result was fetched or removed, or the job was replaced.
function t.end_extension(id)
    local key = 'job:' .. id
    local own = unfetched.withdraw(id) and call('HGET', key, 'expires')
    if own then
        call('HSET', key, 'expires', math.max(own, now_ms() + RELEASED_MS))
        keep_for_rerun(id, nil)
        t.keep_job(id)
    end
end

-- Sets the expiry of a group, but not of its members: tasks.lua does that in steps.
function t.keep_group(id)
    local key, ends, till = 'set:' .. id, 'set-ends:' .. id, group_till(id)
    local extended, before = unfetched.group_till(id)
    local at, own = expire_at(math.max(till, extended or 0), key, ends, ends .. ':replaced')
    if at and extended then
        unfetched.note(key, id, extended, math.max(own, till), before)
    end
end

-- Has tasks.lua review the members of a group that retains them, because the time of its end has changed.
function t.review_retained(group)
    if call('HEXISTS', 'set:' .. group, 'retain') == 1 then
        call('ZADD', 'work:needed', 'LT', now_ms(), group)
    end
end

local function review(id, is_needed)
    if is_needed then
        t.keep_job(id)
        t.keep_group(id)
        if call('EXISTS', 'set:' .. id, 'blob:result-' .. id) == 2 then
            call('HSET', 'set:' .. id, 'members-kept', 1)
        end
    end
    if call('ZADD', 'work:needed', 'LT', 'CH', now_ms(), id) == 1 then
        publish('millrace:outbox', '')
    end
end

-- Registers that the holder needs these space-separated names until `till`, a time or '+inf'. nil releases them.
function t.set(holder, names, till)
    for name in string.gmatch(names, '%S+') do
        local key = 'blob:' .. name
        local other = string.match(name, '^result%-(.+)') or string.match(name, '^end%-(.+)')
        local before = other and t.till(name)
        if till == '+inf' then
            call('ZADD', key, till, holder)
        elseif till then
            call('ZREMRANGEBYSCORE', key, '-inf', now_ms()) -- a blob may outlive many holders
            call('ZADD', key, till, holder)
        else
            call('ZREM', key, holder)
        end
        local last = till == '+inf' and math.huge or t.till(name)
        if last == math.huge then
            call('PERSIST', key)
        elseif last > 0 then
            call('PEXPIREAT', key, last)
        end
        if other and last ~= before then
            review(other, last > before)
        end
    end
end

-- The same for a list of holders. `till` is required.
function t.set_all(holders, names, till)
    local entries = {}
    for i = 2, #holders do
        entries[2 * i - 3], entries[2 * i - 2] = till, holders[i]
    end
    t.set(holders[1], names, till) -- also sets the expiry, which the others share
    for name in string.gmatch(entries[1] and names or '', '%S+') do
        call('ZADD', 'blob:' .. name, unpack(entries))
    end
end

return t
