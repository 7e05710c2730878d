#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- audit(epoch, what, ..): checks a bounded part of the records, indexes and counters, and repairs nothing. Returns ok
-- and JSON. Each entry of `found` has id, kind, state, why, since (ms), mark (unchanged while the job is), bare (no
-- owner and not in the outbox, so the broker should have a message) and final (established atomically by this call).
-- In arguments and answers, `kind` is the name of a work queue.
--
-- audit(epoch, 'oldest', kind, count): reports the bare jobs among the first `count` startable and retrying ones.
-- audit(epoch, 'check', kind, id, ..): the same for these ids, in any state.
-- audit(epoch, 'walk', since): one step of a walk through all indexes, the outbox and the kept inputs. There is one
-- walk at a time, in work:audit. Each gateway that wants a result runs steps until a walk that began at `since` (0:
-- now) or later is over. Returns since and is_over; at the end also outbox and owned (live jobs per kind in the outbox,
-- and with an owner), found, more (findings beyond FOUND_MAX), moving (sets whose byte sum kept changing) and gaps
-- (work:gaps); and per kind, uncopied (live jobs without a copy of their message) and suspects (of lost.lua).
local STEP = 250 -- entries in one step
local FOUND_MAX = 2000
local SUM_TRIES = 4 -- walks through a set whose sum does not match
local KEPT_MS = 60000 -- an abandoned walk expires after this time
local what, kind = ARGV[2], ARGV[3]
local LONG_MS = 60000 -- a job whose lease ended so long ago should have been taken over
local now = clock()
local found, seen_groups, outboxed, owned = {}, {}, 0, 0

local function report(id, state, mark, since, why, is_bare, is_final)
    found[#found + 1] = cjson.encode({id = id, kind = kind, state = state or '', mark = mark, since = since,
                                      why = why, bare = is_bare or nil, final = is_final or nil})
end

local function state_of_score(score)
    return score < RUNNING and 'pending' or score < WAITING and 'in-progress' or 'retrying'
end

-- Checks that a group's counters add up.
local function check_group(group)
    if seen_groups[group] then
        return
    end
    seen_groups[group] = true
    local s = call('HMGET', 'set:' .. group, 'accepted', 'completed', 'failed', 'cancelled-jobs')
    local accepted, sum = tonumber(s[1]) or 0, call('ZCARD', 'set-live:' .. group)
    for i = 2, 4 do
        sum = sum + (tonumber(s[i]) or 0)
    end
    if accepted ~= sum then
        report(group, '', '', 0, 'this group has accepted ' .. accepted .. ' jobs, and its states have ' .. sum,
               nil, true)
    end
end

-- Checks a job against its score in ix:. all: also report bare jobs that are pending or retrying.
local function check_job(id, score, all)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'state', 'kind', 'lease', 'owner', 'fence', 'group', 'placed')
    local state, group, queue = r[1], r[6], r[2] and queue_of(r[2], r[7])
    local mark = string.format('%.0f %s %s %s', score, state or '', r[3] or '', r[5] or '')
    if not state then
        return report(id, state, mark, 0, 'the index names it, and it has no record')
    end
    if state ~= state_of_score(score) or queue ~= kind then
        return report(id, state, mark, 0, 'the index has it as ' .. state_of_score(score) .. ' of the kind ' .. kind ..
            ', its record as ' .. state .. ' of ' .. (queue or 'none'))
    end
    if call('PTTL', key) >= 0 then
        return report(id, state, mark, 0, 'it has not ended, and its record expires')
    end
    if state == 'retrying' and call('EXISTS', 'in:' .. id) == 0 then
        return report(id, state, mark, 0, 'it is to run again, and its input is not kept')
    end
    if group then
        check_group(group)
        if not call('ZSCORE', 'set-live:' .. group, id) then
            report(id, state, mark, 0, 'its group ' .. group .. ' does not list it')
        end
    end
    if call('ZSCORE', 'outbox', id) then
        outboxed = outboxed + 1
    elseif state ~= 'in-progress' then
        if all then
            report(id, state, mark, enqueued.time_of(kind, id) or score - WAITING, '', true)
        end
    elseif r[4] and (tonumber(r[3]) or 0) > now - LONG_MS then
        owned = owned + 1
    elseif r[4] then
        local lease = tonumber(r[3]) or 0
        report(id, state, mark, lease, 'its lease ended ' .. math.floor((now - lease) / 1000) .. ' s ago', true)
    else
        report(id, state, mark, score - RUNNING, 'it has no owner between two visits', true)
    end
