#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- schedule - stores the schedules (api/schedules/schedules.c). Returns ok{items}: the id and a JSON object of text
-- fields for each schedule concerned; or gone. Without `due`, a schedule is never due again. By `verb`:
--
--   check{group, after}       whether create.lua would accept a job with these: ok, or its refusal
--   find{idem, text, sender}  the sender's schedule with this Idempotency-Key; mismatch if its text differs
--   make{id, text, sender, due, idem, needs}   text: the client's JSON. due: time of the next job. needs: names for
--                             needs.lua. A repeated request is answered as by `find`. full: a limit is reached.
--                             It replaces the sender's schedule of that name, under its id; stale: there are several
--   adopt{id, needs}          adds `needs` to a schedule that release 0.2.0 has stored
--   get{id}, pause{id}, resume{id, due}, forget{id}
--   advance{id, was, due}     moves the next due time from `was` to `due`, unless it has changed or `due` is past
--   list{}                    all schedules, the next due first
--   take{count}               reserves up to `count` due schedules for HELD_MS, and updates `recent` of some others
--   begin{id, turn}           for overlap=skip, before a submit with the Idempotency-Key `turn`. Returns ok alone;
--                             exists{last_id}, a live job; or held{wait_ms}, during another turn
--   done{id, was, due, job, note, turn}   the schedule was due at `was` (absent for "run now") and is next due at `due`,
--                             unless it has changed meanwhile. job: the new job, or ''. note: why there is none, or ''
--   changes{since}            for the gateways' backups: the schedules changed after `since`, with '' as the fields of
--                             a deleted one, and the `position` of the last change
--   restore{id, fields}       restores from a backup, unless it was changed or deleted since. Returns ok alone
--
-- Keys
--   schedules         zset of ids by due time; inf if paused
--   schedule:ID       hash: text, sender, created, due, idem, needs; paused (since when); changed (microseconds); runs;
--                     ran, job, note (of the last run); turn (the last one begun), turn-ends (while it is not done);
--                     failed (earlier jobs that a client may still retry, space-separated);
--                     recent (its last jobs as ID:STATE, newest first, space-separated)
--   schedule:watched  zset of ids by when `recent` is updated next, so that it has an end before the record expires
--   job:ID            also schedule, schedule-name
--   schedule:changes  zset of ids by the position of their last change; a deleted schedule stays for a day
local HELD_MS = 20000 -- well below the minute after which a due time counts as missed (api/schedules/schedule.c)
local RESTORED_MS = 7000 -- time for every gateway to reconnect, as in boot.lua
local TURN_MS = 2 * HELD_MS -- so that a dead gateway's turn is taken over before the next may begin
local FAILED_MAX = 100
local RECENT_MAX, WATCHED, WATCH_MS = 10, 'schedule:watched', 5000
local FINAL = {completed = true, cancelled = true, expired = true} -- a failed job may be retried
-- Any sender may fill the pool. When it is full, each sender still has its reserve, up to the ceiling. The ceiling
-- exists because `list` returns all schedules at once, and each gateway keeps a copy.
local POOL = {count = 1000, bytes = 8 * 2 ^ 20}
local RESERVE = {count = 100, bytes = 2 ^ 20}
local CEILING = {count = 4000, bytes = 32 * 2 ^ 20}
local CHANGES, DELETED_US = 'schedule:changes', 86400e6
local verb, id, due = request.verb, request.id, request.due or 'inf'
local now, us = clock()
local items = {}
local answer = {'ok', items = items}

