-- SPDX-License-Identifier: Apache-2.0
-- copies.lua - spare copies of the messages of live jobs, from which lost.lua publishes them again.
--
-- They are not in the records, so that reads and notices carry no input, and records keep their compact encoding.
-- Some are saved before the publish, and their unconfirmed records may expire: tidy_copies.lua removes those.
--
--   work:spares        hash ID -> the packed message, or the name of a blob that holds it
--   work:spares:sizes  zset of ids by the bytes of their copies, which are negative for a blob
--   work:spares:sums   hash: redis, disk: the bytes in each place; dropped: copies that were given up for lack of
--                      space, until a gateway has logged them
--
-- Most tiny jobs end within a moment. So their copies arrive as one batch, which is split two seconds later, and only
-- the jobs that are still live then cost an entry each.
--   work:spares:fresh    zset of the batches' names, by the `created` of their oldest jobs
--   work:spares:batches  hash NAME -> for each job a length, a newline and its message; ids:NAME -> `KIND ID ID ..`
local FRESH, BATCHES, FRESH_MS = 'work:spares:fresh', 'work:spares:batches', 2000
local VALUES, SIZES, SUMS = 'work:spares', 'work:spares:sizes', 'work:spares:sums'
local STEP_COPIES, MEMORY_STEP_BYTES, ENTRY_BYTES = 200, 262144, 250
local t = {}

function t.sum(place)
    return tonumber(call('HGET', SUMS, place)) or 0
end

local function add_to_sum(place, bytes)
    if bytes ~= 0 and call('HINCRBY', SUMS, place, string.format('%d', bytes)) <= 0 then
        call('HDEL', SUMS, place)
    end
end

-- Returns the score in work:spares:sizes of each job, or false if it has no spare copy.
function t.sizes(ids)
    return ids[1] and call('ZMSCORE', SIZES, unpack(ids)) or {}
end

-- Adds copies for jobs that have none. values: id, value, ..; sizes: score, id, ..
function t.add(values, sizes, redis_bytes, disk_bytes)
    if values[1] then
        call('HSET', VALUES, unpack(values))
        call('ZADD', SIZES, unpack(sizes))
        add_to_sum('redis', redis_bytes)
        add_to_sum('disk', disk_bytes)
    end
end

