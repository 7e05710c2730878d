#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- unfit(epoch, id, params, worker, host, question): advises a worker that may not fit a job. It changes no job's state.
-- question: JSON with offer, slots, slot_memory, has_lanes, unfit_ms, and `learned`: what an attempt
-- has shown the job to need (python, abi, glibc, machine, default_memory), with is_certain if it cannot run without that.
-- For a job in place, `learned` may have `unseen`: what this worker lacks of its folder and its private file.
-- Only a question about a program has an offer. `disks` and `disk_error` are for disks.lua. awaits_slots: the job would
-- have to wait on this worker.
-- Returns ok, ms, an advice by its number, and a sentence:
--   CONTINUE    the worker fits, or there is nothing better to wait for: run the job, or store its outcome
--   REQUEUE     another worker fits, or only another may try, and nothing in the queue is for this one: leave the queue
--               alone for ms
--   REPUBLISH   the same, but a job for this worker may follow: move the message to the end of the queue first
--   DELAY       no live worker fits: publish the message to the delay queue for ms
--
--   job:ID            unfit: JSON of all that was learned, with passes, the lacks that were fatal, and since when no
--                     worker fits; blocked: the sentence for that case
--   work:unfit:SHA    the last sentence about a job of this program, for why.lua
--   work:unfit:SHA:full  no worker had enough free slots for such a job in the last second
--   work:unfit:ID:held   the worker that reserves slots for the job, for why.lua
--   work:unseen:ID:WORKER  that text, for a job or its group. It expires, because NFS may show a new file late
--   work:seek:WORKER  hash: the job that this worker tries to reach
local CONTINUE, REQUEUE, REPUBLISH, DELAY = 0, 1, 2, 3
local REST_FIRST_MS, REST_MS, SEEK_MS = 50, 1000, 20
local DELAY_EACH_MS, DELAY_MAX_MS = 100, 32000
local UNSEEN_MS = 15000
local REPEAT_MS = 1000 -- for each run so far, so that jobs that have filled a disk together do not meet again
local MOVE_MS, FULL_MS, HELD_MS = 3000, 1000, 8000
local CAUSES_MAX, NAMES_MAX = 6, 3 -- in one sentence; workers for each cause
local REQUEUES_MAX = 100 -- in a row: the broker limits the deliveries of one message
local SCAN_JOBS, SCAN_NEWEST, SCAN_MS, SLOW_PASSES = 64, 16, 500, 60
local FAILS_AFTER = '%s%s; it fails after %d s without one'
local id, asker, host, q, now = ARGV[2], ARGV[4], ARGV[5], cjson.decode(ARGV[6]), (clock())
local key, job = 'job:' .. id, wants(id, ARGV[3])
local pool = job.kind == 'run' and q.offer and q.offer.pool or nil
local none_fits = 'no live worker ' .. (pool and 'of the pool ' .. pool .. ' ' or '') .. 'fits the job: '
if not job.state or is_end(job.state) or job.queue ~= queue_of(job.kind, pool) then -- the claim deals with these
    return {'ok', 0, CONTINUE}
end
job.learned = job.learned or {}
local learned, index = job.learned, 'ix:' .. job.queue
learned.fatal = learned.fatal or {}
-- An exact need is never replaced: otherwise two workers could pass a job back and forth for ever.
for _, name in ipairs({'python', 'abi', 'machine'}) do
    learned[name] = learned[name] or q.learned[name]
end
for _, name in ipairs({'glibc', 'default_memory'}) do
    learned[name] = q.learned[name] or learned[name]
end

-- ---- who fits ----

local function beat_of(name)
    return cjson.decode(call('GET', 'worker:' .. name) or '{}')
end

local function unseen_key(worker, w)
    return 'work:unseen:' .. w.in_place .. ':' .. worker
end

local function unseen(worker, w)
    return w.in_place and call('GET', unseen_key(worker, w))
end

if job.in_place and q.learned.unseen then
    call('SET', unseen_key(asker, job), q.learned.unseen, 'PX', UNSEEN_MS)
end

local function version(text)
    local major, minor = string.match(text, '^(%d+)%.(%d+)')
    return (major or 0) * 10000 + (minor or 0)
end

local function is_foreign(offer, w)
    return w.kind == 'run' and offer.sender and offer.sender ~= w.sender
end

local function has_slots(worker, w)
    return supply.slots_on(worker, w.cores, w.memory) <= (tonumber(worker.slots) or 0)
