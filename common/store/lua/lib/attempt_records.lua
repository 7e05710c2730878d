-- SPDX-License-Identifier: Apache-2.0
-- attempt_records.lua - writes what an attempt has reported to the job's record.
local TRIES_MAX, TRY_DETAIL_BYTES = 10, 200
local t = {}

-- Returns the first `count` entries of `tries`.
local function first_tries(tries, count)
    local at = 1
    for _ = 1, count do
        local _, to, detail, output = string.find(tries, '^[^\n]* (%d+) (%d+)\n', at)
        if not to then
            return tries
        end
        at = to + detail + output + 1
    end
    return string.sub(tries, 1, at - 1)
end

-- Returns an error as the field `detail` has it. born: the owner's.
function t.with_cause(detail, born)
    local cause = (cjson.decode(born).ended or {}).cause
    detail = string.gsub(detail, '\n', ' ')
    return cause and cause ~= detail and string.gsub(cause, '\n', ' ') .. '\n' .. detail or detail
end

-- Records that the current attempt has ended without a result. born: the owner's, whose `ended` has the status,
-- usage and last output; nil if the owner was lost.
function t.record_try(id, now, code, detail, born)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'attempt', 'owner', 'started', 'cpu', 'peak', 'tries')
    local e = born and cjson.decode(born).ended or {}
    local output = e.said or ''
    detail = string.sub(detail, 1, (string.find(detail, '\n', 1, true) or 0) + TRY_DETAIL_BYTES)
    local entry = string.format('%s %s %s %.0f %s %s %s %s %d %d\n', r[1] or 0, r[2] or '-', r[3] or 0, now, code,
                                e.status or 0, e.cpu or r[4] or 0, e.peak or r[5] or 0, #detail, #output)
    call('HSET', key, 'tries', entry .. detail .. output .. first_tries(r[6] or '', TRIES_MAX - 1))
    call('HDEL', key, 'cpu', 'peak', 'tail', 'exception')
    if e.exception then
        call('HSET', key, 'exception', e.exception)
    end
    if e.tail or e.said then
        call('HSET', key, 'tail', e.tail or e.said)
    end
    if r[4] then
        call('HINCRBY', key, 'cpu-before', r[4])
    end
end

-- Gives a job the blob with its files, if its group has room for that. Returns whether it did.
local function keep_files(id, files)
    local group = call('HGET', 'job:' .. id, 'group')
    if group and call('EXISTS', 'set:' .. group) == 1 then
        local bytes = math.max(files.bytes, 4096) -- a file takes at least a block
        if (call('HGET', 'set:' .. group, 'files-bytes') or 0) + bytes > files.max then
            call('ZADD', 'spent', (clock()), files.blob)
            return false
        end
        call('HINCRBY', 'set:' .. group, 'files-bytes', string.format('%d', bytes))
    end
    call('HSET', 'job:' .. id, 'files', files.blob, 'files-bytes', string.format('%d', files.bytes))
    return true
end

-- Records the peak, the files, the remarks and the calls that raised, before the job completes. born: the owner's.
function t.record_report(id, born)
    local e = cjson.decode(born).ended
    if e and e.files and keep_files(id, e.files) then
        e.remarks = e.files.remarks
    end
    if e and (e.remarks or '') ~= '' then
        call('HSET', 'job:' .. id, 'remarks', e.remarks)
    end
    if e and e.peak then
        call('HSET', 'job:' .. id, 'peak', string.format('%d', e.peak))
    end
    if e and e.raised then
        call('HSET', 'job:' .. id, 'raised', e.raised, 'raised-cause', e.cause or '')
        call('ZADD', 'listed:raised', call('ZSCORE', 'jobs', id) or 0, id)
        call('HINCRBY', 'hist', 'raised|count', e.raised)
    end
end

return t
