#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- uses: groups rare tiles transition
-- What concerns all jobs that travel in one message (common/job/bundle.h). sent: when that was, by the clock of Redis.
--
-- bundle(epoch, 'accept', msg_epoch, sent, kind, sender, id, created, max, born, ..): the broker has confirmed it; counts its
-- jobs. Answers a letter for each: a accepted (it may have ended since), g gone.
-- bundle(epoch, 'finish', msg_epoch, sent, kind, sender, retention, owner, run_ms, type, with_pull, id, created, max, born,
-- result, verified, ..): these were computed, without a claim. Those that have ended meanwhile stay as they are. All
-- others are completed now, also where somebody else runs them by another message. Answers a letter for each:
-- a completed; completed before, o by this owner, b by another one; g not completed.
-- 'finish TURN' in place of 'finish': o only if it was by this turn of this owner, whose answer was lost. A job may be in
-- two bundles of one owner, and so he knows which of them has to tell of it.
-- bundle(epoch, 'begin', id): a worker is about to compute a bundle that was delivered before. `refused` when that was said
-- before: then its jobs go on alone, as one of them may end whoever computes it.
--
-- Both also answer a fence. A replay has the letters and the fence of the first time behind the jobs: what was refused
-- then is not said again, and a failure that came later stays.
--
-- born: '' of a job that has no record before it is accepted or finished; of one that has, JSON with idem, digest, group
-- and options, as far as it has them. A job without a record that should have none is new, or its record has
-- expired since: no record is kept for less than two minutes, and no message is accepted so late.
--
-- Every tiny job passes here twice. So the common ones (never claimed, tied to nothing but a group) get only their own keys
-- written one by one; indexes, counts and groups are written once for all. Numbers are passed as text, because Redis
-- formats a number anew for each command.
local ARGV, unpack = ARGV, unpack
local YOUNG_MS = 60000
local BEGUN_MS = 300000
local what, turn = string.match(ARGV[2], '(%a*) ?(.*)')
local kind, sender = ARGV[5], ARGV[6] ~= '' and ARGV[6] or nil
local now, us = clock()

if what == 'begin' then
    return call('SET', 'begun:' .. ARGV[3], 1, 'NX', 'PX', BEGUN_MS) and 'ok' or 'refused'
end

local is_lost = ARGV[3] ~= ARGV[1] -- what Redis knew of them may be lost
local is_young = now - ARGV[4] < YOUNG_MS
local keys, letters = {}, {} -- of all jobs; of those that are done with
local jobs, ended, listed, pulled, told = {}, {}, {}, {}, {}
local by_group = {} -- id -> what is to be written for its members
local sent_by = sender and {'sender', sender} or {}

local function add(list, score, id)
    local n = #list
    list[n + 1], list[n + 2] = score, id
end

local function members_of(group)
    by_group[group] = by_group[group] or {counted = {}, placed = {}, ended = {}, is_cancelled = groups().is_cancelled(group)}
    return by_group[group]
end