end

local function entry_lack(offer, title, has_modules)
    local entry = offer.entries[title]
    if not entry then
        return 'the ' .. title
    end
    return entry.error and (entry.is_down or has_modules) and 'a working ' .. title .. ' (' .. entry.error .. ')'
end

-- Returns what the offer lacks for a job, if anything. What is not known yet counts as present.
local function lack(offer, w)
    local entry, l = offer.entries[w.entry or ''] or {}, w.learned or {}
    local abi = w.abi or l.abi
    if w.in_place then
        return not entry.owner and 'the flag --in-place of `millrace up` or `join`'
            or entry.owner ~= w.sender and "this job's sender as MILLRACE_IN_PLACE_OWNER"
    end
    return not offer.kinds[w.kind] and 'the kind ' .. w.kind
        or is_foreign(offer, w) and 'a sandbox'
        or w.entry and entry_lack(offer, w.entry, w.has_modules)
        or w.is_build and entry_lack(offer, 'builder')
        or l.python and (entry.python or l.python) ~= l.python and 'Python ' .. l.python
        or abi and (entry.abi or abi) ~= abi and 'a Python with the ABI ' .. abi
        or l.glibc and version(offer.glibc) < version(l.glibc) and 'glibc ' .. l.glibc
        or l.machine and offer.machine ~= l.machine and 'the machine type ' .. l.machine
        or l.default_memory and offer.default_memory < l.default_memory and 'a large enough default for memory='
end

local function lack_here(w)
    return q.offer and (lack(q.offer, w) or unseen(asker, w) or not has_slots(q, w) and 'enough slots')
end

-- Workers of other pools never get a job of the kind run.
local function reachable_offers()
    local all = offers.all(now)
    return job.kind == 'run' and offers.of_pool(all, pool) or all
end

-- accepts(name, beat): a further condition, or nil; also in the next functions. Returns the name of another worker with
-- this offer; or nil, and whether one is excluded only by its disks.
local function other_worker(offer, accepts)
    local has_sick = false
    for _, name in ipairs(call('ZRANGEBYSCORE', offer.key, now - offers.LIVE_MS, '+inf')) do
        local worker = name ~= asker and not unseen(name, job) and beat_of(name)
        if worker and (not (job.cores or job.memory) or has_slots(worker, job)) then
            if disks.fault(worker, job) then
                has_sick = true
            elseif not accepts or accepts(name, worker) then
                return name
            end
        end
    end
    return nil, has_sick
end

-- Returns whether another live worker fits, and if not, when the last one was seen: now, if only its disk is unfit.
local function find_fitting(accepts)
    local seen = 0
    for _, offer in ipairs(reachable_offers()) do
        if not lack(offer, job) then
            local other, has_sick = other_worker(offer, accepts)
            if other then
                return true
            end
            seen = math.max(seen, has_sick and now or offer.count == 0 and offer.seen or 0)
        end
    end
    return false, seen
end

local function host_of(name)
    return name == asker and host or beat_of(name).host or name
end

-- For a job that no worker fits: returns the host of another that may try it, and its lack; if possible, no fatal one.
local function find_permitted(accepts)
    local name, its_lack
    for _, offer in ipairs(reachable_offers()) do
        local other = offer.kinds[job.kind] and not is_foreign(offer, job) and other_worker(offer, accepts)
        if other and (not name or learned.fatal[its_lack]) then
            name, its_lack = other, lack(offer, job)
        end
    end
    return name and host_of(name), its_lack
end

