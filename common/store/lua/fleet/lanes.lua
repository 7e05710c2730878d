#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- lanes - assigns each sender's jobs to one of a kind's queues, and tracks the slot time that each lane has used. This
-- affects only fairness, never correctness: the data may be lost at any time. Each pool has lanes of its own: `kind`
-- is then the name of its work queue. Only the slot limits count across pools.
--
-- A lane holds the jobs of one sender and one priority. A sender's lanes form one share. Each lane of an admin is a
-- share of its own, so that an admin's priorities count against all senders. Workers serve the share that has spent the
-- least, and within it the lane that has.
--
-- What a `verb` returns is a text, in ok{data}.
-- pick{kind, owner, priority, weight, admin, small_us, coming, unconfirmed}: the lane for the sender's next jobs, and
-- `own`, `guest` (in lane 0, because few jobs wait) or `limited` (the sender has `slots=`). admin: 1 or 0. small_us: run
-- time of one job, 0 if the jobs are not small. coming: jobs that are not counted yet. unconfirmed: bit mask of the lanes
-- for which the broker sends no confirms.
-- report{worker, slots, lanes}: a worker reports the lanes that it serves, each as {kind, lane, ms, waiting}. ms: their
-- slot time since its last report. waiting: messages seen there, -1 if it did not check, -2 if it saw none, but not
-- lately. Returns a line for each lane in use: KIND LANE SHARE SPENT COST INNER INNER_COST ALLOWED SENDER. SHARE: the
-- share's first lane. COST: what one ms adds. ALLOWED: this worker's slots that the sender may use, -1 for all.
-- poll{queues}, each as {kind, durable, waiting}: for each `top`, `stands`, and 1 if it has a worker. waiting: bit mask
-- of the lanes with messages; workers do not poll an unused lane.
-- takeover{kind}: a worker moves the message of a long job. Returns the lane to which the broker shall dead-letter it if
-- that worker is lost.
-- limits{json}: sets the slot limits of all senders, by name.
--
--   lane-readers:KIND   zset of the workers that serve lanes, by last report, 5 s
--   work:declared:KIND  exists while a gateway declares this pool, 5 s
--   lanes:KIND   top      the highest lane ever used; stands: the highest that the broker surely has on disk
--                slots    of all workers that serve lanes; counted: when
--                owner:L  the lane's sender; priority:L, weight:L, admin:L: as picked; until:L: when it becomes free
--                spent:L  slot ms of the lane's share, scaled by weight; inner:L: of the lane, scaled by priority.
--                         Only differences matter
local LANES = 32
local HELD_MS = 3000 -- a lane stays its sender's for so long after a submit, or after a worker saw a message in it
local YOUNG_MS = 5000 -- and so much longer while gateways wait for the queue to be durable
local LARGE_SLOTS, COUNT_MS = 128, 100 -- in such a fleet, reports within this time share counts of workers and jobs
local LIMITS_MS = 86400000 -- limits outlast a gateway outage, but not a key file that is no longer used
local SOON_MS = 100 -- small jobs that start within this time need no lane: all senders' jobs share lane 0
-- cost: of one ms. start: the offset from a normal lane, which gives the higher priority the first five seconds.
local PRIORITIES = {high = {cost = 0.1, start = -500}, normal = {cost = 1, start = 0}, low = {cost = 10, start = 5000}}
local verb, now = request.verb, (clock())

-- ---- the lanes of a kind ----

local INITIAL_OF_UNTIL = 117 -- a comparison costs less than a match
local function read(kind)
    local lanes, fields = {kind = kind, held = {}, changed = {}}, call('HGETALL', 'lanes:' .. kind)
    for i = 1, #fields, 2 do
        lanes[fields[i]] = fields[i + 1]
        local lane = string.byte(fields[i]) == INITIAL_OF_UNTIL and string.match(fields[i], '^until:(%d+)')
        if lane then
            lanes.held[lane + 0] = fields[i + 1] + 0 > now
        end
    end
    lanes.highest = tonumber(lanes.top) or 0
    return lanes
end

-- Only save() writes to Redis.
local function write(lanes, field, value)
    if lanes[field] ~= value then
        lanes[field], lanes.changed[field] = value, value
    end
end

