-- SPDX-License-Identifier: Apache-2.0
-- shortfall.lua - compares the pending jobs of a work queue with the messages that may be theirs.
--
-- The totals alone would hide a loss in a busy fleet: a bundle may hold 1 job or 256, and some messages are of ended
-- jobs. But each queue of the broker delivers in order. If a job that came through it has started, what is left there
-- is newer than that job, whose time is the queue's *front*. So for the present and for each front:
--
--   missing = the jobs that were enqueued until then - the jobs that fit into the queues with an earlier front
--
-- shortfall(queue, counted, held, now) returns a function of a time. That gives the most jobs that are missing until
-- this time or a later one, which is negative if messages are left over; and until which time they are missing.
-- counted: the argument of lost.lua. held: the jobs whose messages workers have without a claim.
return function(queue, counted, held, now)
    local BUNDLE_JOBS_MAX = 256
    local ARRIVING_MS = 2000 -- the message of a newer job may have arrived after the count
    local ORDER_MS = 10000 -- jobs this close together may change places: clocks differ, and workers requeue
    local SAMPLE_JOBS, OUTBOX_SAMPLE, OVERTAKEN_MAX = 100, 1000, 100
    local index, present = 'ix:' .. queue, now - counted.took_ms - ARRIVING_MS
    local fronts, places, messages = {}, {}, 0

    -- Returns the lanes by sender and priority; nil if there is only lane 0. Of a sender's lanes, the last used counts.
    local function read_lanes()
        local key, lanes, used = 'lanes:' .. queue, {}, {}
        local top = tonumber(call('HGET', key, 'top')) or 0
        for lane = 0, top do
            local r = call('HMGET', key, 'owner:' .. lane, 'priority:' .. lane, 'until:' .. lane)
            local name, till = r[1] and r[1] .. ' ' .. (r[2] or 'normal'), math.min(now, r[3] or 0)
            if name and till > (used[name] or -1) then
                lanes[name], used[name] = lane, till
            end
        end
        return top > 0 and lanes or nil
    end

    local function read_fronts(lanes, set, base)
        for _, id in ipairs(call('ZRANGE', set, base + 1e13 - 1, base, 'BYSCORE', 'REV', 'LIMIT', 0, SAMPLE_JOBS)) do
            local r = call('HMGET', 'job:' .. id, 'created', 'placed', 'sender', 'priority', 'turn', 'parent')
            if r[1] and queue_of(counted.kind, r[2]) == queue then
                local priority = r[6] and call('HGET', 'job:' .. r[6], 'priority') or r[4] or 'normal'
                local lane = not lanes and 0 or lanes[(r[3] or '') .. ' ' .. priority] or 'unknown'
                local name = (r[5] and 'bundles ' or 'singles ') .. lane
                fronts[name] = math.max(fronts[name] or 0, math.min(r[1] - ORDER_MS, present))
                fronts.any = math.max(fronts.any or 0, fronts[name])
            end
        end
    end

    local function add_place(count, jobs_each, front)
        if count > 0 then
            places[#places + 1], messages = {jobs = count * jobs_each, front = front or -1}, messages + count
        end
    end

    -- A long outbox is not read to its end. The rest counts for this queue if the part that was read has jobs of it.
    local function add_outbox()
        local ids, count, oldest = call('ZRANGE', 'outbox', 0, OUTBOX_SAMPLE - 1), 0, present
        for _, id in ipairs(ids) do
            local at = enqueued.time_of(queue, id)
            if at and at <= present then
                count, oldest = count + 1, math.min(oldest, at)
            end
        end
        add_place(count, 1, oldest - 1)
        add_place(count > 0 and call('ZCARD', 'outbox') - #ids or 0, 1)
    end

    -- A worker holds a message for long only while it collects several slots for the job.
    local function add_held()
        local large = 0
        for _, id in ipairs(held > 0 and call('ZRANGEBYSCORE', index, '-inf', fronts.any or 0, 'LIMIT', 0,
                                              SAMPLE_JOBS) or {}) do
            local r = call('HMGET', 'job:' .. id, 'cores', 'memory')
            large = math.min(held, large + ((r[1] or r[2]) and 1 or 0))
        end
        add_place(large, 1)
        add_place(held - large, 1, fronts.any)
    end

    local function missing_until(till)
        local missing = enqueued.count(queue, till)
        for _, place in ipairs(places) do
            missing = missing - (place.front < till and place.jobs or 0)
        end
        return missing
    end

    local lanes = read_lanes()
    read_fronts(lanes, index, RUNNING)
    read_fronts(lanes, 'listed:' .. counted.kind, LISTED.completed)
    for _, each in ipairs(counted.lanes) do
        add_place(each.singles, 1, fronts['singles ' .. each.lane])
        add_place(each.bundles, BUNDLE_JOBS_MAX, fronts['bundles ' .. each.lane])
    end
    add_place(counted.due, 1)
    add_outbox()
    add_held()

    -- A job's lane is only inferred. So a front may add only few suspects to those that the totals leave possible.
    local possible = math.max(OVERTAKEN_MAX, enqueued.count(queue, now) - messages + held)
    return function(from)
        local most, till = missing_until(present), present
        for _, place in ipairs(places) do
            local missing = place.front >= from and math.min(possible, missing_until(place.front))
            if missing and missing > most then
                most, till = missing, place.front
            end
        end
        return most, till
    end
end