local function add(each)
    local r = call('HGETALL', 'schedule:' .. each)
    local fields = {}
    for i = 1, #r, 2 do
        fields[r[i]] = r[i + 1]
    end
    items[#items + 1], items[#items + 2] = each, #r > 0 and cjson.encode(fields) or ''
end

-- Brings the field `recent` up to date, and watches the schedule while one of these jobs may still change.
local function update_recent(each)
    local s = call('HMGET', 'schedule:' .. each, 'job', 'recent')
    local known, jobs, may_change = s[2] or '', {}, false
    if s[1] and not string.find(known, s[1], 1, true) then
        known = s[1] .. ':pending ' .. known
    end
    for job, state in string.gmatch(known, '(%S+):(%S+)') do
        if #jobs == RECENT_MAX then
            break
        elseif not FINAL[state] then
            local current = call('HGET', 'job:' .. job, 'state')
            state = current == 'unconfirmed' and 'pending' or current or state == 'failed' and state or 'expired'
            may_change = may_change or current and not FINAL[state]
        end
        jobs[#jobs + 1] = job .. ':' .. state
    end
    local recent = table.concat(jobs, ' ')
    if recent ~= (s[2] or '') then
        call('HSET', 'schedule:' .. each, 'recent', recent)
    end
    if may_change then
        call('ZADD', WATCHED, now + WATCH_MS, each)
    else
        call('ZREM', WATCHED, each)
    end
end

local function document_of(text)
    local is_json, document = pcall(cjson.decode, text)
    return is_json and document or {}
end

local function name_in_record(job)
    if call('HEXISTS', 'job:' .. job, 'state') == 1 and call('HSETNX', 'job:' .. job, 'schedule', id) == 1 then
        local document = document_of(call('HGET', 'schedule:' .. id, 'text'))
        if type(document.name) == 'string' then
            call('HSET', 'job:' .. job, 'schedule-name', document.name)
        end
    end
end

local function set_due()
    call('HSET', 'schedule:' .. id, 'due', due)
    call('ZADD', 'schedules', due, id)
end

local function last_change()
    return call('ZRANGE', CHANGES, -1, -1, 'WITHSCORES')[2] or '0'
end

-- Returns the position of this change, which is after all others.
local function note_change(each)
    local place_us = string.format('%d', math.max(us, last_change() + 1))
    call('ZADD', CHANGES, place_us, each)
    return place_us
end

-- Registers what the schedule needs until this time, or releases it with nil.
local function set_needs(till)
    needs.set('schedule:' .. id, call('HGET', 'schedule:' .. id, 'needs') or '', till)
end

local function delete()
    for _, each in ipairs(call('ZRANGEBYSCORE', CHANGES, '-inf', us - DELETED_US)) do
        if call('EXISTS', 'schedule:' .. each) == 0 then
            call('ZREM', CHANGES, each)
        end
    end
    set_needs(nil)
    call('DEL', 'schedule:' .. id)
    call('ZREM', 'schedules', id)
    call('ZREM', WATCHED, id)
    note_change(id)
end

local function restore(text)
    local key = 'schedule:' .. id
    local there = call('HMGET', key, 'created', 'changed')
    if not there[1] and call('ZSCORE', CHANGES, id) then
        return
    elseif text == '' then
        return delete()
    end
    local fields = cjson.decode(text)
    if there[1] and tonumber(there[2] or 0) >= tonumber(fields.changed or 0) then
        return
    end
    set_needs(nil)
    call('DEL', key)
    for name, value in pairs(fields) do
        call('HSET', key, name, value)
    end
    -- Not due at once: another gateway may know that it was paused or deleted.
    call('ZADD', 'schedules', fields.paused and 'inf' or math.max(tonumber(fields.due), now + RESTORED_MS), id)
    set_needs('+inf')
    note_change(id)
end

local function find_repeat()
    for _, each in ipairs(request.idem ~= '' and call('ZRANGE', 'schedules', 0, -1) or {}) do
        local other = call('HMGET', 'schedule:' .. each, 'idem', 'sender')
        if other[1] == request.idem and other[2] == request.sender then
            add(each)
            return call('HGET', 'schedule:' .. each, 'text') == request.text and answer or 'mismatch'
        end
    end
end

local function find_namesakes(name, sender)
    local found = {}
    for _, each in ipairs(type(name) == 'string' and name ~= '' and call('ZRANGE', 'schedules', 0, -1) or {}) do
        local key = 'schedule:' .. each
        if call('HGET', key, 'sender') == sender and document_of(call('HGET', key, 'text')).name == name then
            found[#found + 1] = each
        end
    end
    return found
end

-- A due time that has not been served yet stays, unless the times change.
local function replace_schedule()
    local key = 'schedule:' .. id
    local old, new = document_of(call('HGET', key, 'text')), document_of(request.text)
    set_needs(nil)
    call('HSET', key, 'text', request.text, 'idem', request.idem, 'needs', request.needs)
    set_needs('+inf')
    if (old.cron ~= new.cron or old.zone ~= new.zone) and call('HEXISTS', key, 'paused') == 0 then
        set_due()
    end
end

-- replaced: the id of a schedule that does not count, or nil.
local function is_within_limits(text, sender, replaced)
    local all, own = {count = 1, bytes = #text}, {count = 1, bytes = #text}
    for _, each in ipairs(call('ZRANGE', 'schedules', 0, -1)) do
        local count = each == replaced and 0 or 1
        local bytes = count * call('HSTRLEN', 'schedule:' .. each, 'text')
        all.count, all.bytes = all.count + count, all.bytes + bytes
        if call('HGET', 'schedule:' .. each, 'sender') == sender then
            own.count, own.bytes = own.count + count, own.bytes + bytes
        end
    end
    local function fits(use, limit)
        return use.count <= limit.count and use.bytes <= limit.bytes
    end
    return fits(all, POOL) or fits(own, RESERVE) and fits(all, CEILING)
end

-- A repeated turn always passes: its submit finds the job of the first try.
local function begin(key, turn)
    local s = call('HMGET', key, 'turn', 'turn-ends', 'job', 'failed')
    if s[1] == turn then
        call('HSET', key, 'turn-ends', now + TURN_MS)
        return 'ok'
    elseif tonumber(s[2] or 0) > now then
        return {'held', wait_ms = s[2] - now}
    end
    local failed = {}
    for job in string.gmatch((s[3] or '') .. ' ' .. (s[4] or ''), '%S+') do
        local state = call('HGET', 'job:' .. job, 'state')
        if state and state ~= 'unconfirmed' and not is_end(state) then
            return {'exists', last_id = job}
        elseif state == 'failed' and #failed < FAILED_MAX and job ~= failed[1] then
            failed[#failed + 1] = job
        end
    end
    call('HSET', key, 'turn', turn, 'turn-ends', now + TURN_MS, 'failed', table.concat(failed, ' '))
    return 'ok'
end

local function done(key)
    local was, job = request.was, request.job
    local s = call('HMGET', key, 'turn', 'job', 'due', 'paused')
    if s[1] == request.turn then
        call('HDEL', key, 'turn-ends')
    end
    if not was and (job == '' or job == s[2]) then -- "run now" was refused, or is repeated
        return
    elseif job ~= '' then
        call('HINCRBY', key, 'runs', 1)
        call('HSET', key, 'job', job)
        name_in_record(job)
        update_recent(id)
    end
    call('HSET', key, 'ran', now, 'note', request.note)
    if s[3] == was and due ~= was and not s[4] then
        set_due()
    end
end

if verb == 'check' then
    return request.group ~= '' and members.refuses(request.group) or groups.refuses_after(request.after or '') or 'ok'
elseif verb == 'find' then
    return find_repeat() or 'gone'
elseif verb == 'changes' then
    for _, each in ipairs(call('ZRANGEBYSCORE', CHANGES, '(' .. request.since, '+inf')) do
        add(each)
    end
    answer.position = last_change()
    return answer
elseif verb == 'restore' then
    restore(request.fields)
    return 'ok'
elseif verb == 'list' then
    for _, each in ipairs(call('ZRANGE', 'schedules', 0, -1)) do
        update_recent(each)
        add(each)
    end
    return answer
elseif verb == 'take' then
    for _, each in ipairs(call('ZRANGEBYSCORE', WATCHED, '-inf', now, 'LIMIT', 0, request.count)) do
        update_recent(each)
    end
    for _, each in ipairs(call('ZRANGEBYSCORE', 'schedules', '-inf', now, 'LIMIT', 0, request.count)) do
        call('ZADD', 'schedules', now + HELD_MS, each)
        add(each)
    end
    return answer
end

local key = 'schedule:' .. id
if verb == 'make' then
    local repeated = find_repeat()
    local namesakes = find_namesakes(document_of(request.text).name, request.sender)
    if repeated or namesakes[2] or not is_within_limits(request.text, request.sender, namesakes[1]) then
        return repeated or namesakes[2] and 'stale' or 'full'
    elseif namesakes[1] then
        id, key = namesakes[1], 'schedule:' .. namesakes[1]
        replace_schedule()
    else
        call('HSET', key, 'text', request.text, 'sender', request.sender, 'created', now, 'runs', 0,
             'idem', request.idem, 'needs', request.needs)
        set_due()
        set_needs('+inf')
    end
elseif call('EXISTS', key) == 0 then
    return 'gone'
elseif verb == 'adopt' then -- `changed` stays: this must not make a stale copy the latest
    call('HSETNX', key, 'needs', request.needs)
    set_needs('+inf')
    note_change(id)
    return 'ok'
elseif verb == 'begin' then
    return begin(key, request.turn)
elseif verb == 'done' then
    done(key)
elseif verb == 'pause' then
    call('HSETNX', key, 'paused', now)
    call('ZADD', 'schedules', 'inf', id)
elseif verb == 'resume' then
    if call('HDEL', key, 'paused') == 1 then
        set_due()
    end
elseif verb == 'advance' then
    if call('HGET', key, 'due') == request.was and tonumber(due) > now and call('HEXISTS', key, 'paused') == 0 then
        set_due()
    end
elseif verb == 'forget' then
    add(id)
    delete()
    return answer
end
if verb == 'get' then
    update_recent(id)
else
    call('HSET', key, 'changed', note_change(id))
end
add(id)
return answer
