-- SPDX-License-Identifier: Apache-2.0
-- builtin.lua - treats the built-in kinds as one work queue, for a set of workers that runs them all (demand.lua).
local ADDED = {'running', 'waiting', 'running_padded', 'waiting_padded', 'unknown', 'backlog', 'held'}
local LONG_S = 15 -- a shorter job ends within any grace period, so its worker may be stopped
local t = {}

-- Each kind has its own time for its backlog, so the merged work is in slots.
local function add_sums(to, from, within)
    for _, name in ipairs(ADDED) do
        to[name] = to[name] + from[name]
    end
    to.work, to.new_work = to.work + from.work / within, to.new_work + from.new_work / within
    to.largest, to.step = math.max(to.largest, from.largest), 1
    for bin, work in pairs(from.bins) do
        to.bins[bin] = (to.bins[bin] or 0) + work
    end
end

-- Returns a queue with the sums of these. sums_of: as in demand.lua.
function t.merge(queues, sums_of)
    local k = {all = {}, by_sender = {}, within = 1, too_large = 0, jobs = {}}
    sums_of(k, '')
    for _, kind in ipairs(queues) do
        for _, sums in ipairs(kind.all) do
            add_sums(sums_of(k, sums.sender), sums, kind.within)
        end
        for _, job in ipairs(kind.jobs or {}) do
            table.insert(k.jobs, job)
        end
    end
    return k
end

-- Returns whether there are any, the slots of those that count, and a cache of which workers are residents.
local function read_residents()
    if not this_call.residents then
        local found = {slots = 0, by_name = {}}
        census.each_profile(function(worker, count)
            if not worker.resident then
                return
            end
            found.are_any = true
            -- One that also runs programs may be busy with a job that the sums do not have.
            if supply.serves(worker, 'builtin') and #worker.kinds == #supply.BUILTIN and not worker.broken then
                found.slots = found.slots + count * worker.resident
            end
        end)
        this_call.residents = found
    end
    return this_call.residents
end

function t.runs_on_resident(job)
    local residents = read_residents()
    if not residents.are_any or not job.owner then
        return false
    end
    local name = string.gsub(job.owner, '%-%d+$', '')
    if residents.by_name[name] == nil then
        residents.by_name[name] = census.profile_of(name).resident ~= nil
    end
    return residents.by_name[name]
end

local function slots_held_elsewhere(running)
    local slots = 0
    for _, job in ipairs(running) do
        local is_long = job.total or math.max(job.seconds or LONG_S, job.elapsed) >= LONG_S
        if job.owner and is_long and not t.runs_on_resident(job) then
            slots = slots + job.weight * job.share * job.slots
        end
    end
    return math.ceil(slots - 1e-6)
end

-- Returns how many of the needed slots the ready residents provide. They cannot take over a job that runs elsewhere.
function t.provided(k, needed)
    return math.max(0, math.min(read_residents().slots, needed - slots_held_elsewhere(k.jobs)))
end

return t
