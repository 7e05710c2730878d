#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- Which of a kind's queues the jobs of an owner travel in, and how much of the slots each of them has had. It decides what
-- is fair, never what is right: all of it may be lost at any time.
--
-- A lane has the jobs of one owner and one priority. The lanes of an owner make one share; each lane of an admin is a share
-- of its own, so that his priorities count against everybody. Next is the share that has spent the least, and in it the lane
-- that has.
--
-- lanes(epoch, 'pick', kind, owner, priority, weight, is_admin, small_us, coming, mute): the lane for the next jobs of this
-- owner, and a word: own, guest (of lane 0, as few jobs wait), limited (he has `slots=`). small_us: what one of them computes;
-- 0: they are not small. coming: those that are not counted yet. mute: the sum of 2^lane of the lanes that confirm nothing.
-- lanes(epoch, 'told', worker, slots, kind, lane, ms, waiting, ..): a living worker serves these lanes of these kinds, and
-- gave them so much of its slots since it last told. waiting: messages that it has seen there, -1: it did not look. Answers
-- a line for each lane in use: KIND LANE SHARE SPENT COST INNER INNER_COST ALLOWED OWNER. share: the first lane of it. cost:
-- what a ms adds. allowed: slots of this worker that the owner may have, -1: all.
-- lanes(epoch, 'look', kind, stands, waiting, ..): for each kind `top`, `stands`, and 1 if a living worker serves more than
-- lane 0. waiting: the sum of 2^lane of those that have messages: one may come late, or back from a delay, to a lane that
-- nobody uses any more, and workers look at no such lane.
-- lanes(epoch, 'limits', json): the slots of all owners who have a limit, by name.
--
-- lanes:KIND      top      the highest lane ever used; stands: the highest that the broker surely has on its disk
--                 slots    of all workers that serve lanes
--                 owner:L  who has the lane; priority:L, weight:L, admin:L as he picked it; until:L since when it is free
--                 spent:L  ms of slots that its share has had, by weight; inner:L those of the lane, by priority. Only the
--                          differences count
local LANES = 32
local HELD_MS = 3000 -- a lane is its owner's for so long after he has sent a job, or a worker has seen one wait
local YOUNG_MS = 5000 -- and so much longer while gateways wait until it stands
local BEAT_MS = 5000
local LIMITS_MS = 86400000 -- they outlast gateways that are away, but not a key file that is given up
local SOON_MS = 100 -- small jobs that begin within this time need no lane: they travel together, whosever they are
-- cost: of a ms. start: where it begins beside a normal one, so that the higher of two has the first five seconds.
local PRIORITIES = {high = {cost = 0.1, start = -500}, normal = {cost = 1, start = 0}, low = {cost = 10, start = 5000}}
local what, now = ARGV[2], (clock())

-- ---- the lanes of a kind -----------------------------------------------------------

local function read(kind)
    local lanes, fields = {kind = kind}, call('HGETALL', 'lanes:' .. kind)
    for i = 1, #fields, 2 do
        lanes[fields[i]] = fields[i + 1]
    end
    lanes.highest = tonumber(lanes.top) or 0
    return lanes
end

local function write(lanes, field, value)
    if lanes[field] ~= value then
        lanes[field] = value
        call('HSET', 'lanes:' .. lanes.kind, field, value)
    end
end

local function number(lanes, field)
    return tonumber(lanes[field]) or 0
end

local function has_bit(sum, lane)
    return math.floor(sum / 2 ^ lane) % 2 == 1
end

local function is_held(lanes, lane)
    return number(lanes, 'until:' .. lane) > now
end

local function count_pending(kind)
    return call('ZCOUNT', 'ix:' .. kind, 0, now + 1000)
end

-- share: a name. spent, inner: the priority by which each of the two is counted.
local function describe(lanes, lane)
    local owner, priority = lanes['owner:' .. lane] or '', lanes['priority:' .. lane] or 'normal'
    local is_admin = lanes['admin:' .. lane] == '1'
    local across = is_admin and priority or 'normal'
    return {lane = lane, owner = owner, share = across .. ' ' .. owner, spent = PRIORITIES[across],
            inner = PRIORITIES[priority], cost = PRIORITIES[across].cost / (tonumber(lanes['weight:' .. lane]) or 1)}
