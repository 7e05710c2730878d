-- SPDX-License-Identifier: Apache-2.0
-- job_lists.lua - keeps the indexes for lists of jobs and groups free of expired records.
local t = {}

-- Removes jobs whose records are gone from all lists. is_deleted: by a client.
function t.unlist(ids, is_deleted)
    if #ids == 0 then
        return
    end
    call('ZREM', 'jobs', unpack(ids))
    call('ZREM', 'deadlines', unpack(ids))
    call('ZREM', 'work:pulled', unpack(ids))
    call('ZREM', 'listed:raised', unpack(ids))
    call('ZREM', 'listed:handed-back', unpack(ids))
    for _, kind in ipairs(work_queues.kinds()) do
        local scores = call('ZMSCORE', 'listed:' .. kind, unpack(ids))
        removed.add(kind, ids, scores, is_deleted)
        call('ZREM', 'listed:' .. kind, unpack(ids))
    end
end

-- Checks the next `count` jobs that are older than the retention, and unlists those whose records have expired.
-- Returns whether another call is worthwhile at once.
function t.jobs_trim(now, retention, count)
    local from = tonumber(call('GET', 'jobs:round')) or 0
    local entries = call('ZRANGE', 'jobs', from, from + count - 1, 'WITHSCORES')
    local gone, is_over = {}, #entries < 2 * count
    for i = 1, #entries, 2 do
        if tonumber(entries[i + 1]) > now - retention then
            is_over = true
            break
        end
        if call('EXISTS', 'job:' .. entries[i]) == 0 then
            gone[#gone + 1] = entries[i]
        end
    end
    t.unlist(gone)
    if is_over then
        call('DEL', 'jobs:round')
    else
        call('SET', 'jobs:round', from + count - #gone)
    end
    return not is_over and #gone > count / 2
end

-- Removes expired groups from a random range of `count` entries of `groups`.
function t.groups_trim(count)
    local _, jitter = clock()
    local from = jitter % math.max(1, call('ZCARD', 'groups'))
    for _, group in ipairs(call('ZRANGE', 'groups', from, from + count - 1)) do
        if call('EXISTS', 'set:' .. group) == 0 then
            call('ZREM', 'groups', group)
        end
    end
end

return t