end

-- ---- some jobs ----

local function answer_found()
    return {'ok', '{"found":[' .. table.concat(found, ',') .. ']}'}
end

if what == 'oldest' then
    local count = ARGV[4] + math.min(STEP, call('ZCARD', 'work:enqueued:' .. kind)) -- those may be newer than they seem
    for _, range in ipairs({{'-inf', now}, {WAITING, '+inf'}}) do
        local part = call('ZRANGEBYSCORE', 'ix:' .. kind, range[1], range[2], 'WITHSCORES', 'LIMIT', 0, count)
        for i = 1, #part, 2 do
            check_job(part[i], tonumber(part[i + 1]), true)
        end
    end
    return answer_found()
end
if what == 'check' then
    for i = 4, #ARGV do
        local score = call('ZSCORE', 'ix:' .. kind, ARGV[i])
        if score then
            check_job(ARGV[i], tonumber(score), true)
        end
    end
    return answer_found()
end

-- ---- the walk ----

local key, found_key = 'work:audit', 'work:found'

-- Checks an outbox entry and returns its size.
local function check_message(id)
    local bytes = call('STRLEN', 'ob:' .. id)
    if bytes == 0 then
        report(id, call('HGET', 'job:' .. id, 'state'), '', 0, 'the outbox names it, and has no message of it',
               nil, true)
    end
    return bytes
end

-- Checks a failed job's kept input and returns its size.
local function check_input(entry, score)
    local id, bytes = string.match(entry, '^(.*)|(%d+)$')
    if score > now + 1000 and call('STRLEN', 'in:' .. (id or '')) ~= (tonumber(bytes) or 0) then
        report(id or entry, 'failed', '', 0, 'its input is said to be kept, and is not there as it was', nil, true)
    end
    return tonumber(bytes) or 0
end