-- Removes the copies of these distinct jobs. Returns their blobs, which are spent from now on.
function t.remove(ids)
    local names, redis_bytes, disk_bytes = {}, 0, 0
    for i, size in ipairs((#ids == 1 or call('EXISTS', SIZES) == 1) and t.sizes(ids) or {}) do
        size = size and size + 0 or 0
        if size < 0 then
            names[#names + 1], disk_bytes = call('HGET', VALUES, ids[i]) or nil, disk_bytes - size
        else
            redis_bytes = redis_bytes + size
        end
    end
    if redis_bytes + disk_bytes > 0 then
        call('HDEL', VALUES, unpack(ids))
        call('ZREM', SIZES, unpack(ids))
        add_to_sum('redis', -redis_bytes)
        add_to_sum('disk', -disk_bytes)
    end
    for _, name in ipairs(names) do
        call('ZADD', 'spent', (clock()), name)
    end
    return names
end

function t.add_batch(created, ids, messages)
    local now, us = clock()
    local name = string.format('%d %s', us, string.sub(ids, -36))
    call('HSET', BATCHES, name, messages, 'ids:' .. name, ids)
    call('ZADD', FRESH, string.format('%d', math.min(now, created)), name)
    add_to_sum('redis', #messages)
end

local function keep_live(ids, scores, messages)
    local values, sizes, is_added, bytes, at = {}, {}, {}, 0, 1
    for i, has_copy in ipairs(t.sizes(ids)) do
        local id, _, newline, size = ids[i], string.find(messages, '^(%d+)\n', at)
        at = newline + size + 1
        if scores[i] and not has_copy and not is_added[id] then
            local n = #values
            values[n + 1], values[n + 2] = id, string.sub(messages, newline + 1, at - 1)
            sizes[n + 1], sizes[n + 2], is_added[id], bytes = size, id, true, bytes + size
        end
    end
    t.add(values, sizes, bytes, 0)
end

local function split(name)
    local text, ids = call('HGET', BATCHES, 'ids:' .. name) or '', {}
    local kind = string.match(text, '^%S*')
    for at = #kind + 2, #text, 37 do
        ids[#ids + 1] = string.sub(text, at, at + 35)
    end
    local scores = ids[1] and call('ZMSCORE', 'ix:' .. kind, unpack(ids)) or {}
    for i = 1, #scores do
        if scores[i] then
            keep_live(ids, scores, call('HGET', BATCHES, name))
            break
        end
    end
    add_to_sum('redis', -call('HSTRLEN', BATCHES, name))
    call('HDEL', BATCHES, name, 'ids:' .. name)
    call('ZREM', FRESH, name)
end

-- Splits up to `count` batches that are due, or any with is_early. Returns whether there were some.
function t.split_batches(count, is_early)
    local till = is_early and '+inf' or string.format('%d', now_ms() - FRESH_MS)
    local names = call('ZRANGEBYSCORE', FRESH, '-inf', till, 'LIMIT', 0, count)
    for _, name in ipairs(names) do
        split(name)
    end
    return #names > 0
end

-- Keeps this message, if any, unless the job has a spare copy or a message in its record.
function t.keep(id, packed)
    if packed and call('HEXISTS', VALUES, id) + call('HEXISTS', 'job:' .. id, 'message') == 0 then
        t.add({id, packed}, {#packed, id}, #packed, 0)
    end
end

-- Returns the packed message of a live job from wherever Redis has it; or nil, a blob's name and its bytes.
function t.message_of(id)
    local packed = call('GET', 'in:' .. id) or call('HGET', 'job:' .. id, 'message')
    local size = not packed and tonumber(call('ZSCORE', SIZES, id))
    if size and size < 0 then
        return nil, call('HGET', VALUES, id), -size
    end
    return packed or size and call('HGET', VALUES, id)
end

-- Counts those of these live jobs that could not be published again, except those that may be in a batch.
function t.count_missing(ids)
    local count, fresh = 0, tonumber(call('ZRANGE', FRESH, 0, 0, 'WITHSCORES')[2] or nil)
    for i, size in ipairs(t.sizes(ids)) do
        local id = ids[i]
        if not size and call('HEXISTS', 'job:' .. id, 'message') == 0 and
            not (fresh and tonumber(call('ZSCORE', 'jobs', id) or 0) >= fresh) and
            call('EXISTS', 'in:' .. id) + call('HEXISTS', 'job:' .. id, 'parent') == 0 then
            count = count + 1
        end
    end
    return count
end

-- Gives up the largest copies in `redis` or on `disk`, up to `wanted` bytes or one step, so that the fewest jobs
-- lose theirs. Returns whether there were any, and their blobs.
function t.give_up(place, wanted)
    local entries = place == 'disk' and call('ZRANGE', SIZES, 0, STEP_COPIES - 1, 'WITHSCORES') or
        call('ZREVRANGE', SIZES, 0, STEP_COPIES - 1, 'WITHSCORES')
    local ids, left = {}, wanted
    for i = 1, #entries, 2 do
        local bytes = entries[i + 1] * (place == 'disk' and -1 or 1)
        if left > 0 and bytes > 0 then
            ids[#ids + 1], left = entries[i], left - bytes
        end
    end
    add_to_sum('dropped', #ids)
    return #ids > 0, t.remove(ids)
end

-- Gives up one step of copies if Redis uses more than this share of its maxmemory, or without a share has refused
-- a call; but none if it would do so even without all copies. Returns whether another call may free more.
function t.free_memory(share)
    if t.split_batches(4, not share) then
        return true
    end
    local excess = t.sum('redis') > 0 and memory_excess(share or 1) or 0
    local most = 2 * t.sum('redis') + ENTRY_BYTES * call('ZCARD', SIZES) -- with the allocator's waste
    return (excess > 0 or not share) and excess <= most and (t.give_up('redis', MEMORY_STEP_BYTES))
end

return t
