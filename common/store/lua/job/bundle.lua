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
local keys, letters = {}, {}
local sent_by = sender and {'sender', sender} or {}
local batch

-- The decoded `born`, from which a lost record is rebuilt.
local function read_born(created, max, born)
    local b = {kind = kind, created = tonumber(created), max = max, attempt = 0, deadline = 0, idem = '', digest = '',
               sender = sender}
    for name, value in pairs(born ~= '' and cjson.decode(born) or {}) do
        b[name] = value
    end
    return b
end

-- ---- accept ----

local function accept_new(key, id, created, max)
    batch.accept_new(key, id, created, max, unpack(sent_by))
    return 'a'
end

local function accept(key, id, created, max, born)
    local r = call('HMGET', key, 'state', 'created', 'idem', 'ties', 'group')
    if r[1] == 'unconfirmed' and r[4] and r[4] ~= GROUP_ONLY then
        transition.accept(id, kind, r[2], r[3], r[4])
    elseif r[1] == 'unconfirmed' then
        batch.accept(key, id, r[2], r[3], r[5])
    elseif r[1] then
        if sender then -- an older worker may have finished the job first, without recording the sender
            call('HSETNX', key, 'sender', sender)
        end
    elseif call('EXISTS', key) == 0 then -- a hash without a state marks a job that has ended
        if not is_lost then
            return born == '' and is_young and accept_new(key, id, created, max) or 'g'
        end
        transition.recreate(id, read_born(created, max, born))
    end
    return 'a'
end

-- ---- finish ----

local retention, owner, started, media
local fence, finished = string.format('%d', us - us % 16), string.format('%d', now)
local pullable, is_cancelled = {}, {} -- entries for done:KIND; by group

-- The result, its check and the record's fields, as a transition to `completed` takes them.
local function outcome(result, verified, attempt, ...)
    return result, verified, 'started', started, 'attempt', attempt, 'fence', fence, 'owner', owner, 'turn', turn,
           'type', media, 'bytes', string.format('%d', #result), ...
end

local function add_pullable(id)
    local n = #pullable
    pullable[n + 1], pullable[n + 2] = finished, id
end

-- Whether this call completed the job before. If the job is in the bundle twice, only its first entry did.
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

-- Handles any job, in any state.
local function finish_alone(key, id, created, max, born, result, verified, wins)
    local job = transition.read(id)
    local state = job.state
    if not state and (not is_lost or call('HEXISTS', key, 'forgotten') == 1) then
        return 'g'
    end
    if is_end(state) and not (wins and state == 'failed') then
        return state ~= 'completed' and 'g' or is_own(key) and 'o' or 'b'
    end
    if not state or state == 'failed' then
        local b = read_born(created, max, born)
        b.attempt, b.errors, b.started, b.owner, b.copy = 1, 0, tonumber(started), owner, ''
        job = transition.hold(id, fence, '', cjson.encode(b), wins)
        if not job then
            return 'g'
        end
    end
    if job.ties and tiles().is_over(id) then -- its group was cancelled
        transition.cancel(job, retention)
        return 'g'
    end
    if job.state == 'retrying' then
        rare().input_drop(id)
    end
    local attempt = math.max(1, tonumber(call('HGET', key, 'attempt')) or 1)
    transition.complete(job, finished, retention, outcome(result, verified, attempt))
    if not job.pulled then
        add_pullable(id)
    end
    return 'a'
end

-- Handles a job that the batch can complete. For any other it does nothing and returns nil.
local function finish_common(key, id, created, max, born, result, verified)
    local r = born == '' and call('HMGET', key, 'state', 'created', 'watch', 'ties', 'idem') or
        call('HMGET', key, 'state', 'created', 'watch', 'ties', 'idem', 'group', 'fence')
    local state, group = r[1], r[4] == GROUP_ONLY and r[6]
    if group and is_cancelled[group] == nil then
        is_cancelled[group] = groups().is_cancelled(group)
    end
    if not state and born == '' and is_young and call('EXISTS', key) == 0 then
        batch.complete(key, id, state, created, nil, nil,
                       outcome(result, verified, '1', 'kind', kind, 'created', created, 'max', max, unpack(sent_by)))
    elseif (state == 'pending' or state == 'unconfirmed') and not r[3] and not r[7] and
        (not r[4] or group and not is_cancelled[group]) then
        batch.complete(key, id, state, r[2], r[5], group, outcome(result, verified, '1'))
    else
        return nil
    end
    add_pullable(id)
    return 'a'
end

-- ---- all jobs ----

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
    retention, owner, media = ARGV[7], ARGV[8], ARGV[10]
    started = string.format('%d', now - ARGV[9])
end
batch = transition.batch(kind, retention, started, finished)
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
batch.flush()
if pullable[1] and ARGV[11] == '1' then
    call('ZADD', 'done:' .. kind, unpack(pullable))
end
return {'ok', table.concat(letters), tonumber(fence)}