local function who_lacks(names, cause)
    local hosts, is_named = {}, {}
    table.sort(names)
    for i = 1, math.min(#names, NAMES_MAX) do
        local one = host_of(names[i])
        if not is_named[one] then
            is_named[one], hosts[#hosts + 1] = true, one
        end
    end
    table.sort(hosts)
    local last = #names > NAMES_MAX and 'other workers' or table.remove(hosts)
    return (#hosts > 0 and table.concat(hosts, ', ') .. ' and ' .. last .. ' lack ' or last .. ' lacks ') .. cause
end

-- For a job in place that no worker fits: returns each cause with its hosts, in the same order whoever asks.
local function all_lacks(own)
    local causes, workers = {own}, {[own] = {asker}}
    for _, offer in ipairs(reachable_offers()) do
        for _, name in ipairs(call('ZRANGEBYSCORE', offer.key, now - offers.LIVE_MS, '+inf')) do
            if name ~= asker then
                local cause = lack(offer, job) or unseen(name, job) or disks.fault(beat_of(name), job) or 'enough slots'
                if not workers[cause] then
                    workers[cause], causes[#causes + 1] = {}, cause
                end
                table.insert(workers[cause], name)
            end
        end
    end
    table.sort(causes)
    local parts = {}
    for i = 1, math.min(#causes, CAUSES_MAX) do
        parts[i] = who_lacks(workers[causes[i]], causes[i])
    end
    return table.concat(parts, '. Also, ') .. (#causes > CAUSES_MAX and '. There are further causes' or '')
end

-- For a job of any kind: whether another worker would run it. or_unfit: also one that may only try it.
local function has_other(accepts, or_unfit)
    if q.offer then
        return find_fitting(accepts) or or_unfit and not job.in_place and find_permitted(accepts)
    end
    local is_found = false
    census.each_beat(function(worker)
        is_found = worker.id ~= asker and not worker.draining and supply.serves(worker, job.queue) and
            not disks.fault(worker, job) and (not accepts or accepts(worker.id, worker))
        return is_found
    end)
    return is_found
end

local function has_better_disk(name, worker)
    return not disks.likely_lack(name, worker, job)
end

-- A worker without any consumer is cut off from the broker, or cannot start its executors.
local function has_free_slots(name, worker)
    local consumers = 0
    for _, queue in pairs(worker.queues or {}) do
        consumers = consumers + queue.consumers
    end
    return consumers > 0 and not worker.draining and has_better_disk(name, worker) and
        worker.slots - worker.busy >= supply.slots_on(worker, job.cores, job.memory)
end

-- ---- what else waits ----

-- Jobs of one program need the same Python, but their memory and their binaries may differ.
local function may_fit(other)
    local w = wants(other)
    if not w.learned and w.like == job.like then
        w.learned = {python = learned.python, abi = learned.abi, glibc = learned.glibc}
    end
    return other ~= id and w.is_queued and (not q.has_lanes or w.sender == job.sender) and not lack_here(w) and
        not disks.fault(q, w) and not disks.likely_lack(asker, q, w)
end

local function scan(from, count, waiting)
    for _, other in ipairs(from < waiting and call('ZRANGE', index, from, math.min(from + count, waiting) - 1) or {}) do
        if may_fit(other) then
            return other
        end
    end
end

-- Returns the ms per message at which to move through the queue, or nil if no job for this worker is known in it. One
-- round must reach that job. If it does not, its message is elsewhere, and the worker slows down.
local function seek(waiting)
    local state = 'work:seek:' .. asker .. ':' .. job.kind
    local r = call('HMGET', state, 'id', 'left', 'at', 'next')
    local sought, left, at, next_ms = r[1], (tonumber(r[2]) or 0) - 1, tonumber(r[3]) or 0, tonumber(r[4]) or 0
    if not sought or left < -SLOW_PASSES or not may_fit(sought) then
        if now < next_ms then
            return nil
        end
        at = at < waiting and at or 0
        sought = scan(math.max(0, waiting - SCAN_NEWEST), SCAN_NEWEST, waiting) or scan(at, SCAN_JOBS, waiting)
        left, at, next_ms = waiting + q.slots, sought and at or at + SCAN_JOBS, sought and 0 or now + SCAN_MS
    end
    call('HSET', state, 'id', sought or '', 'left', left, 'at', at, 'next', next_ms)
    call('PEXPIRE', state, 60000)
    return sought and (left > 0 and SEEK_MS or REST_MS)
end

-- ---- the advice ----

local function pass(ms, advice, sentence)
    learned.passes = (learned.passes or 0) + 1
    enqueued.note(id, now + ms)
    call('HSET', key, 'unfit', cjson.encode(learned), 'blocked', advice == DELAY and sentence or '')
    if q.offer and sentence ~= '' then
        call('SET', job.like, sentence, 'PX', ms + 10000)
    end
    return {'ok', ms, advice, sentence}
end

local waiting = call('ZCOUNT', index, 0, now + SOON_MS)
local delay_ms = math.min(DELAY_MAX_MS, waiting * DELAY_EACH_MS)

local function leave_to_others(which, sentence)
    local passes, seek_ms = learned.passes or 0, seek(waiting)
    return pass(seek_ms or math.min(REST_MS, REST_FIRST_MS * 2 ^ passes),
                (seek_ms or (passes + 1) % REQUEUES_MAX == 0) and REPUBLISH or REQUEUE,
                'it waits for a free slot of a worker that ' .. which .. ': ' .. sentence)
end

-- For MOVE_MS all busy workers pass the job on, so that it reaches the free one. The time until the next move doubles:
-- a worker that only seems free must not keep the others from collecting slots.
local function should_move()
    local moves, age = learned.moves or 0, now - (learned.moved or 0)
    if age >= MOVE_MS and age < MOVE_MS * 2 ^ moves or call('EXISTS', job.like .. ':full') == 1 then
        return false
    elseif not has_other(has_free_slots, lack_here(job)) then
        call('SET', job.like .. ':full', 1, 'PX', FULL_MS)
        return false
    elseif age >= MOVE_MS then
        learned.moves, learned.moved = moves + 1, now
    end
    return true
end

local function continue_or_move()
    if q.awaits_slots and should_move() then
        return pass(REST_MS, REQUEUE, '')
    elseif q.awaits_slots then
        call('SET', 'work:unfit:' .. id .. ':held', asker, 'PX', HELD_MS)
    end
    return {'ok', 0, CONTINUE}
end

-- Returns nothing if the disks are no reason to pass the job on.
local function advise_on_disks()
    if q.disk_error and not disks.note(asker, q, job, now) then
        return nil
    end
    local fault, likely_lack = disks.fault(q, job), disks.likely_lack(asker, q, job)
    local sentence = host .. ' lacks ' .. (fault or likely_lack or '')
    local left_ms = likely_lack and learned.disks.short_since and learned.disks.short_since + q.unfit_ms - now or 0
    if fault then -- it waits without a limit
        return has_other(nil, true) and leave_to_others('fits', sentence) or
            pass(delay_ms, DELAY, none_fits .. sentence)
    elseif likely_lack and has_other(has_better_disk, lack_here(job)) then
        learned.disks.short_since = learned.disks.short_since and now -- waiting for a busy worker has no limit
        return leave_to_others('fits', sentence)
    elseif left_ms > 0 then
        return pass(math.min(delay_ms, left_ms), DELAY, FAILS_AFTER:format(none_fits, sentence, q.unfit_ms / 1000))
    elseif q.disk_error and (not likely_lack or disks.deserves_repeat(q, job)) then
        return pass(learned.disks.runs * REPEAT_MS, DELAY, 'it runs again after an error of a disk on ' .. host)
    end
end

local missing = lack_here(job)
if q.disk_error and missing and q.learned.is_certain then -- a listed program that is gone gives an I/O error too
    q.disk_error.blames_disk = false
end
local advice = advise_on_disks()
if advice then
    return advice
elseif not missing then
    if learned.passes then
        learned.since = nil
        call('HSET', key, 'unfit', cjson.encode(learned), 'blocked', '')
    end
    return continue_or_move()
end
learned.fatal[missing] = learned.fatal[missing] or q.learned.is_certain
local sentence = host .. ' lacks ' .. missing
local has_fitting, seen = find_fitting()
if has_fitting then
    learned.since = nil
    return leave_to_others('fits', sentence)
end
if job.in_place then -- it waits without a limit
    return pass(delay_ms, DELAY, none_fits .. all_lacks(missing))
end
local may_try = not is_foreign(q.offer, job) and has_slots(q, job)
if not may_try then -- advise as for a worker that may: a delayed message might never reach that one
    local other_host, its_lack = find_permitted()
    if not other_host then
        return pass(delay_ms, DELAY, none_fits .. sentence)
    end
    missing, sentence = its_lack, sentence .. ', and ' .. other_host .. ' lacks ' .. its_lack
end
learned.since = math.max(learned.since or now, seen, tonumber(call('GET', 'work:offered-since')) or 0)
local left_ms = learned.since + q.unfit_ms - now
if left_ms > 0 and learned.fatal[missing] then
    if seen == now then
        return pass(delay_ms, DELAY, none_fits .. sentence .. '; the workers that have it lack a suitable disk')
    end
    return pass(math.min(delay_ms, left_ms), DELAY, FAILS_AFTER:format(none_fits, sentence, q.unfit_ms / 1000))
end
if not may_try then
    return leave_to_others('can at least try it', sentence)
end
call('HDEL', key, 'blocked')
return continue_or_move()
