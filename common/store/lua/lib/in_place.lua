-- SPDX-License-Identifier: Apache-2.0
-- in_place.lua - keeps two attempts of a job in place from running at once (docs/internals/in-place.md).
--
--   job:ID   also guard: the ms after its last renewal at which the guard kills the attempt that was claimed last
--            prior: JSON about the attempt of a job that this one replaces, if that may still run: name, worker,
--            cancelled (when), till
local t = {}
local POLL_MS, NOTICE_MS = 4000, 7000 -- between two claims; to notice a cancel, plus IN_PLACE_GRACE_MS

function t.is_message(packed)
    local message = messages.fields(packed)
    local is_json, params = pcall(cjson.decode, message.params) -- a foreign producer may have written anything
    return message.kind == 'run' and is_json and type(params) == 'table' and params.env == 'in place'
end

local function last_attempt(id, guard)
    local r = call('HMGET', 'job:' .. id, 'fence', 'owner', 'lease', 'guard', 'started')
    return r[2] and {name = id .. '-' .. r[1], worker = string.gsub(r[2], '%-%d+$', ''),
                     till = math.max(r[3] or 0, r[5] or 0) + (r[4] or guard)}
end

-- For a job in progress. Until this is false, only its worker may fail it: a retry starts without waiting.
function t.may_still_run(id, now)
    local a = call('HEXISTS', 'job:' .. id, 'guard') == 1 and last_attempt(id)
    return a and now < a.till
end

-- Returns the answer `held` if an earlier attempt may still run. b: the claim's decoded `born`, whose `killed` is
-- the name of an attempt that is known to have ended. is_held: the job has an owner.
function t.await_end(id, b, now, is_held)
    local key = 'job:' .. id
    local prior = not is_held and call('HGET', key, 'prior')
    local a = prior and cjson.decode(prior) or is_held and last_attempt(id, b.guard)
    if not a then
        return nil
    end
    local was_told = prior and tonumber(call('ZSCORE', 'workers', a.worker) or 0) > a.cancelled + NOTICE_MS
    if now >= a.till or b.killed == a.name or was_told then
        call('HDEL', key, 'prior', 'blocked')
        return nil
    elseif prior then
        call('HSET', key, 'blocked', 'the job that it replaces may still run in place on ' .. a.worker)
    end
    call('HSET', key, 'awaited-at', now) -- tells lost.lua that the job has a message
    return {'held', math.min(a.till - now, POLL_MS), 0, a.name}
end

-- The job `id` replaces `old`, a table from transition.read, and continues its attempts.
function t.inherit(id, old, now)
    local r = call('HMGET', 'job:' .. old.id, 'guard', 'attempt', 'finished', 'prior', 'next', 'started')
    local has_ended = old.state == 'failed' or tonumber(r[5] or 0) > tonumber(r[6] or 0)
    local a = r[1] and not has_ended and last_attempt(old.id)
    if a then
        a.cancelled = tonumber(r[3]) or now
    end
    for field, value in pairs({guard = r[1] or nil, attempt = r[1] and r[2] or nil,
                               prior = a and cjson.encode(a) or r[4] or nil}) do
        call('HSET', 'job:' .. id, field, value)
    end
end

return t
