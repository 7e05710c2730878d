-- SPDX-License-Identifier: Apache-2.0
-- endings.lua - records the ends of members in their group, and notifies those who wait. groups.lua describes the keys.
local NOTICE_RESULT_BYTES = 4096
local PEAK_STEPS = 16 -- sizes in the histogram of peaks for each doubling
local t = {KEPT_MAX = '1000000'} -- entries in a stream of ends

-- Notifies the clients and jobs that wait for the next end, or for the end of the group.
function t.notify(group, watch, await, has_ended)
    if watch or await and has_ended then
        call('HDEL', 'set:' .. group, 'watch', 'await')
        publish('millrace:group', group)
    end
    if has_ended and call('HDEL', 'set:' .. group, 'awaited') == 1 then
        job_waits.request_check('after:' .. group)
    end
end

-- Publishes a completed member with its result, if only streams of results watch the group. That saves them a call.
-- The notice extends that of a watched job, because subscribers of millrace:group expect nothing but an id.
-- s: the group before this end. Returns whether it did.
local function publish_result(group, s, id, position)
    if not s.watch or tonumber(s.watch) < now_ms() then
        return false
    end
    local key = 'job:' .. id
    local r = call('HMGET', key, 'out', 'bytes', 'total', 'said')
    local result = not r[3] and (r[1] or (tonumber(r[2]) or 0) <= NOTICE_RESULT_BYTES and call('GET', 'out:' .. id))
    if not result then
        return false
    end
    local has_output = (r[4] or call('EXISTS', 'said:' .. id) == 1) and '1' or '0'
    local notice = {this_call.epoch, call('HGETALL', key), result, group, s.last or '0', position, has_output}
    publish('millrace:ended', id .. '\n' .. cmsgpack.pack(notice))
    return true
end

-- Appends these members to the stream of ends. Returns the position of the last one.
local function append_ends(group, ids, last)
    local created_us = (members.time_of(group) + 1) * 1000
    local key, before = 'set-ends:' .. group, math.max(tonumber(last) or 0, this_call.epoch - created_us)
    local scores, format = call('ZMSCORE', 'jobs', unpack(ids)), string.format
    for i = 1, #ids - 1 do
        call('XADD', key, format('%d-0', before + i), 'id', ids[i], 'at', scores[i] or 0)
    end
    last = format('%d', before + #ids)
    call('XADD', key, 'MAXLEN', '~', t.KEPT_MAX, last .. '-0', 'id', ids[#ids], 'at', scores[#ids] or 0)
    return last
end

-- Returns the group's fields. Recreates a lost group.
local function read(group)
    local s = call('HMGET', 'set:' .. group, 'last', 'watch', 'await', 'closed', 'remade', 'created', 'callback',
                   'began', 'on-fail', 'cancelled', 'retain', 'expires', 'unfetched', 'has-unfetched')
    if not s[6] then
        s[1] = groups.recreate(group)
    end
    return {last = s[1], watch = s[2], await = s[3], closed = s[4], remade = s[5], callback = s[7],
            began = s[8], on_fail = s[9], cancelled = s[10], retain = s[11], expires = s[12], unfetched = s[13],
            has_unfetched = s[14]}
end

-- Records the end of these counted members. started: false if they never ran. Returns the group's fields.
function t.end_all(group, ids, state, retention, started, finished)
    local key, live, s = 'set:' .. group, 'set-live:' .. group, read(group)
    call('ZREM', live, unpack(ids))
    local count = call('HINCRBY', key, state == 'cancelled' and 'cancelled-jobs' or state, ids[2] and #ids or '1')
    local position = append_ends(group, ids, s.last)
    call('HSET', key, 'last', position, 'finished', finished)
    local is_needed = call('EXISTS', 'blob:result-' .. group, 'blob:end-' .. group) > 0
    if is_needed and call('EXISTS', 'blob:result-' .. group) == 1 then
        -- needs.lua has not set this if, after a loss of data, the group was recreated after the job that needs it.
        call('HSET', key, 'members-kept', 1)
        for _, id in ipairs(ids) do
            needs.keep_job(id)
        end
    end
    if started and (not s.began or tonumber(started) < tonumber(s.began)) then
        call('HSET', key, 'began', started)
    end
    if state == 'failed' and s.on_fail and count >= tonumber(s.on_fail) and not s.cancelled then
        groups.stop(group)
        s.closed, s.retain = '1', call('HGET', key, 'retain')
    end
    local is_last = call('ZCARD', live) == 0
    if is_last then
        members.start_expiry(group, s.closed, retention)
        if is_needed or s.retain or s.expires or s.has_unfetched then
            groups.review_expiry(group)
        end
    end
    local has_ended = is_last and (s.closed or s.remade) and groups.is_empty(group)
    if has_ended or ids[2] or state ~= 'completed' or not publish_result(group, s, ids[1], position) then
        t.notify(group, s.watch, s.await, has_ended)
    end
    if s.callback and s.closed and is_last then
        job_results.queue_callback(key)
    end
    return s
end

-- A histogram keeps the group's size, and the time to read it, independent of the number of members.
local function count_peak(key, bytes)
    local size = 2 ^ (math.ceil(PEAK_STEPS * math.log(bytes) / math.log(2)) / PEAK_STEPS)
    call('HINCRBY', key, string.format('peak:%.0f', size), '1')
    if bytes > (tonumber(call('HGET', key, 'peak')) or 0) then
        call('HSET', key, 'peak', string.format('%.0f', bytes))
    end
end

-- Like end_all for one member, which is also added to the group's sums. from: its state before.
function t.end_member(group, id, from, state, retention)
    if from == 'unconfirmed' then
        members.count_member(id)
    end
    local j = call('HMGET', 'job:' .. id, 'started', 'finished', 'cpu', 'cpu-before', 'code', 'raised', 'peak',
                   'grown', 'kind')
    local key, cpu = 'set:' .. group, (tonumber(j[3]) or 0) + (tonumber(j[4]) or 0)
    if cpu > 0 then
        call('HINCRBY', key, 'cpu', cpu)
    end
    if state == 'completed' and j[7] and j[7] ~= '0' then
        count_peak(key, tonumber(j[7]))
    end
    if state == 'completed' and j[8] then
        call('HINCRBY', key, 'grown', 1)
    end
    if state == 'completed' and j[6] then
        call('HINCRBY', key, 'raised', j[6])
    elseif state == 'failed' then
        local code = j[5] or 'lost'
        call('HINCRBY', key, 'error:' .. code, 1)
        call('HSETNX', key, 'example:' .. code, id)
        call('HSET', 'job:' .. id, 'failed-as', code)
    end
    local s = t.end_all(group, {id}, state, retention, j[1], j[2] or clock())
    if s.retain or s.unfetched and unfetched.is_for(j[9]) then
        needs.keep_job(id) -- tasks.lua does this for the jobs of bundles
    end
end

return t
