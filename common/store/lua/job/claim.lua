#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- claim(epoch, id, copy, owner, msg_epoch, jitter, lease_ms, second, born[, packed]): decides whether the worker that
-- holds this copy of the message may run the job. jitter: 0 to 15, the fence's low bits; Redis seeds math.random alike
-- in each script. `born` also has losses_max, retention, kept_max, `slots` if the job needs several, and may have
-- `contact` (await_owner.lua), `guard` and `killed` (in_place.lua), and `alone`: whether the worker has reserved all its
-- slots for the job.
-- second: 1 after the answer `ask`; 2 from a worker that cannot run the job, and only needs to know if it is still live;
-- 3 from one that asks unfit.lua before it runs a job that has been passed on.
-- The answers:
--   ask, pack   call again: after 400 ms with `second` 1, or with the packed message
--   gone        the job has no record, and its message is dropped
--   terminal    likewise for an ended job. If this claim has ended it: fence, attempt, errors, started, code, detail
--   run, mine   (mine: this copy was claimed before, and the answer was lost)
--               fence, attempt, errors, started, lost, is_tiled[, marked, mark]. lost: the job's losses if this claim
--               found its owner lost, else -1; an owner that saved a new checkpoint, or that an upgrade
--               has fenced out, does not count. is_tiled: 1 for a
--               split parent, which gets a new fence but spends no attempt. marked, mark: the checkpoint to resume from.
--               If `born` has `grows`, they are 0 and '' without one. Then follow the lost owner's last peak or 0, and
--               1 if the job's memory counts only for its slots. If `born` has `reruns` and the job has had some,
--               all of these are present, and then the number of its reruns (drain.lua)
--   later       ms, then 1 if the kind is paused, 2 if the sender is at its slot limit, 3 for `second` 3,
--               4 for `second` 2 if a gateway may find another pool for the job, or 5 if the job must run alone
--   held        ms; for a job in place then 0, and the name of the attempt that may still run
--   mismatch    placed, pool, memory, memory_max: the message is in another pool's queue, or has other options
local PAUSED_MS = 8000 -- for a worker that ignores the reason and delays the message
local LIMITED_MS, CANNOT_RUN_MS, ALONE_MS = 1000, 1000, 1000
local ALONE_LOSSES_MIN = 2 -- a single loss is common, and no reason to leave a worker's other slots idle
local id, copy, owner = ARGV[2], ARGV[3], ARGV[4]
local key = 'job:' .. id
local r = call('HMGET', key, 'state', 'kind', 'fence', 'attempt', 'errors', 'deadline', 'input', 'ties', 'sender',
               'unfit', 'placed', 'memory_max', 'alone')
local state, kind, old, attempt, errors, deadline = r[1], r[2], tonumber(r[3]) or 0, r[4], r[5], r[6]
local ties, sender, placed, may_grow = r[8], r[9], r[11], r[12]
if is_end(state) then
    return 'terminal'
end
local now, us = clock()
if not state then
    local b = ARGV[5] ~= ARGV[1] and cjson.decode(ARGV[9])
    if not b or not job_records.may_be_lost(id, ARGV[5], b) then
        return 'gone'
    end
    ties, placed = transition.recreate(id, b)
    state, kind, attempt, deadline = 'pending', b.kind, b.attempt, b.deadline > 0 and b.deadline
    sender = b.sender
end

local parent, is_split
if ties then
    local tied = call('HMGET', key, 'parent', 'total', 'partial', 'group', 'again')
    parent, is_split = tied[1], tied[2] and state == 'in-progress'
    if tied[3] then
        tiles.fill_in(id, ARGV[9])
    end
    if (parent or tied[3]) and tiles.is_abandoned(id) or tied[4] and members.is_cancelled(tied[4], tied[5]) then
        transition.cancel(transition.read(id), cjson.decode(ARGV[9]).retention)
        return {'terminal', old, tonumber(attempt) or 0, tonumber(errors) or 0, 0, 'cancelled', 'nobody waits for it'}
    end
end
-- A search costs less than decoding `born`. It finds only members, because the quotes in a string are escaped.
local message_may_differ = (kind == 'run' or kind == 'command') and
    (string.find(ARGV[9], '"placed":', 1, true) or string.find(ARGV[9], '"pool":', 1, true) or
     string.find(ARGV[9], '"memory_max":', 1, true))
if placed or may_grow or message_may_differ then
    local b = cjson.decode(ARGV[9])
    local agrees, belongs_in, pool, memory, memory_max = reconcile(id, b)
    if not agrees or belongs_in ~= (b.placed or '') then
        return {'mismatch', belongs_in, pool, memory, memory_max}
    end
    placed = b.placed
end
local guarded = kind == 'run' and string.find(ARGV[9], '"guard":', 1, true) and cjson.decode(ARGV[9])
if ARGV[8] == '2' then
    return {'later', CANNOT_RUN_MS, kind == 'run' and (may_grow or call('EXISTS', 'work:pools') == 1) and 4 or nil}
elseif r[10] and ARGV[8] == '3' and state ~= 'in-progress' then
    return {'later', CANNOT_RUN_MS, 3}
end

local fence = math.max(old + 1, us - us % 16 + ARGV[6])
local function fail(losses, started, code, detail, packed)
    local b = cjson.decode(ARGV[9])
    transition.fail(transition.read(id), now, b.retention, code, detail, not parent and packed, b.kept_max,
                    'fence', fence, 'losses', losses)
    if parent then
        tiles.on_failed(id, code, detail, b.retention, b.kept_max)
    end
    return {'terminal', fence, tonumber(attempt) or 0, tonumber(errors) or 0, tonumber(started) or 0, code, detail}
