#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: rare
-- audit(epoch, what, ..): looks at a bounded part of the books and changes nothing in them. Answers ok and JSON. `found`
-- has of each entry that is not as it should be its id, kind, state, why, mark (the same as long as nothing happens to
-- it) and since (ms), bare (no owner and not in the outbox: a message should be there for it), final (all that it says was
-- compared here, at one moment).
--
-- audit(epoch, 'oldest', kind, count): bare ones: the first count that are pending and may start, and those that are
-- retrying
-- audit(epoch, 'check', kind, id...): the same for these ids, in any state
-- audit(epoch, 'walk', since): the next step of a walk through all indexes, the outbox and the kept inputs. There is one
-- walk at a time, in work:audit. All gateways that want its outcome make its steps, until one is over that began
-- at `since` or later; 0: now. Answers since and is_over, then also outbox and owned (live jobs of each kind
-- that are in the outbox, and those that have an owner), found, more (beyond FOUND_MAX) and moving: sets whose sum of
-- bytes did not hold still.
local STEP = 250 -- entries of one step
local FOUND_MAX = 2000
local SUM_TRIES = 4 -- for a sum to hold still
local KEPT_MS = 60000 -- a walk that nobody wants any more
local what, kind = ARGV[2], ARGV[3]
local LONG_MS = 60000 -- a lease that ended so long ago should have been taken over
local now = clock()
local found, seen_sets, outboxed, owned = {}, {}, 0, 0

local function report(id, state, mark, since, why, is_bare, is_final)
    found[#found + 1] = cjson.encode({id = id, kind = kind, state = state or '', mark = mark, since = since,
                                      why = why, bare = is_bare or nil, final = is_final or nil})
end

local function state_of_score(score)
    return score < RUNNING and 'pending' or score < WAITING and 'in-progress' or 'retrying'
end

-- The counters of a group have to add up.
local function look_at_set(set)
    if seen_sets[set] then
        return
    end
    seen_sets[set] = true
    local s = call('HMGET', 'set:' .. set, 'accepted', 'completed', 'failed', 'cancelled-jobs')
    local accepted, sum = tonumber(s[1]) or 0, call('ZCARD', 'set-live:' .. set)
    for i = 2, 4 do
        sum = sum + (tonumber(s[i]) or 0)
    end
    if accepted ~= sum then
        report(set, '', '', 0, 'this group has accepted ' .. accepted .. ' jobs, and its states have ' .. sum, nil, true)
    end
end

-- What is wrong with a job that its index has with this score. all: bare ones are found in any state.
local function look_at(id, score, all)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'state', 'kind', 'lease', 'owner', 'fence', 'group')
    local state, set = r[1], r[6]
    local mark = string.format('%.0f %s %s %s', score, state or '', r[3] or '', r[5] or '')
    if not state then
        return report(id, state, mark, 0, 'the index names it, and it has no record')
    end
    if state ~= state_of_score(score) or r[2] ~= kind then
        return report(id, state, mark, 0, 'the index has it as ' .. state_of_score(score) .. ' of the kind ' .. kind ..
            ', its record as ' .. state .. ' of ' .. (r[2] or 'none'))
    end
    if call('PTTL', key) >= 0 then
        return report(id, state, mark, 0, 'it has not ended, and its record expires')
    end
    if state == 'retrying' and call('EXISTS', 'in:' .. id) == 0 then
        return report(id, state, mark, 0, 'it is to run again, and its input is not kept')
    end
    if set then
        look_at_set(set)
        if not call('ZSCORE', 'set-live:' .. set, id) then
            report(id, state, mark, 0, 'its group ' .. set .. ' does not list it')
        end
    end
    if call('ZSCORE', 'outbox', id) then
        outboxed = outboxed + 1
    elseif state ~= 'in-progress' then
        if all then
            report(id, state, mark, score < RUNNING and score or score - WAITING, '', true)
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

-- ---- some jobs ------------------------------------------------------------------------

local function answer_found()
    return {'ok', '{"found":[' .. table.concat(found, ',') .. ']}'}
end

if what == 'oldest' then
    for _, range in ipairs({{'-inf', now}, {WAITING, '+inf'}}) do
        local part = call('ZRANGEBYSCORE', 'ix:' .. kind, range[1], range[2], 'WITHSCORES', 'LIMIT', 0, ARGV[4])
        for i = 1, #part, 2 do
            look_at(part[i], tonumber(part[i + 1]), true)
        end
    end
    return answer_found()
end
if what == 'check' then
    for i = 4, #ARGV do
        local score = call('ZSCORE', 'ix:' .. kind, ARGV[i])
        if score then
            look_at(ARGV[i], tonumber(score), true)
        end
    end
    return answer_found()
end

-- ---- the walk ---------------------------------------------------------------------------

local key = 'work:audit'

