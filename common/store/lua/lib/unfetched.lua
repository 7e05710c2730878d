-- SPDX-License-Identifier: Apache-2.0
-- unfetched.lua - decides which jobs and groups are kept beyond their regular time, because nobody has fetched their
-- results (docs/reference/retention.md). needs.lua sets the TTLs, in the script that ends the job: the fleet may be
-- down when the regular time comes. From then on they are surplus, which surplus.lua deletes when space is short.
--
--   work:unfetched       hash of the gateways' settings in ms: keep (0: off), retention, blob-ttl. Absent if never on
--   work:unfetched:due   zset of jobs and groups by their regular time, when surplus.lua reviews them; 0: has changed
--   job:ID, set:ID       also kept-until: the extended expiry
--   set:ID               also unfetched: `keep` at its creation, unless its client gave `retain`;
--                        has-unfetched: 1 once a member is kept that long; evicted: members deleted for space
--   blob:rerun-NAME      as in needs.lua, but it only keeps the blob NAME from expiring. Clients can delete it
local t = {SETTINGS = 'work:unfetched', DUE = 'work:unfetched:due'}

-- Returns for how long new jobs and groups are kept, or 0.
function t.keep_ms()
    return tonumber(call('HGET', t.SETTINGS, 'keep')) or 0
end

-- Images count only in a group that retains them, such as that of `millrace map`.
function t.is_for(kind, is_retained)
    return kind == 'run' or kind == 'command' or kind == 'image' and is_retained
end

-- The result of a build is large, and its client stores a copy as packages.
local function is_build(id)
    return own_params(id).build
end

-- Returns the extended expiry of an ended job or nil, and whether it is the first such member of its group.
-- job: as needs.lua reads it.
function t.job_till(id, job)
    if not job.is_wanted or not t.is_for(job.kind, job.group) then
        return nil
    elseif not job.group then
        local ms = t.keep_ms()
        return tonumber(job.kept_until) or ms > 0 and not is_build(id) and job.finished + ms or nil
    end
    local key = 'set:' .. job.group
    local s = call('HMGET', key, 'unfetched', 'retain', 'closed', 'finished', 'has-unfetched')
    if not s[1] or not t.is_for(job.kind, s[2]) then
        return nil
    end
    local ended = s[2] and math.max(s[3] or 0, s[4] or 0) or job.finished
    return ended + s[1], not s[5] and call('HSET', key, 'has-unfetched', 1) == 1
end

-- Returns the extended expiry of a group or nil, and the one that it has now.
function t.group_till(group)
    local s = call('HMGET', 'set:' .. group, 'has-unfetched', 'unfetched', 'closed', 'finished', 'kept-until')
    return s[1] and math.max(s[3] or 0, s[4] or 0) + s[2] or nil, s[5]
end

-- Records the extended expiry of a job or group. regular: when it would expire otherwise. before: its `kept-until`.
function t.note(key, id, till, regular, before)
    call('HSET', key, 'kept-until', string.format('%d', till))
    call('ZADD', t.DUE, (before or regular == math.huge) and '0' or string.format('%d', regular), id)
end

-- Does what needs.keep_job would for a job without a group that has just completed, with fewer commands.
-- Returns false if the job needs that function.
function t.keep_single(id, retention, keep_ms)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'finished', 'expires', 'raised')
    if r[2] or r[3] or tonumber(keep_ms) <= tonumber(retention) or is_build(id) then
        return false
    end
    local own, till = string.format('%d', r[1] + retention), string.format('%d', r[1] + keep_ms)
    call('HSET', key, 'expires', own, 'kept-until', till)
    call('PEXPIREAT', key, till)
    call('PEXPIREAT', 'out:' .. id, till)
    call('ZADD', t.DUE, own, id)
    return true
end

-- Returns whether the job had an extended expiry. The caller sees to its TTL.
function t.withdraw(id)
    return call('HDEL', 'job:' .. id, 'kept-until') == 1 and call('ZADD', t.DUE, 0, id) >= 0
end

-- Returns the names under which a job holds its space-separated blobs for a rerun.
function t.rerun_names(blobs)
    return (string.gsub(blobs or '', '%S+', 'rerun-%0'))
end

-- Returns for how long after its end a group keeps unfetched results, or 0. s: its hash, which has `unfetched`.
-- Before a member has ended, one live member stands for all.
function t.group_ms(group, s)
    local live = not s['has-unfetched'] and call('ZRANGE', 'set-live:' .. group, 0, 0)[1]
    return (s['has-unfetched'] or live and t.is_for(call('HGET', 'job:' .. live, 'kind'), s.retain)) and s.unfetched or 0
end

return t