local function save(lanes)
    local fields = {}
    for field, value in pairs(lanes.changed) do
        local is_whole = type(value) == 'number' and value % 1 == 0
        fields[#fields + 1], fields[#fields + 2] = field, is_whole and string.format('%d', value) or value
    end
    if fields[1] then
        call('HSET', 'lanes:' .. lanes.kind, unpack(fields))
    end
end

local function number(lanes, field)
    return tonumber(lanes[field]) or 0
end

local function has_bit(sum, lane)
    return math.floor(sum / 2 ^ lane) % 2 == 1
end

local function is_pool(lanes)
    return string.find(lanes.kind, '^run%-')
end

local function is_held(lanes, lane)
    return lanes.held[lane]
end

local function count_pending(kind)
    return call('ZCOUNT', 'ix:' .. kind, '0', string.format('%d', now + 1000))
end

-- share: a name. spent, inner: the priority that scales each of the two counters.
local function describe(lanes, lane)
    local owner, priority = lanes['owner:' .. lane] or '', lanes['priority:' .. lane] or 'normal'
    local is_admin = lanes['admin:' .. lane] == '1'
    local across = is_admin and priority or 'normal'
    return {lane = lane, owner = owner, share = across .. ' ' .. owner, spent = PRIORITIES[across],
            inner = PRIORITIES[priority], cost = PRIORITIES[across].cost / (tonumber(lanes['weight:' .. lane]) or 1)}
end

-- Returns the lanes in use, as a list and by share.
local function list_held(lanes)
    local all, shares = {}, {}
    for lane = 0, lanes.highest do
        if is_held(lanes, lane) then
            local each = describe(lanes, lane)
            shares[each.share] = shares[each.share] or {}
            table.insert(all, each)
            table.insert(shares[each.share], each)
        end
    end
    return all, shares
end

-- ---- idle lanes earn no credit ----

-- Returns the counter at which a normal lane starts: the lowest among the lanes that want slots, or the highest if none
-- does. Low-priority lanes count only if they are alone, or new lanes would overtake them for ever.
local function level_of(lanes, list, count)
    local least, least_low, most
    for _, each in ipairs(list) do
        local used = number(lanes, count .. ':' .. each.lane) - each[count].start
        if each.is_satisfied then
            most = math.max(used, most or used)
        elseif each[count] == PRIORITIES.low then
            least_low = math.min(used, least_low or used)
        else
            least = math.min(used, least or used)
        end
    end
    return least or least_low or most or 0
end

local function raise(lanes, each, count, level)
    local field = count .. ':' .. each.lane
    if level + each[count].start > number(lanes, field) then
        write(lanes, field, level + each[count].start)
    end
end

-- Raises the counters of lanes that want no more slots, so that an idle lane saves up no credit.
local function keep_level(lanes, all, shares)
    local level = level_of(lanes, all, 'spent')
    for _, share in pairs(shares) do
        local inner, is_satisfied = level_of(lanes, share, 'inner'), true
        for _, each in ipairs(share) do
            is_satisfied = is_satisfied and each.is_satisfied
            if each.is_empty then
                raise(lanes, each, 'inner', inner)
            end
        end
        for _, each in ipairs(is_satisfied and share or {}) do
            raise(lanes, each, 'spent', level)
        end
    end
end

local function use(lanes, lane)
    if not is_held(lanes, lane) then
        local new, all, shares = describe(lanes, lane), list_held(lanes)
        local share = shares[new.share]
        write(lanes, 'spent:' .. lane,
              share and number(lanes, 'spent:' .. share[1].lane) or level_of(lanes, all, 'spent') + new.spent.start)
        write(lanes, 'inner:' .. lane, level_of(lanes, share or {}, 'inner') + new.inner.start)
    end
    write(lanes, 'until:' .. lane, now + HELD_MS + (lane > number(lanes, 'stands') and YOUNG_MS or 0))
    lanes.held[lane] = true
end

-- ---- report: the most frequent call comes first, because each function before it costs time ----

-- Returns whether the report shares the counts of an earlier one.
local function count_worker(lanes)
    local readers = 'lane-readers:' .. lanes.kind
    local is_new = call('ZADD', readers, string.format('%d', now), request.worker) == 1
    call('PEXPIRE', readers, BEAT_MS)
    if not is_new and number(lanes, 'slots') >= LARGE_SLOTS and math.abs(now - number(lanes, 'counted')) < COUNT_MS then
        return true
    end
    call('ZREMRANGEBYSCORE', readers, '-inf', string.format('%d', now - BEAT_MS))
    write(lanes, 'slots', string.format('%d', call('ZCARD', readers) * request.slots))
    if number(lanes, 'slots') >= LARGE_SLOTS then
        write(lanes, 'counted', now)
    end
    return false
end

-- Returns the slots of this worker that the lane's sender may use, and whether the sender is at its limit.
local function count_allowed(each)
    local limit = each.lane > 0 and tonumber(call('HGET', 'slot-limits', each.owner) or nil)
    if not limit then
        return -1, false
    end
    local all, here, wanted = slots_used(each.owner, now).get(request.worker)
    local is_full = all > 0 and all + wanted > limit
    return math.max(0, here + math.min(limit - all, is_full and 0 or limit)), is_full
end

local function charge(lanes, each, share, ms)
    local spent = number(lanes, 'spent:' .. each.lane) + ms * each.cost
    for _, other in ipairs(share) do
        write(lanes, 'spent:' .. other.lane, spent)
    end
    write(lanes, 'inner:' .. each.lane, number(lanes, 'inner:' .. each.lane) + ms * each.inner.cost)
end

-- seen: ms and waiting by lane.
local function note(lanes, seen, lines)
    for lane, row in pairs(seen) do
        if row.waiting > 0 or lane > 0 and row.ms > 0 then
            use(lanes, lane)
        end
    end
    local all, shares = list_held(lanes)
    for _, each in ipairs(all) do
        local row, allowed, is_full = seen[each.lane], count_allowed(each)
        each.allowed, each.is_empty = allowed, row and row.waiting == 0
        each.is_satisfied = each.is_empty or is_full
        if row and row.ms > 0 then
            charge(lanes, each, shares[each.share], row.ms)
        end
    end
    keep_level(lanes, all, shares)
    for _, each in ipairs(all) do
        lines[#lines + 1] = string.format('%s %d %d %.3f %g %.3f %g %d %s\n', lanes.kind, each.lane,
            shares[each.share][1].lane, number(lanes, 'spent:' .. each.lane), each.cost,
            number(lanes, 'inner:' .. each.lane), each.inner.cost, each.allowed, each.owner)
    end
end

-- No gateway reports which lanes of a removed pool have messages, so its workers poll all of them. So do all workers
-- while no gateway runs.
local function use_all_if_unreported(lanes)
    if is_pool(lanes) and call('EXISTS', 'work:declared:' .. lanes.kind) == 0 or
        call('ZCOUNT', 'work:gateways', string.format('%d', now - BEAT_MS), '+inf') == 0 then
        for lane = 1, lanes.highest do
            use(lanes, lane)
        end
    end
end

if verb == 'report' then
    local kinds, lines = {}, {}
    for _, row in ipairs(request.lanes) do
        kinds[row.kind] = kinds[row.kind] or {}
        kinds[row.kind][tonumber(row.lane)] = {ms = tonumber(row.ms), waiting = tonumber(row.waiting)}
    end
    for kind, seen in pairs(kinds) do
        local lanes = read(kind)
        local is_shared = count_worker(lanes)
        -- A worker that did not check serves only lane 0, so all pending jobs wait there.
        if seen[0] and seen[0].waiting == -1 and not is_shared then
            seen[0].waiting = count_pending(kind)
        end
        use_all_if_unreported(lanes)
        note(lanes, seen, lines)
        save(lanes)
    end
    return {'ok', data = table.concat(lines)}
end

-- ---- pick ----

local is_small = request.small_us ~= '0'
local is_limited = verb == 'pick' and call('HEXISTS', 'slot-limits', request.owner) == 1

local function is_own(lanes, lane)
    return lanes['owner:' .. lane] == request.owner and (lanes['priority:' .. lane] or 'normal') == request.priority
end

local function take(lanes, lane)
    for _, field in ipairs({'owner', 'priority', 'weight', 'admin'}) do
        write(lanes, field .. ':' .. lane, request[field])
    end
    use(lanes, lane)
    if lane > lanes.highest then
        write(lanes, 'top', lane)
    end
    return lane
end

local function is_quiet(lanes)
    local pending, slots = count_pending(lanes.kind) + request.coming, number(lanes, 'slots')
    if pending < slots or not is_small then
        return pending < slots
    end
    local pace = call('HMGET', 'pace', lanes.kind .. '|jobs', lanes.kind .. '|seconds')
    -- The pace is that of earlier jobs, and this sender's may take a thousand times as long.
    return pace[2] and pending * math.max(pace[2] / pace[1] * 1000, request.small_us / 1000) / slots < SOON_MS
end

-- Returns the sender's last lane and the first free lane, both above 0.
local function search(lanes)
    local own, free
    for lane = LANES - 1, 1, -1 do
        if not has_bit(request.unconfirmed, lane) then
            own = is_own(lanes, lane) and not (own and is_held(lanes, own)) and lane or own
            free = not is_held(lanes, lane) and lane or free
        end
    end
    return own, free
end

-- Picks a lane to share when all are taken: the same for each call, and if possible not a low or limited one.
local function choose_shared(lanes)
    local first = tonumber(string.sub(redis.sha1hex(request.owner), 1, 6), 16)
    for step = 0, LANES - 2 do
        local lane = 1 + (first + step) % (LANES - 1)
        if lanes['priority:' .. lane] ~= 'low' and
            call('HEXISTS', 'slot-limits', lanes['owner:' .. lane] or '') == 0 then
            return lane
        end
    end
    write(lanes, 'owner:0', '') -- or the next jobs of its sender would wait behind those that pile up there
    write(lanes, 'weight:0', '1')
    return 0
end

-- Lane 0 is the fallback for all jobs, so it is never given to a low priority or a sender with a slot limit.
local function pick(lanes)
    local is_plain = request.priority == 'normal' and not is_limited
    if call('EXISTS', 'lane-readers:' .. lanes.kind) == 0 then
        lanes.slots = 0 -- the stored number is that of workers that have left
        if lanes.highest == 0 and count_pending(lanes.kind) > 1 then -- nobody reports this backlog
            use(lanes, 0)
        end
    end
    if is_plain and is_own(lanes, 0) then
        return take(lanes, 0)
    end
    local own, free = search(lanes)
    local may_join = request.priority ~= 'low' and not is_limited and is_quiet(lanes)
    local stays = own and is_held(lanes, own) and not may_join and not is_small -- keeps the order of its jobs
    if is_plain and not is_held(lanes, 0) and not stays then
        return take(lanes, 0)
    elseif may_join then
        return 0, 'guest'
    end
    return (own or free) and take(lanes, own or free) or choose_shared(lanes)
end

if verb == 'pick' then
    local lanes = read(request.kind)
    local lane, word = pick(lanes)
    save(lanes)
    return {'ok', data = lane .. ' ' .. (is_limited and 'limited' or word or 'own')}
end

-- ---- takeover, limits, poll ----

-- Senders take the lowest free lane, and gateways declare twice as many as are taken. So the highest has no backlog.
if verb == 'takeover' then
    local lanes = read(request.kind)
    write(lanes, 'top', math.max(lanes.highest, 2))
    save(lanes)
    return {'ok', data = tostring(lanes.top)}
end

if verb == 'limits' then
    local sum = redis.sha1hex(request.json)
    if call('HGET', 'slot-limits', ':') ~= sum then -- no name has a colon
        call('DEL', 'slot-limits')
        for owner, slots in pairs(cjson.decode(request.json)) do
            call('HSET', 'slot-limits', owner, slots, ':', sum)
        end
    end
    call('PEXPIRE', 'slot-limits', LIMITS_MS)
    return 'ok'
end

local answer = {}
for _, queue in ipairs(request.queues) do
    local lanes, durable = read(queue.kind), tonumber(queue.durable)
    if is_pool(lanes) then
        call('SET', 'work:declared:' .. lanes.kind, '1', 'PX', BEAT_MS)
    end
    if durable > number(lanes, 'stands') then
        lanes.highest = math.max(lanes.highest, durable)
        write(lanes, 'top', lanes.highest)
        write(lanes, 'stands', durable)
    end
    for lane = 0, lanes.highest do
        if has_bit(queue.waiting, lane) then
            use(lanes, lane)
        end
    end
    save(lanes)
    answer[#answer + 1] = lanes.highest .. ' ' .. number(lanes, 'stands') .. ' ' ..
        call('EXISTS', 'lane-readers:' .. lanes.kind)
end
return {'ok', data = table.concat(answer, ' ')}
