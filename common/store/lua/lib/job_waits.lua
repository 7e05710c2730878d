-- SPDX-License-Identifier: Apache-2.0
-- job_waits.lua - jobs that start later, or after others.
local LATEST = RUNNING - 1 -- the start time of a job that waits for others
local t = {}

-- Asks the gateways to check this entry of `looks` at once.
function t.request_check(entry)
    call('ZADD', 'looks', (clock()), entry)
    publish('millrace:outbox', '')
end

-- Returns the score in ix: of a job that is pending from `since` on: that time, or its earliest start if later.
function t.wait_for_start(id, kind, since)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'delay', 'not_before', 'created', 'waits')
    if not (r[1] or r[2] or r[4]) then
        return since
    end
    local starts = math.min(LATEST, math.max((r[1] or 0) * 1000 + r[3], tonumber(r[2] or 0)))
    if r[4] then
        starts = LATEST
        call('PERSIST', 'in:' .. id)
        t.request_check(id)
    elseif starts <= since then
        return since
    else
        call('HSET', key, 'not_before', starts, 'queued', starts)
    end
    call('ZADD', 'listed:' .. kind, call('ZSCORE', 'jobs', id) or since, id)
    return starts
end

return t