end
local lost_peak
-- Builds the answer `run` or `mine`.
local function grant(word, with, started, losses, is_tiled)
    local from = old > 0 and call('HMGET', key, 'marked', 'mark', 'marked_at', 'reruns') or {}
    if from[1] then
        call('HSET', key, 'resumed', from[3])
    end
    local answer = {word, with, tonumber(attempt) or 0, tonumber(errors) or 0, tonumber(started) or 0, losses,
                    is_tiled and 1 or 0, tonumber(from[1]), from[2] or nil}
    local reruns = from[4] and string.find(ARGV[9], '"reruns":', 1, true) and select(2, string.gsub(from[4], '\n', ''))
    if reruns or may_grow and string.find(ARGV[9], '"grows":', 1, true) then
        local memory, for_slots = unpack(call('HMGET', key, 'memory', 'for-slots'))
        answer[8], answer[9] = answer[8] or 0, answer[9] or ''
        answer[10], answer[11] = lost_peak or 0, memory and memory == for_slots and 1 or 0
        answer[12] = reruns or nil
    end
    return answer
end
local limit = sender and not is_split and call('HGET', 'slot-limits', sender)
local function take_slots()
    return slots_used(sender, now).take(id, owner, cjson.decode(ARGV[9]).slots or 1, tonumber(limit))
end
local lost = -1
local held = state == 'in-progress' and
    call('HMGET', key, 'copy', 'owner', 'lease', 'away', 'losses', 'started', 'marker', 'moved')
if held and held[2] then -- a parent has no owner between two visits
    local is_same = copy == (held[8] and string.match(held[8], '^' .. r[3] .. ' (.*)$') or held[1])
    if is_same and owner == held[2] then
        if guarded then -- the guard counts from this call
            call('HSET', key, 'lease', string.format('%d', now + ARGV[7]))
        end
        return grant('mine', old, held[6], lost, is_split)
    end
    local refusal = guarded and in_place.await_end(id, guarded, now, true)
    if refusal then
        return refusal
    end
    local left = held[3] - now
    -- A foreign producer's message has no copy id: a duplicate and a redelivery look alike.
    if left > 0 and (not is_same or copy == '' or held[4] == '1') then
        return {'held', left}
    end
    local b = cjson.decode(ARGV[9])
    local wait = b.contact and await_owner(key, now, owner, tonumber(ARGV[7]), b.contact)
    if wait then
        return {'held', wait}
    elseif left > 0 and ARGV[8] ~= '1' then
        return 'ask'
    end
    local losses, has_advanced = tonumber(held[5]) or 0, held[7] == r[3] or formats.is_fenced(old)
    losses = has_advanced and losses or losses + 1
    local is_last = not has_advanced and losses > b.losses_max
    -- The jobs of a lost worker are redelivered together, so each would share all losses of the one that causes them.
    if losses == b.losses_max and losses >= ALONE_LOSSES_MIN and not is_split then
        call('HSET', key, 'alone', 1)
        if b.alone == false then
            return {'later', ALONE_MS, 5}
        end
    end
    if limit and not take_slots() then
        return {'later', LIMITED_MS, 2}
    end
    if is_last and not ARGV[10] and not parent then
        return 'pack'
    end
    call('HINCRBY', 'hist', 'losses:' .. kind .. '|count', 1)
    lost_peak = not has_advanced and tonumber(call('HGET', key, 'peak'))
    attempt_records.record_try(id, now, 'lost', '')
    if is_last then
        return fail(losses, held[6], 'lost', 'its worker was lost ' .. losses .. ' times', ARGV[10])
    end
    call('HSET', key, 'losses', losses)
    lost = losses
elseif not held then
    if deadline and now >= tonumber(deadline) then
        local before = call('HMGET', key, 'losses', 'started')
        return fail(tonumber(before[1]) or 0, before[2], 'expired', 'the deadline passed before the job ran')
    end
    if state == 'retrying' then
        local left = call('HGET', key, 'next') - now
        if left > 0 then
            return {'later', left}
        end
    end
    if call('HEXISTS', 'paused', kind) == 1 then
        return {'later', PAUSED_MS, 1}
    end
    local refusal = guarded and in_place.await_end(id, guarded, now, false)
    if refusal then
        return refusal
    elseif r[13] and cjson.decode(ARGV[9]).alone == false then
        return {'later', ALONE_MS, 5}
    end
    if limit and not take_slots() then
        return {'later', LIMITED_MS, 2}
    end
end

if is_split then
    call('HSET', key, 'fence', fence, 'copy', copy, 'owner', owner, 'lease', now + ARGV[7], 'away', 0)
    return grant('run', fence, held[6], lost, true)
end
attempt = (tonumber(attempt) or 0) + 1
local format = string.format
transition.claim(id, kind, state, ties, placed, format('%d', now), 'fence', format('%d', fence), 'copy', copy,
                 'owner', owner, 'lease', format('%d', now + ARGV[7]), 'attempt', format('%d', attempt))
if guarded then
    call('HSET', key, 'guard', guarded.guard)
end
if attempt > 1 then
    call('HSET', key, 'away', 0, 'progress', 0, 'input', 0)
end
if not parent and (r[7] == '1' or ARGV[10]) then -- the job may have waited for others, or Redis may have lost its copy
    copies.keep(id, ARGV[10] or call('GET', 'in:' .. id))
end
if r[7] == '1' then
    kept_inputs.drop(id)
end
return grant('run', fence, now, lost)
