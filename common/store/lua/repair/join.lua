#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups links rare
-- join(epoch, verb, ..): results that are too many or too large for a message are joined in a blob, by a gateway
-- (api/repair/join.c), as the input of a job with result_of. work.lua asks for that, and lets the job start afterwards.
--
-- take                  ok, a job and '': for this gateway alone while it calls within HELD_MS. gone: there is none
-- read, id, cursor      ok; `more` or `over`; the next cursor ('' at first); then of some results, in order, the name of
--                       the blob and '', or '' and the bytes
-- hold, id              the gateway is still copying
-- done, id, blob, size  the blob is the job's own from now on
-- fail, id, reason
-- These four answer gone if the job needs no joining any more.
--
-- Keys
--   joins    zset of the jobs by the time from which on any gateway may take them
--   job:ID   also joined, the input as a message names it; or join-error: an id, a blank, and what is wrong with its result
local HELD_MS, STEP_BYTES = 10000, 1048576
local verb, now = ARGV[2], (clock())
local id = ARGV[3] or call('ZRANGEBYSCORE', 'joins', '-inf', now, 'LIMIT', 0, 1)[1]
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
    rare().want_look(id)
end

local answer, bytes, wrong = {'ok', 'more', ''}, 0, nil

local function add_result(other)
    if bytes >= STEP_BYTES then
        return false
    end
    local result, why = rare().result_of(other)
    if not result then
        wrong = other .. ' ' .. why
        return false
    end
    answer[#answer + 1], answer[#answer + 2] = result.blob or '', result.text or ''
    bytes = bytes + result.bytes
    return true
end

-- The cursor: where the present source stands in result_of, a colon, and the cursor within it if it is a group.
local function read(cursor)
    local at, within = string.match(cursor == '' and '1:' or cursor, '^(%d+):(.*)$')
    local source, is_over, seen = string.match(job[3], '[^,]+', at), true, nil
    if groups().state(source) then
        within, is_over, seen = groups().walk(source, within, add_result)
        if is_over and seen < tonumber(call('HGET', 'set:' .. source, 'accepted') or 0) then
            wrong = source .. ' has jobs whose results are no longer kept'
        end
    else
        add_result(source)
    end
    if wrong then
        conclude('join-error', wrong)
        return 'gone'
    end
    if is_over then
        at, within = at + #source + 1, ''
    end
    answer[2], answer[3] = tonumber(at) > #job[3] and 'over' or 'more', at .. ':' .. within
    return answer
end

if verb == 'read' then
    return read(ARGV[4])
elseif verb == 'done' then
    local refs = '{"blobs":["' .. ARGV[4] .. '"],"size":' .. ARGV[5] .. '}'
    links().tie_blobs(id, refs, '+inf')
    call('HSET', key, 'own', ARGV[4])
    conclude('joined', refs)
elseif verb == 'fail' then
    conclude('join-error', job[3] .. ' gave results that cannot be joined: ' .. ARGV[4])
end
return {'ok', id, ''}
