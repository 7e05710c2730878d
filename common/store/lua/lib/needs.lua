-- SPDX-License-Identifier: Apache-2.0
-- needs(): keeps whatever future work refers to. It is in this file because workers of others put the scripts together
-- from a fixed list of files (docs/reference/protocol.md).
--
-- Keys
--   blob:NAME     zset of the holders that need NAME, by when they no longer do; +inf while that is not known. It lasts
--                 as long as its last entry. A holder is the id of a job, or schedule:ID. NAME is one of:
--                   the name of a blob or a program
--                   end-ID      the record of a completed job, or a group: others come after it
--                   result-ID   the same with the job's result, or with those of the group's members
--   work:needed   zset of the IDs in such names, by when work.lua is to renew or end their keeping;
--                 work:needed:ID, a hash: how far it has come with the members of a group
--   job:ID, set:ID   also expires: when the record would expire, while it is kept for longer
--   set:ID        also members-kept: 1: some members may be kept for longer
--   job:ID        also withheld: the result was removed for clients, but its bytes are needed. Its blob, or ''
--
-- Records are not made persistent but get a long TTL, which is renewed: no key stays for ever if the fleet goes back
-- to a version that does not know these names.
needs = function()
    local LEASE_MS = 30 * 86400000
    local now = clock()
    local t = {}
    needs = function()
        return t
    end

    -- Until when this name is needed: ms or math.huge; 0: it is not.
    function t.till(name)
        local last = call('ZRANGE', 'blob:' .. name, -1, -1, 'WITHSCORES')[2]
        return last == 'inf' and math.huge or tonumber(last) or 0
    end

    -- The same of a job's result.
    function t.result_till(id)
        local group = call('HGET', 'job:' .. id, 'group')
        return math.max(t.till('result-' .. id), group and t.till('result-' .. group) or 0)
    end

    -- The same of the record of a job or group.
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

    -- Keeps a completed job for as long as it is needed now, and no longer.
    function t.keep_job(id)
        local r = call('HMGET', 'job:' .. id, 'state', 'withheld')
        if r[1] ~= 'completed' then
            return
        elseif r[2] then
            t.set(id, r[2], math.max(now + 1, leased(t.result_till(id))))
        end
        expire_at(t.record_till(id), 'job:' .. id, 'out:' .. id, 'group:' .. id, 'sealed:' .. id)
    end

    -- The same of a group, without its members: work.lua goes through those in steps.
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

    -- The holder needs these names (blanks between) until then: ms or '+inf'. nil: no longer.
    function t.set(holder, names, till)
        for name in string.gmatch(names, '%S+') do
            local key = 'blob:' .. name
            local other = string.match(name, '^result%-(.+)') or string.match(name, '^end%-(.+)')
            local before = other and t.till(name)
            if till then
                call('ZREMRANGEBYSCORE', key, '-inf', now) -- a blob in use may outlive many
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