-- The job counts from now on. members: of its group, if any.
local function count(id, created, members)
    add(jobs, created, id)
    if members then
        members.counted[#members.counted + 1] = id
    end
end

-- What a lost record is made of again.
local function read_born(created, max, born)
    local b = {kind = kind, created = tonumber(created), max = max, attempt = 0, deadline = 0, idem = '', digest = '',
               sender = sender}
    for name, value in pairs(born ~= '' and cjson.decode(born) or {}) do
        b[name] = value
    end
    return b
end

-- ---- accept ----------------------------------------------------------------------

local function accept_new(key, id, created, max)
    -- No new field: the job is in this bundle twice.
    if call('HSET', key, 'state', 'pending', 'kind', kind, 'created', created, 'max', max, unpack(sent_by)) > 0 then
        count(id, created)
        told[#told + 1] = id
    end
    return 'a'
end

local function accept_recorded(key, id, created, idem, tied, group)
    call('HSET', key, 'state', 'pending')
    if tied and tied ~= GROUP_ONLY then
        transition.count_in(id, kind, created, idem, tied)
        transition.place(id, kind, created, tied)
        return
    end
    local members = group and members_of(group)
    call('PERSIST', key)
    if idem then
        call('PERSIST', 'idem:' .. idem)
    end
    count(id, created, members)
    if members then
        add(members.placed, created, id)
    end
    told[#told + 1] = id
end

local function accept(key, id, created, max, born)
    local r = call('HMGET', key, 'state', 'created', 'idem', 'ties', 'group')
    if r[1] == 'unconfirmed' then
        accept_recorded(key, id, r[2], r[3], r[4], r[5])
    elseif r[1] then
        if sender then -- it may have been finished first, by a worker that knows of no senders
            call('HSETNX', key, 'sender', sender)
        end
    elseif call('EXISTS', key) == 0 then -- else a mark says that it has ended
        if not is_lost then
            return born == '' and is_young and accept_new(key, id, created, max) or 'g'
        end
        rare().recreate(id, read_born(created, max, born), 'pending', created)
    end
    return 'a'
end

-- ---- finish ----------------------------------------------------------------------

local retention, owner, started, media, with_pull
local fence, finished = string.format('%d', us - us % 16), string.format('%d', now)
local listed_at = {} -- created -> score in listed:

-- ..: further fields.
local function write_result(key, id, attempt, result, ...)
    local where, value = 'out', result
    if #result > 64 then
        call('SET', 'out:' .. id, result, 'PX', retention)
        where, value = 'kind', kind -- nothing more
    end
    call('HSET', key, 'state', 'completed', 'finished', finished, 'started', started, 'attempt', attempt, 'fence', fence,
         'owner', owner, 'turn', turn, 'type', media, 'bytes', string.format('%d', #result), where, value, ...)
end

local function complete(key, id, attempt, result, verified, ...)
    if verified == '' then
        write_result(key, id, attempt, result, ...)
    else
        write_result(key, id, attempt, result, 'verified', verified, ...)
    end
end

-- Of a completed job. If it is in the bundle twice, only its first place has completed it.
local function is_own(key)
    local r = call('HMGET', key, 'owner', 'turn')
    if turn == '' then
        return r[1] == owner
    end
    for n = 1, #letters do
        if keys[n] == key then
            return false
        end
    end
    return r[1] == owner and r[2] == turn
end

-- Any job, in any state.
local function finish_alone(key, id, created, max, born, result, verified, wins)
    local r = call('HMGET', key, 'state', 'fence', 'kind', 'idem', 'watch', 'pulled', 'ties', 'forgotten')
    local state = r[1]
    if not state and (r[8] or not is_lost) then
        return 'g'
    end
    if is_end(state) and not (wins and state == 'failed') then
        return state ~= 'completed' and 'g' or is_own(key) and 'o' or 'b'
    end
    if not state or state == 'failed' then
        local b = read_born(created, max, born)
        b.attempt, b.errors, b.started, b.owner, b.copy = 1, 0, tonumber(started), owner, ''
        r = transition.hold(id, fence, '', cjson.encode(b), wins)
        if not r then
            return 'g'
        end
        state = r[1]
    end
    if r[7] and tiles().is_over(id) then -- its group was cancelled
        tiles().cancel(id, retention)
        return 'g'
    end
    if state == 'retrying' then
        rare().input_drop(id)
    end
    complete(key, id, math.max(1, tonumber(call('HGET', key, 'attempt')) or 1), result, verified)
    transition.close(id, kind, state, 'completed', retention, r[4], r[5], r[7])
    if with_pull and not r[6] then
        add(pulled, finished, id)
    end
    return 'a'
end

-- What `close` does for one job.
local function close_with_others(key, id, created)
    call('PEXPIRE', key, retention)
    listed_at[created] = listed_at[created] or string.format('%d', LISTED.completed + created)
    add(listed, listed_at[created], id)
    told[#told + 1] = id
    if with_pull then
        add(pulled, finished, id)
    end
    return 'a'
end

local function finish_new(key, id, created, max, result, verified)
    count(id, created)
    complete(key, id, '1', result, verified, 'kind', kind, 'created', created, 'max', max, unpack(sent_by))
    return close_with_others(key, id, created)
end

-- Returns nil, and has done nothing, for a job that is not one of the common ones.
local function finish_common(key, id, created, max, born, result, verified)
    local r = born == '' and call('HMGET', key, 'state', 'created', 'watch', 'ties', 'idem') or
        call('HMGET', key, 'state', 'created', 'watch', 'ties', 'idem', 'group', 'fence')
    local state, idem, members = r[1], r[5], r[4] == GROUP_ONLY and r[6] and members_of(r[6])
    if not state then
        return born == '' and is_young and call('EXISTS', key) == 0 and finish_new(key, id, created, max, result, verified)
    end
    if state ~= 'pending' and state ~= 'unconfirmed' or r[3] or r[7] or r[4] and (not members or members.is_cancelled) then
        return nil
    end
    if state == 'pending' then
        ended[#ended + 1] = id
    else
        count(id, r[2], members)
    end
    if members then
        members.ended[#members.ended + 1] = id
    end
    if idem and call('GET', 'idem:' .. idem) == id then
        call('PEXPIRE', 'idem:' .. idem, retention)
    end
    complete(key, id, '1', result, verified)
    return close_with_others(key, id, r[2])
end

-- ---- all -------------------------------------------------------------------------

local function write(command, key, list)
    if #list > 0 then
        call(command, key, unpack(list))
    end
end

local first, width = what == 'accept' and 7 or 12, what == 'accept' and 4 or 6
local known = (#ARGV - first + 1) % width == 2 and ARGV[#ARGV - 1]
if known then
    fence = ARGV[#ARGV]
end
for i = first, #ARGV - width + 1, width do
    keys[#keys + 1] = 'job:' .. ARGV[i]
end
local are_new = what == 'accept' and is_young and not is_lost and #keys > 0 and call('EXISTS', unpack(keys)) == 0
if what == 'finish' then
    retention, owner, media, with_pull = ARGV[7], ARGV[8], ARGV[10], ARGV[11] == '1'
    started = string.format('%d', now - ARGV[9])
end
for n = 1, #keys do
    local key, i = keys[n], first + (n - 1) * width
    local id, created, max, born = ARGV[i], ARGV[i + 1], ARGV[i + 2], ARGV[i + 3]
    if known and string.sub(known, n, n) == 'g' then
        letters[n] = 'g'
    elseif what == 'accept' then
        letters[n] = (are_new and born == '' and accept_new or accept)(key, id, created, max, born)
    else
        letters[n] = not is_lost and finish_common(key, id, created, max, born, ARGV[i + 4], ARGV[i + 5]) or
            finish_alone(key, id, created, max, born, ARGV[i + 4], ARGV[i + 5], known)
    end
end
write('ZADD', 'jobs', jobs)
if what == 'accept' then
    write('ZADD', 'ix:' .. kind, jobs)
end
write('ZREM', 'ix:' .. kind, ended)
write('ZADD', 'listed:' .. kind, listed)
write('ZADD', 'done:' .. kind, pulled)
if #jobs > 0 then
    call('HINCRBY', 'count', 'accepted:' .. kind, #jobs / 2)
end
if #listed > 0 then
    call('HINCRBY', 'count', 'completed:' .. kind, #listed / 2)
end
for group, members in pairs(by_group) do
    if #members.counted > 0 then
        groups().count_all(group, members.counted)
    end
    if #members.placed > 0 then
        groups().place_all(group, members.placed)
    end
    if #members.ended > 0 then
        groups().end_all(group, members.ended, 'completed', retention, started, finished)
    end
end
if #told > 0 and call('EXISTS', 'listeners') == 1 then
    for _, id in ipairs(told) do
        transition.tell(id, kind, what == 'accept' and 'pending' or 'completed')
    end
end
return {'ok', table.concat(letters), tonumber(fence)}