-- Returns the name of the next set to walk through, or 'end'.
local function next_set(set)
    local names = {'kept', 'outbox'}
    for _, name in ipairs(work_queues.all()) do
        names[#names + 1] = 'ix:' .. name
    end
    table.sort(names)
    for _, name in ipairs(names) do
        if name > set then
            return name
        end
    end
    return 'end'
end

-- Compares a set's stored byte sum with the sum of its entries. Returns whether to walk through the set again, since it
-- may have changed meanwhile.
local function needs_recount(set, bytes)
    local sum, first = tonumber(call('GET', set .. ':bytes')) or 0, tonumber(call('HGET', key, 'sum'))
    if sum == bytes then
        return false
    elseif call('HINCRBY', key, 'tries:' .. set, 1) < SUM_TRIES then
        return true
    elseif sum ~= first then
        call('HSET', key, 'moving:' .. set, 1)
    else
        local why = string.format('it says %.0f, and the entries have %.0f', sum, bytes)
        report(set .. ':bytes', '', '', 0, why, nil, true)
    end
    return false
end

-- Returns the last entry; at the end nil, and whether to walk through the set again.
local function step_sum(set, rank)
    local entries, bytes = call('ZRANGE', set, rank, rank + STEP - 1, 'WITHSCORES'), 0
    if rank == 0 then
        call('HSET', key, 'bytes', 0, 'sum', call('GET', set .. ':bytes') or 0)
    end
    for i = 1, #entries, 2 do
        bytes = bytes + (set == 'outbox' and check_message or check_input)(entries[i], tonumber(entries[i + 1]))
    end
    bytes = call('HINCRBY', key, 'bytes', bytes)
    if #entries == 2 * STEP then
        return entries[#entries - 1]
    end
    return nil, needs_recount(set, bytes)
end

local function keep_found()
    for _, text in ipairs(found) do
        local id = cjson.decode(text).id .. ' ' .. kind
        if call('HEXISTS', found_key, id) == 0 and call('HLEN', found_key) == FOUND_MAX then
            call('HINCRBY', key, 'more', 1)
        else
            call('HSET', found_key, id, text)
        end
    end
end

-- Returns id, state, kind and group of the next jobs of an index, as a flat list. SORT_RO takes half the time, but the
-- Redis user may lack the right to it.
local function read_jobs(set, rank)
    local jobs = redis.pcall('SORT_RO', set, 'BY', 'nosort', 'LIMIT', rank, STEP, 'GET', '#', 'GET', 'job:*->state',
                             'GET', 'job:*->kind', 'GET', 'job:*->group')
    if jobs.err then
        jobs = {}
        for _, id in ipairs(call('ZRANGE', set, rank, rank + STEP - 1)) do
            local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'group')
            jobs[#jobs + 1], jobs[#jobs + 2], jobs[#jobs + 3], jobs[#jobs + 4] = id, r[1], r[2], r[3]
        end
    end
    return jobs
end

-- There may be a million jobs, nearly all pending and consistent; those skip check_job. Returns the last job, or nil at
-- the end.
local function step_index(set, rank)
    local jobs, pending = read_jobs(set, rank), call('ZCOUNT', set, '-inf', '(' .. RUNNING)
    local has_outbox, ids = call('EXISTS', 'outbox') == 1, {}
    for i = 1, #jobs, 4 do
        ids[#ids + 1] = jobs[i]
        local queue = jobs[i + 2]
        if queue == 'run' and call('EXISTS', 'work:pools') == 1 then
            queue = queue_of(queue, call('HGET', 'job:' .. jobs[i], 'placed'))
        end
        local id, is_pending, group = jobs[i], jobs[i + 1] == 'pending' and rank + (i - 1) / 4 < pending, jobs[i + 3]
        if group then
            check_group(group)
        end
        if not is_pending or queue ~= kind or call('PTTL', 'job:' .. id) ~= -1 or
            group and not call('ZSCORE', 'set-live:' .. group, id) or has_outbox and call('ZSCORE', 'outbox', id) then
            check_job(id, tonumber(call('ZSCORE', set, id)))
        end
    end
    call('HINCRBY', key, 'outbox:' .. kind, outboxed)
    call('HINCRBY', key, 'owned:' .. kind, owned)
    call('HINCRBY', key, 'uncopied:' .. kind, copies.count_missing(ids))
    return #jobs == 4 * STEP and jobs[#jobs - 3] or nil
end

local function step()
    local at = call('HMGET', key, 'set', 'score', 'id')
    local set, is_again = at[1], false
    local last
    local rank = zset_ranks.rank_after(set, at[2], at[3])
    kind = string.match(set, '^ix:(.*)$') or ''
    if kind == '' then
        last, is_again = step_sum(set, rank)
    else
        last = step_index(set, rank)
    end
    keep_found()
    if last then
        call('HSET', key, 'score', call('ZSCORE', set, last), 'id', last)
    else
        call('HDEL', key, 'score', 'id')
        call('HSET', key, 'set', is_again and set or next_set(set))
    end
end

local function outcome(since)
    local texts, kept = {}, call('HGETALL', key)
    local parts = {outbox = {}, owned = {}, moving = {}, uncopied = {}, suspects = {}}
    for _, queue in ipairs(work_queues.all()) do
        parts.suspects[queue] = enqueued.count_suspects(queue)
    end
    for i = 1, #kept, 2 do
        local part, name = string.match(kept[i], '^(%l+):(.*)$')
        if parts[part] then
            parts[part][name] = tonumber(kept[i + 1])
        end
    end
    kept = call('HGETALL', found_key)
    for i = 2, #kept, 2 do
        texts[#texts + 1] = kept[i]
    end
    local sums = string.sub(cjson.encode(parts), 2, -2)
    return {'ok', string.format('{"since":%.0f,"is_over":true,%s,"more":%s,"found":[%s],"gaps":%s}', since, sums,
                                call('HGET', key, 'more') or '0', table.concat(texts, ','),
                                call('GET', 'work:gaps') or '[]')}
end

local since = kind == '0' and now or tonumber(kind)
local begun = call('HMGET', key, 'begun', 'set')
if not begun[1] or begun[2] == 'end' and tonumber(begun[1]) < since then
    call('DEL', key, found_key)
    call('HSET', key, 'begun', now, 'set', next_set(''))
end
if call('HGET', key, 'set') ~= 'end' then
    step()
end
call('PEXPIRE', key, KEPT_MS)
call('PEXPIRE', found_key, KEPT_MS)
begun = call('HMGET', key, 'begun', 'set')
if begun[2] == 'end' and tonumber(begun[1]) >= since then
    return outcome(since)
end
return {'ok', string.format('{"since":%.0f,"is_over":false}', since)}
