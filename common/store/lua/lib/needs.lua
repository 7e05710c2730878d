-- SPDX-License-Identifier: Apache-2.0
-- needs.lua - keeps blobs, records and results for as long as a job or a schedule refers to them.
--
--   blob:NAME     zset of the holders that need NAME, by until when; +inf if unknown. It expires with its last entry.
--                 A holder is a job's id, schedule:ID, or `submit` (lend.lua).
--                 NAME is one of:
--                   the name of a blob or a program
--                   end-ID      the record of a completed job, or of a group, that other jobs come after
--                   result-ID   the same with the job's result, or the results of the group's members
--   work:needed   zset of the IDs in such names, by when tasks.lua must renew or release them;
--                 work:needed:ID is its cursor in the members of a group
--   job:ID, set:ID   also expires: the record's own expiry, while it is kept for longer
--   set:ID        also members-kept: 1 if some members may be kept for longer
--   job:ID        also withheld: the result is removed for clients, but its bytes are needed. Its blob, or ''
--
-- A needed record gets a long TTL that is renewed, so that no key stays for ever after a downgrade to a release that
-- does not know these names.
needs = function()
    local LEASE_MS = 30 * 86400000
    local now = clock()
    local t = {}
    needs = function()
        return t
    end

    -- Returns until when the name is needed: a time, math.huge, or 0 if it is not needed.
    function t.till(name)
        local last = call('ZRANGE', 'blob:' .. name, -1, -1, 'WITHSCORES')[2]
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

    local function leased(till)
        return math.min(till, now + LEASE_MS)
    end

    -- Lets the record `key` and these other keys expire at `till`, or at their own time if that is later.
    local function expire_at(till, key, ...)
        local ttl, noted = call('PTTL', key), call('HGET', key, 'expires')
        local own = tonumber(noted) or now + ttl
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
    end

    -- Sets the expiry of a completed job to what is needed now, which may be earlier than before.
    function t.keep_job(id)
        local r = call('HMGET', 'job:' .. id, 'state', 'withheld')
        if r[1] ~= 'completed' then
            return
        elseif r[2] then
            t.set(id, r[2], math.max(now + 1, leased(t.result_till(id))))
        end
        expire_at(t.record_till(id), 'job:' .. id, 'out:' .. id, 'group:' .. id, 'sealed:' .. id)
    end

    -- Sets the expiry of a group, but not of its members: tasks.lua does that in steps.
    function t.keep_group(id)
        expire_at(t.record_till(id), 'set:' .. id, 'set-ends:' .. id)
    end

    local function review(id, is_needed)
        if is_needed then
            t.keep_job(id)
            t.keep_group(id)
            if call('EXISTS', 'set:' .. id, 'blob:result-' .. id) == 2 then
                call('HSET', 'set:' .. id, 'members-kept', 1)
            end
        end
        if call('ZADD', 'work:needed', 'LT', 'CH', now, id) == 1 then
            publish('millrace:outbox', '')
        end
    end

    -- Registers that the holder needs these space-separated names until `till`, a time or '+inf'. nil releases them.
    function t.set(holder, names, till)
        for name in string.gmatch(names, '%S+') do
            local key = 'blob:' .. name
            local other = string.match(name, '^result%-(.+)') or string.match(name, '^end%-(.+)')
            local before = other and t.till(name)
            if till then
                call('ZREMRANGEBYSCORE', key, '-inf', now) -- a blob may outlive many holders
                call('ZADD', key, till, holder)
            else
                call('ZREM', key, holder)
            end
            local last = t.till(name)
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

    return t
end