end

-- The lanes in use, and the same by share.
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

-- ---- nobody saves up a claim -------------------------------------------------------

-- Where a normal lane begins beside these: level with the one that has had the least of those that want slots, or, if none
-- does, with the one that has had the most. Low ones count only if they are alone, or newcomers would pass them for ever.
local function level_of(lanes, list, count)
    local least, least_low, most
    for _, each in ipairs(list) do
        local had = number(lanes, count .. ':' .. each.lane) - each[count].start
        if each.is_content then
            most = math.max(had, most or had)
        elseif each[count] == PRIORITIES.low then
            least_low = math.min(had, least_low or had)
        else
            least = math.min(had, least or had)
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

-- Who wants no more slots than he has keeps up with those who do.
local function keep_level(lanes, all, shares)
    local level = level_of(lanes, all, 'spent')
    for _, share in pairs(shares) do
        local inner, is_content = level_of(lanes, share, 'inner'), true
        for _, each in ipairs(share) do
            is_content = is_content and each.is_content
            if each.is_empty then
                raise(lanes, each, 'inner', inner)
            end
        end
        for _, each in ipairs(is_content and share or {}) do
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
end

-- ---- pick ------------------------------------------------------------------------

local function is_his(lanes, lane, who)
    return lanes['owner:' .. lane] == who.owner and (lanes['priority:' .. lane] or 'normal') == who.priority
end

local function take(lanes, lane, who)
    for _, field in ipairs({'owner', 'priority', 'weight', 'admin'}) do
        write(lanes, field .. ':' .. lane, who[field])
    end
    use(lanes, lane)
    if lane > lanes.highest then
        write(lanes, 'top', lane)
    end
    return lane
end

-- Jobs of others than its owner pile up in lane 0. It is nobody's until they are gone, or his next ones would wait for all.
local function disown_first(lanes)
    write(lanes, 'owner:0', '')
    write(lanes, 'weight:0', '1')
    return 0
end

local function is_quiet(lanes, who)
    local pending, slots = count_pending(lanes.kind) + who.coming, number(lanes, 'slots')
    if pending < slots or not who.is_small then
        return pending < slots
    end
    local pace = call('HMGET', 'pace', lanes.kind .. '|jobs', lanes.kind .. '|seconds')
    -- The pace is that of earlier jobs, and his may take a thousand times as long.
    return pace[2] and pending * math.max(pace[2] / pace[1] * 1000, who.small_us / 1000) / slots < SOON_MS
end

-- Behind the first: the lane that he had last, and the first that is free.
local function search(lanes, who)
    local his, free
    for lane = LANES - 1, 1, -1 do
        if not has_bit(who.mute, lane) then
            his = is_his(lanes, lane, who) and not (his and is_held(lanes, his)) and lane or his
            free = not is_held(lanes, lane) and lane or free
        end
    end
    return his, free
end

-- All are taken: he shares one, always the same; if possible none that is slow on purpose.
local function choose_shared(lanes, who)
    local first = tonumber(string.sub(redis.sha1hex(who.owner), 1, 6), 16)
    for step = 0, LANES - 2 do
        local lane = 1 + (first + step) % (LANES - 1)
        if lanes['priority:' .. lane] ~= 'low' and call('HEXISTS', 'slot-limits', lanes['owner:' .. lane] or '') == 0 then
            return lane
        end
    end
    return disown_first(lanes)
end

-- Lane 0 gets whatever has no other place, so it is never one that is low or that workers leave alone at a limit.
local function pick(lanes, who)
    local is_plain = who.priority == 'normal' and not who.is_limited
    if call('EXISTS', 'lane-readers:' .. lanes.kind) == 0 then
        local is_alone = is_plain and (is_his(lanes, 0, who) or count_pending(lanes.kind) == 0)
        return is_alone and take(lanes, 0, who) or disown_first(lanes)
    end
    if is_plain and is_his(lanes, 0, who) then
        return take(lanes, 0, who)
    end
    local his, free = search(lanes, who)
    local may_join = who.priority ~= 'low' and not who.is_limited and is_quiet(lanes, who)
    local stays = his and is_held(lanes, his) and not may_join and not who.is_small -- behind his earlier jobs
    if is_plain and not is_held(lanes, 0) and not stays then
        return take(lanes, 0, who)
    elseif may_join then
        return 0, 'guest'
    end
    return (his or free) and take(lanes, his or free, who) or choose_shared(lanes, who)
