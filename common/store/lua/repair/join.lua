#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- join - lets a gateway (api/repair/join.c) concatenate results that are too many or too large for a message into one
-- blob, the input of a job with result_of. tasks.lua requests the join, and releases the job afterwards. By `verb`:
--
--   take{}                returns ok{last_id}, a job that is reserved while the gateway calls within HELD_MS; or gone
--   read{id, cursor}      returns ok{has_more, last_id, items}: the next cursor ('' at first), and for some results, in
--                         order, a blob name and '', or '' and the bytes
--   hold{id}              extends the reservation
--   done{id, blob, size}  the blob becomes the job's own
--   fail{id, reason}
-- The last four return gone if the job no longer needs a join.
--
--   joins    zset of jobs by when any gateway may take them
--   job:ID   also joined: the input, as refs; or join-error: an id, a space, and what is wrong with its result
local HELD_MS, STEP_BYTES = 10000, 1048576
local verb, now = request.verb, (clock())
local id = request.id or call('ZRANGEBYSCORE', 'joins', '-inf', now, 'LIMIT', 0, 1)[1]
if not id or not call('ZSCORE', 'joins', id) then
    return 'gone'
end
local key = 'job:' .. id
local job = call('HMGET', key, 'state', 'waits', 'result_of')
if job[1] ~= 'pending' or not job[2] then
    call('ZREM', 'joins', id)
    return 'gone'
end
call('ZADD', 'joins', now + HELD_MS, id)

local function conclude(field, value)
    call('HSET', key, field, value)
    call('ZREM', 'joins', id)
    job_waits.request_check(id)
end

local items, bytes, problem = {}, 0, nil

local function add_result(other)
    if bytes >= STEP_BYTES then
        return false
    end
    local result, why = job_results.result_of(other)
    if not result then
        problem = other .. ' ' .. why
        return false
    end
    items[#items + 1], items[#items + 2] = result.blob or '', result.text or ''
    bytes = bytes + result.bytes
    return true
end

-- The cursor is the current source's offset in result_of, a colon, and the cursor within that source if it is a group.
local function read(cursor)
    local at, within = string.match(cursor == '' and '1:' or cursor, '^(%d+):(.*)$')
    local source, is_over = string.match(job[3], '[^,]+', at), true
    if groups.state(source) then
        local seen
        within, is_over, seen = groups.walk(source, within, add_result)
        if is_over and seen < tonumber(call('HGET', 'set:' .. source, 'accepted') or 0) then
            problem = source .. ' has jobs whose results are no longer kept'
        end
    else
        add_result(source)
    end
    if problem then
        conclude('join-error', problem)
        return 'gone'
    end
    if is_over then
        at, within = at + #source + 1, ''
    end
    return {'ok', items = items, has_more = tonumber(at) <= #job[3], last_id = at .. ':' .. within}
end

if verb == 'read' then
    return read(request.cursor)
elseif verb == 'done' then
    local refs = '{"blobs":["' .. request.blob .. '"],"size":' .. request.size .. '}'
    links.add_blobs(id, refs, '+inf')
    call('HSET', key, 'own', request.blob)
    conclude('joined', refs)
elseif verb == 'fail' then
    conclude('join-error', job[3] .. ' gave results that cannot be joined: ' .. request.reason)
end
return {'ok', last_id = id}
