-- SPDX-License-Identifier: Apache-2.0
-- lengths.lua - how long similar jobs have run, for demand.lua.
--
--   job:ID            also estimate: microseconds, by the formula of the job's kind;
--                     history: a hash of what similar jobs have in common, such as their program
--   work:length:HASH  RUNS UNITS SECONDS: sums over the completed jobs with this `history`. A job has as many units as
--                     its estimate has seconds, or else one. So the quotient corrects a formula, or is a mean length
--   work:lengths      zset of these hashes by their last job, to limit their number
local DECAY = 0.99 -- the sums stand for about the last hundred runs
local RUNS_MIN = 2.5 -- three runs: the first to end are the shortest
local KEPT_MS = '3456000000' -- 40 days, for monthly jobs
local HISTORIES_MAX = 10000 -- each edit of a program begins a new one
local t = {}

local function read(history)
    local text = call('GET', 'work:length:' .. history) or '0 0 0'
    local runs, units, seconds = string.match(text, '^(%S+) (%S+) (%S+)$')
    return tonumber(runs), tonumber(units), tonumber(seconds)
end

local function note_use(history, now)
    if call('ZADD', 'work:lengths', now, history) == 0 then
        return
    end
    call('PEXPIRE', 'work:lengths', KEPT_MS)
    for _, oldest in ipairs(call('ZRANGE', 'work:lengths', 0, -HISTORIES_MAX - 1)) do
        call('DEL', 'work:length:' .. oldest)
        call('ZREM', 'work:lengths', oldest)
    end
end

-- Adds a job that has just completed. An attempt that resumed or only joined tiles is not the job's length.
function t.learn(id, history, now)
    local r = call('HMGET', 'job:' .. id, 'started', 'estimate', 'resumed', 'total')
    if r[1] and not r[3] and not r[4] then
        local runs, units, seconds = read(history)
        local sums = string.format('%.6g %.6g %.6g', runs * DECAY + 1, units * DECAY + (r[2] and r[2] / 1e6 or 1),
                                   seconds * DECAY + math.max(now - r[1], 1) / 1000)
        call('SET', 'work:length:' .. history, sums, 'PX', KEPT_MS)
        note_use(history, now)
    end
end

-- Returns the seconds that a job with these fields should take, or nil if nothing is known.
function t.expected(estimate, history)
    this_call.lengths = this_call.lengths or {}
    local known = this_call.lengths
    if history and known[history] == nil then
        local runs, units, seconds = read(history)
        known[history] = runs >= RUNS_MIN and seconds / units
    end
    local per_unit = history and known[history]
    return estimate and estimate / 1e6 * (per_unit or 1) or per_unit or nil
end

return t