-- Bytes of an outbox entry.
local function look_at_message(id)
    local bytes = call('STRLEN', 'ob:' .. id)
    if bytes == 0 then
        report(id, call('HGET', 'job:' .. id, 'state'), '', 0, 'the outbox names it, and has no message of it', nil, true)
    end
    return bytes
end

-- Bytes of an input that is kept for a failed job.
local function look_at_input(entry, score)
    local id, bytes = string.match(entry, '^(.*)|(%d+)$')
    if score > now + 1000 and call('STRLEN', 'in:' .. (id or '')) ~= (tonumber(bytes) or 0) then
        report(id or entry, 'failed', '', 0, 'its input is said to be kept, and is not there as it was', nil, true)
    end
    return tonumber(bytes) or 0
end

-- ix: of each kind, then the others: the first one after this.
local function next_set(set)
    local names = {'kept', 'outbox'}
    for _, name in ipairs(rare().kinds()) do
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

-- The sum that stands beside a set has to be that of its entries, unless it moved meanwhile. Returns whether to walk
-- through the set again.
local function is_sum_open(set, bytes)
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
        bytes = bytes + (set == 'outbox' and look_at_message or look_at_input)(entries[i], tonumber(entries[i + 1]))
    end
    bytes = call('HINCRBY', key, 'bytes', bytes)
    if #entries == 2 * STEP then
        return entries[#entries - 1]
    end
    return nil, is_sum_open(set, bytes)
end

local function keep_found()
    for _, text in ipairs(found) do
        local id = string.match(text, '"id":"([^"]*)"') .. ' ' .. kind
        if call('HEXISTS', 'work:found', id) == 0 and call('HLEN', 'work:found') == FOUND_MAX then
            call('HINCRBY', key, 'more', 1)
        else
            call('HSET', 'work:found', id, text)
        end
    end
end

-- Id, state, kind and group of the jobs at these ranks of an index, one after the other. One command for all takes half
-- the time; a user of Redis may lack the right to it.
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

-- There may be a million jobs, nearly all of them pending and in order: these are not looked at any closer.
-- Returns the last job, nil at the end.
local function step_index(set, rank)
    local jobs, pending = read_jobs(set, rank), call('ZCOUNT', set, '-inf', '(' .. RUNNING)
    local has_outbox = call('EXISTS', 'outbox') == 1
    for i = 1, #jobs, 4 do
        local id, is_pending, group = jobs[i], jobs[i + 1] == 'pending' and rank + (i - 1) / 4 < pending, jobs[i + 3]
        if group then
            look_at_set(group)
        end
        if not is_pending or jobs[i + 2] ~= kind or call('PTTL', 'job:' .. id) ~= -1 or
            group and not call('ZSCORE', 'set-live:' .. group, id) or has_outbox and call('ZSCORE', 'outbox', id) then
            look_at(id, tonumber(call('ZSCORE', set, id)))
        end
    end
    call('HINCRBY', key, 'outbox:' .. kind, outboxed)
    call('HINCRBY', key, 'owned:' .. kind, owned)
    return #jobs == 4 * STEP and jobs[#jobs - 3] or nil
end

local function step()
    local at = call('HMGET', key, 'set', 'score', 'id')
    local set, last, is_again = at[1], nil, false
    local rank = rare().rank_after(set, at[2], at[3])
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
    local texts, parts, kept = {}, {outbox = {}, owned = {}, moving = {}}, call('HGETALL', key)
    for i = 1, #kept, 2 do
        local part, name = string.match(kept[i], '^(%l+):(.*)$')
        if parts[part] then
            parts[part][name] = tonumber(kept[i + 1])
        end
    end
    kept = call('HGETALL', 'work:found')
    for i = 2, #kept, 2 do
        texts[#texts + 1] = kept[i]
    end
    local sums = string.sub(cjson.encode(parts), 2, -2)
    return {'ok', string.format('{"since":%.0f,"is_over":true,%s,"more":%s,"found":[%s]}', since, sums,
                                call('HGET', key, 'more') or '0', table.concat(texts, ','))}
end

local since = kind == '0' and now or tonumber(kind)
local begun = call('HMGET', key, 'begun', 'set')
if not begun[1] or begun[2] == 'end' and tonumber(begun[1]) < since then
    call('DEL', key, 'work:found')
    call('HSET', key, 'begun', now, 'set', next_set(''))
end
if call('HGET', key, 'set') ~= 'end' then
    step()
end
call('PEXPIRE', key, KEPT_MS)
call('PEXPIRE', 'work:found', KEPT_MS)
begun = call('HMGET', key, 'begun', 'set')
if begun[2] == 'end' and tonumber(begun[1]) >= since then
    return outcome(since)
end
return {'ok', string.format('{"since":%.0f,"is_over":false}', since)}