end

if what == 'pick' then
    local who = {owner = ARGV[4], priority = ARGV[5], weight = ARGV[6], admin = ARGV[7], is_small = ARGV[8] ~= '0',
                 small_us = ARGV[8], coming = ARGV[9], mute = ARGV[10],
                 is_limited = call('HEXISTS', 'slot-limits', ARGV[4]) == 1}
    local lane, word = pick(read(ARGV[3]), who)
    return {'ok', lane .. ' ' .. (who.is_limited and 'limited' or word or 'own')}
end

-- ---- told ------------------------------------------------------------------------

local function count_worker(kind)
    local readers = 'lane-readers:' .. kind
    call('ZADD', readers, now, ARGV[3])
    call('ZREMRANGEBYSCORE', readers, '-inf', now - BEAT_MS)
    call('PEXPIRE', readers, BEAT_MS)
    call('HSET', 'lanes:' .. kind, 'slots', call('ZCARD', readers) * ARGV[4])
end

-- Slots of this worker that the owner of a lane may have, and whether no other job of his can start.
local function count_allowed(each)
    local limit = each.lane > 0 and tonumber(call('HGET', 'slot-limits', each.owner) or nil)
    if not limit then
        return -1, false
    end
    local taken = slots_taken(each.owner, now, ARGV[3] .. '-')
    local is_full = taken.all > 0 and taken.all + taken.wanted > limit
    return math.max(0, taken.here + math.min(limit - taken.all, is_full and 0 or limit)), is_full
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
        each.is_content = each.is_empty or is_full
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

if what == 'told' then
    local kinds, lines = {}, {}
    for i = 5, #ARGV, 4 do
        local kind, waiting = ARGV[i], tonumber(ARGV[i + 3])
        kinds[kind] = kinds[kind] or {}
        -- One that did not look serves lane 0 alone, so that is where all wait.
        kinds[kind][tonumber(ARGV[i + 1])] = {ms = tonumber(ARGV[i + 2]), waiting = waiting < 0 and count_pending(kind) or waiting}
    end
    for kind, seen in pairs(kinds) do
        count_worker(kind)
        note(read(kind), seen, lines)
    end
    return {'ok', table.concat(lines)}
end

-- ---- limits, look ------------------------------------------------------------------

if what == 'limits' then
    local sum = redis.sha1hex(ARGV[3])
    if call('HGET', 'slot-limits', ':') ~= sum then -- no name has a colon
        call('DEL', 'slot-limits')
        for owner, slots in pairs(cjson.decode(ARGV[3])) do
            call('HSET', 'slot-limits', owner, slots, ':', sum)
        end
    end
    call('PEXPIRE', 'slot-limits', LIMITS_MS)
    return {'ok', ''}
end

local answer = {}
for i = 3, #ARGV, 3 do
    local lanes, stands = read(ARGV[i]), tonumber(ARGV[i + 1])
    if stands > number(lanes, 'stands') then
        lanes.highest = math.max(lanes.highest, stands)
        write(lanes, 'top', lanes.highest)
        write(lanes, 'stands', stands)
    end
    for lane = 0, lanes.highest do
        if has_bit(ARGV[i + 2], lane) then
            use(lanes, lane)
        end
    end
    local readers = call('EXISTS', 'lane-readers:' .. ARGV[i])
    if readers == 0 and tonumber(ARGV[i + 2]) > 1 then -- gateways move these messages to lane 0
        disown_first(lanes)
    end
    answer[#answer + 1] = lanes.highest .. ' ' .. number(lanes, 'stands') .. ' ' .. readers
end
return {'ok', table.concat(answer, ' ')}
