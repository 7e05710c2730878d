#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- schedule(epoch, verb, id, ..): what the gateways make jobs of again and again (api/schedules.c). Answers ok, then of each
-- schedule that the verb concerns its id and a JSON object of its fields, all of them text; gone where there is none.
--
-- make, id, text, sender, due, idem   text: what its client has sent, as JSON; due: when a job is to be made of it next (ms).
--                               If one of this sender has the Idempotency-Key idem: that one, or mismatch
-- get, id
-- list                          all, those that are due next first
-- take, count                   up to so many that are due, for this gateway alone for HELD_MS
-- done, id, was, due, job, note   it was due at `was`, and is at `due` next; job: the one that was made, or ''; note: why
--                               there is none, or ''. If it has changed meanwhile, only the job is noted
-- pause, id
-- resume, id, due
-- forget, id
-- changes, since                for the gateways' copies: the place of the last change and '', then all that have changed after
--                               the place `since`; one that was deleted has '' for its fields
-- restore, id, fields           from such a copy, unless it has changed since or was deleted. Answers ok alone
--
-- Keys
--   schedules     zset of ids by when they are due; those that are paused: inf
--   schedule:ID   hash: text, sender, created, due; paused, since when; runs, and of the last one: ran (ms), job, note;
--                 idem; changed (microseconds)
--   schedule:changes   zset of ids by the place of their last change; those without a hash were deleted, a day ago at most
local HELD_MS = 20000 -- well below the minute behind which a time counts as missed (api/schedule.c)
local RESTORED_MS = 7000 -- for every gateway to come back, as in boot.lua
local COUNT_MAX, BYTES_MAX = 1000, 8388608 -- of all: `list` gives them in one answer
local CHANGES, DELETED_US = 'schedule:changes', 86400e6
local verb, id = ARGV[2], ARGV[3]
local now, us = clock()
local answer = {'ok'}

local function add(each)
    local r = call('HGETALL', 'schedule:' .. each)
    local fields = {}
    for i = 1, #r, 2 do
        fields[r[i]] = r[i + 1]
    end
    answer[#answer + 1], answer[#answer + 2] = each, #r > 0 and cjson.encode(fields) or ''
end

local function set_due(due)
    call('HSET', 'schedule:' .. id, 'due', due)
    call('ZADD', 'schedules', due, id)
end

local function last_change()
    return call('ZRANGE', CHANGES, -1, -1, 'WITHSCORES')[2] or '0'
end

-- Returns the place of this change, which is after all others.
local function note_change(each)
    local place_us = string.format('%d', math.max(us, last_change() + 1))
    call('ZADD', CHANGES, place_us, each)
    return place_us
end

local function delete()
    for _, each in ipairs(call('ZRANGEBYSCORE', CHANGES, '-inf', us - DELETED_US)) do
        if call('EXISTS', 'schedule:' .. each) == 0 then
            call('ZREM', CHANGES, each)
        end
    end
    call('DEL', 'schedule:' .. id)
    call('ZREM', 'schedules', id)
    note_change(id)
end

local function add_changes(since)
    for _, each in ipairs(since == '0' and call('ZRANGE', 'schedules', 0, -1) or {}) do
        if not call('ZSCORE', CHANGES, each) then -- an older gateway made it
            note_change(each)
        end
    end
    answer[2], answer[3] = last_change(), ''
    for _, each in ipairs(call('ZRANGEBYSCORE', CHANGES, '(' .. since, '+inf')) do
        add(each)
    end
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
    call('DEL', key)
    for name, value in pairs(fields) do
        call('HSET', key, name, value)
    end
    -- Not due at once: another gateway may know that it was paused or deleted.
    call('ZADD', 'schedules', fields.paused and 'inf' or math.max(tonumber(fields.due), now + RESTORED_MS), id)
    note_change(id)
end

if verb == 'changes' then
    add_changes(id)
    return answer
elseif verb == 'restore' then
    restore(ARGV[4])
    return 'ok'
elseif verb == 'list' then
    for _, each in ipairs(call('ZRANGE', 'schedules', 0, -1)) do
        add(each)
    end
    return answer
elseif verb == 'take' then
    for _, each in ipairs(call('ZRANGEBYSCORE', 'schedules', '-inf', now, 'LIMIT', 0, id)) do
        call('ZADD', 'schedules', now + HELD_MS, each)
        add(each)
    end
    return answer
end

local key = 'schedule:' .. id
if verb == 'make' then
    local ids, bytes = call('ZRANGE', 'schedules', 0, -1), #ARGV[4]
    for _, each in ipairs(ids) do
        local other = call('HMGET', 'schedule:' .. each, 'idem', 'sender')
        if ARGV[7] ~= '' and other[1] == ARGV[7] and other[2] == ARGV[5] then
            add(each)
            return call('HGET', 'schedule:' .. each, 'text') == ARGV[4] and answer or 'mismatch'
        end
        bytes = bytes + call('HSTRLEN', 'schedule:' .. each, 'text')
    end
    if #ids >= COUNT_MAX or bytes > BYTES_MAX then
        return 'full'
    end
    call('HSET', key, 'text', ARGV[4], 'sender', ARGV[5], 'created', now, 'runs', 0, 'idem', ARGV[7] or '')
    set_due(ARGV[6])
elseif call('EXISTS', key) == 0 then
    return 'gone'
elseif verb == 'done' then
    if ARGV[6] ~= '' then
        call('HINCRBY', key, 'runs', 1)
        call('HSET', key, 'job', ARGV[6])
    end
    call('HSET', key, 'ran', now, 'note', ARGV[7])
    if call('HGET', key, 'due') == ARGV[4] and ARGV[5] ~= ARGV[4] and call('HEXISTS', key, 'paused') == 0 then
        set_due(ARGV[5])
    end
elseif verb == 'pause' then
    call('HSETNX', key, 'paused', now)
    call('ZADD', 'schedules', 'inf', id)
elseif verb == 'resume' then
    if call('HDEL', key, 'paused') == 1 then
        set_due(ARGV[4])
    end
elseif verb == 'forget' then
    add(id)
    delete()
    return answer
end
if verb ~= 'get' then
    call('HSET', key, 'changed', note_change(id))
end
add(id)
return answer
