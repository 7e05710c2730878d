#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- bundle - accepts or completes all jobs of one bundle (common/job/bundle.h). sent: its publish time, by Redis' clock.
--
-- bundle(epoch, 'accept', msg_epoch, sent, kind, sender, id, created, max, born, ..): counts the jobs after the
-- broker's confirm. Status codes: a accepted (and possibly ended since), g gone.
-- bundle(epoch, 'finish', msg_epoch, sent, kind, sender, retention, owner, run_ms, type, with_pull, id, created, max,
-- born, result, verified, ..): completes jobs that were computed without a claim, even if another worker has claimed
-- them. Jobs that have ended stay as they are. Status codes: a completed now, o completed before by this owner, b by
-- another one, g not completed. With 'finish TURN', o also requires the same turn, whose answer was lost: a job may be
-- in two bundles of one owner, and only one of them must report it.
-- Both return ok, a status code for each job, and a fence. A replay appends those codes and that fence to the jobs:
-- refused jobs are skipped, and a later failure stays.
--
-- bundle(epoch, 'begin', id): a worker is about to compute a redelivered bundle. The second call returns `refused`; the
-- jobs must then be sent on one by one, because one of them may be crashing workers.
--
-- born: '' for a job that has no record before this script; otherwise JSON with its idem, digest, group and options.
-- Such a job without a record is new if the bundle is young, and has expired otherwise: records last at least two
-- minutes, and no message is accepted that late.
--
-- Every tiny job passes here twice, so the common cases use transition.batch.
local ARGV, unpack = ARGV, unpack
local YOUNG_MS = 60000
local BEGUN_MS = 300000
local what, turn = string.match(ARGV[2], '(%a*) ?(.*)')
local kind, sender = ARGV[5], ARGV[6] ~= '' and ARGV[6] or nil
local now, us = clock()

if what == 'begin' then
    return call('SET', 'begun:' .. ARGV[3], 1, 'NX', 'PX', BEGUN_MS) and 'ok' or 'refused'
end

local is_lost = ARGV[3] ~= ARGV[1] -- Redis may have lost the jobs' records
local is_young = now - ARGV[4] < YOUNG_MS
local keys, codes = {}, {}
local sent_by = sender and {'sender', sender} or {}
local batch, known -- known: the status codes that a replay passes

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

-- A hash without a state marks a job that has ended.
local function is_unused(key, id, created)
    return call('EXISTS', key) == 0 or removed.release_id(id, kind, created)
end

local function accept(key, id, created, max, born)
    local r = call('HMGET', key, 'state', 'created', 'idem', 'ties', 'group')
    if r[1] and r[2] ~= created and not known then -- a replay may meet an earlier job with this id
        removed.note_repeat(id, created)
    end
    if r[1] == 'unconfirmed' and r[4] and r[4] ~= GROUP_ONLY then
        transition.accept(id, kind, r[2], r[3], r[4])
    elseif r[1] == 'unconfirmed' then
        batch.accept(key, id, r[2], r[3], r[5])
    elseif not r[1] and is_unused(key, id, created) then
        if not is_lost then
            return born == '' and is_young and accept_new(key, id, created, max) or 'g'
        end
        local b = read_born(created, max, born)
        if not job_records.may_be_lost(id, ARGV[3], b) then
            return 'g'
        end
        transition.recreate(id, b)
    end
    return 'a'
end

-- ---- finish ----

local retention, owner, started, media, with_pull
local fence, finished = string.format('%d', us - us % 16), string.format('%d', now)
local pullable, is_cancelled = {}, {} -- pullable: entries for done:KIND. is_cancelled: by group

-- The result, its check and the record's fields, as a transition to `completed` takes them.
local function outcome(result, verified, attempt, ...)
    return result, verified, 'started', started, 'attempt', attempt, 'fence', fence, 'owner', owner, 'turn', turn,
           'type', media, 'bytes', string.format('%d', #result), ...
end

local function add_pullable(id)
    local n = #pullable
    pullable[n + 1], pullable[n + 2] = finished, id
end

-- Returns whether this owner and turn completed the job. If the job is in the bundle twice, only its first entry did.
local function is_own(key)
    local r = call('HMGET', key, 'owner', 'turn')
    if turn == '' then
        return r[1] == owner
    end
    for n = 1, #codes do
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
    if not state and not (is_lost and job_records.may_be_lost(id, ARGV[3], read_born(created, max, born))) then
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
    if job.ties and tiles.is_abandoned(id) then -- its group was cancelled
        transition.cancel(job, retention)
        return 'g'
    end
    if job.state == 'retrying' then
        kept_inputs.drop(id)
    end
    local attempt = math.max(1, tonumber(call('HGET', key, 'attempt')) or 1)
    transition.complete(job, finished, retention, outcome(result, verified, attempt))
    if with_pull and not job.pulled then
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
        is_cancelled[group] = members.is_cancelled(group)
    end
    if not state and born == '' and is_young and is_unused(key, id, created) then
        batch.complete(key, id, state, created, nil, nil,
                       outcome(result, verified, '1', 'kind', kind, 'created', created, 'max', max, unpack(sent_by)))
    elseif (state == 'pending' or state == 'unconfirmed') and not r[3] and not r[7] and
        (not r[4] or group and not is_cancelled[group]) then
        batch.complete(key, id, state, r[2], r[5], group, outcome(result, verified, '1'))
    else
        return nil
    end
    if with_pull then
        add_pullable(id)
    end
    return 'a'
end

-- ---- all jobs ----

local first, width = what == 'accept' and 7 or 12, what == 'accept' and 4 or 6
known = (#ARGV - first + 1) % width == 2 and ARGV[#ARGV - 1]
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
batch = transition.batch(kind, retention, started, finished)
for n = 1, #keys do
    local key, i = keys[n], first + (n - 1) * width
    local id, created, max, born = ARGV[i], ARGV[i + 1], ARGV[i + 2], ARGV[i + 3]
    if known and string.sub(known, n, n) == 'g' then
        codes[n] = 'g'
    elseif what == 'accept' then
        codes[n] = (are_new and born == '' and accept_new or accept)(key, id, created, max, born)
    else
        codes[n] = not is_lost and finish_common(key, id, created, max, born, ARGV[i + 4], ARGV[i + 5]) or
            finish_alone(key, id, created, max, born, ARGV[i + 4], ARGV[i + 5], known)
    end
end
batch.flush()
if pullable[1] then
    call('ZADD', 'done:' .. kind, unpack(pullable))
end
return {'ok', table.concat(codes), tonumber(fence)}
