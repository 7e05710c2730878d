-- SPDX-License-Identifier: Apache-2.0
-- tiles.lua - a job that is split into tiles, and how tiles and their parent change each other's records.
--
-- The parent stays in-progress without an owner. Its message keeps returning through a delay queue, and each such visit
-- runs split.lua, which creates the tiles that are missing. Only a window of tiles is open at a time; when one ends,
-- the next is released. The script that ends a tile also updates the parent: the last result completes it, and the
-- first final failure fails it. A tile whose parent has ended is cancelled at its next claim or renewal.
--
-- Keys. Released programs fix their names, in which `group` means all tiles and `member` one. Numbers start at 0.
--   job:PARENT     also total (tiles), done (tiles with a result), layout (from split.lua);
--                  partial: 1 while the record has only what a tile's message tells (restore_parent)
--   job:TILE       also parent, member (its number); remade: the record was lost once, so a missing parent may return,
--                  too; resent: when split.lua last republished the tile while it was in-progress
--   group:PARENT   hash: total; round (retries by a client); next (the first tile not released in this round); window;
--                  workers (their number when a tile last ended);
--                  type and bytes of the result; verified (the merged checks) with its bound and unchecked;
--                  front and back: the tiles' packed message, without id, created and number
--   sealed:PARENT  hash number -> fence of the result that counts
--   open:PARENT    set of the numbers that were released in this round and have no result yet
--
-- A tile's id is derived from its parent, round and number, so recreating a tile gives the same id.
-- `sealed:` and `group:` have a TTL unless the parent is live and split.
local t = {}

-- ---- tiles ----

local function id_of(parent, round, number)
    local hash = redis.sha1hex(parent .. ':' .. round .. ':' .. number)
    return string.sub(parent, 1, 14) .. '8' .. string.sub(hash, 1, 3) .. '-a' .. string.sub(hash, 4, 6) .. '-' ..
        string.sub(hash, 7, 18)
end
t.id_of = id_of

-- Returns whether the job's result is no longer wanted: its group was cancelled, or it is a tile whose parent has
-- ended, has a result for it, or was retried since.
function t.is_abandoned(id)
    local m = call('HMGET', 'job:' .. id, 'parent', 'member', 'remade', 'group', 'again')
    local parent = m[1]
    if m[4] and members.is_cancelled(m[4], m[5]) then
        return true
    end
    local state = parent and call('HGET', 'job:' .. parent, 'state')
    if not parent or is_end(state) then
        return parent
    end
    if not state then
        return not m[3]
    end
    local g = call('HMGET', 'group:' .. parent, 'total', 'round')
    return g[1] and (call('HEXISTS', 'sealed:' .. parent, m[2]) == 1 or id_of(parent, g[2], m[2]) ~= id)
end

-- Checks a tile number, which comes from a message and may be anything.
function t.has_number(total, number)
    return tonumber(number) >= 0 and tonumber(number) < total
end

-- Puts the tile's message into the outbox.
function t.send(parent, number, now)
    local g = call('HMGET', 'group:' .. parent, 'round', 'front', 'back')
    local id = id_of(parent, g[1], number)
    if call('EXISTS', 'ob:' .. id) == 1 then
        outbox_entries.drop(id)
    end
    call('SET', 'ob:' .. id, '{"id":"' .. id .. '","created":' .. string.format('%.0f', now) .. ',"member":' ..
         number .. g[2] .. number .. g[3])
    outbox_entries.add(id, now)
end

-- Makes the tile pending and puts its message into the outbox.
function t.make(parent, number)
    local p = call('HMGET', 'job:' .. parent, 'kind', 'max', 'blobs', 'sender', 'history', 'estimate', 'total')
    local id, now = id_of(parent, call('HGET', 'group:' .. parent, 'round'), number), (clock())
    local fields = {'max', p[2], 'parent', parent, 'member', number}
    local estimate = p[6] and p[7] and string.format('%.0f', math.ceil(p[6] / p[7])) or nil
    local inherited = {blobs = p[3] or nil, sender = p[4] or nil, history = p[5] or nil, estimate = estimate}
    for name, value in pairs(inherited) do
        fields[#fields + 1], fields[#fields + 2] = name, value
    end
    transition.create_tile(id, p[1], now, unpack(fields))
    t.send(parent, number, now)
end

-- Returns how many tiles of one parent may be open: two for each slot of the fleet.
function t.window()
    local slots = 0
    for _, name in ipairs(call('ZRANGE', 'workers', 0, -1)) do
        local is_json, worker = pcall(cjson.decode, call('GET', 'worker:' .. name) or '')
        local is_serving = is_json and type(worker) == 'table' and not worker.draining
        slots = slots + (is_serving and tonumber(worker.slots) or 0)
    end
    return math.max(4, 2 * slots)
end

-- Lets new workers have tiles before the parent's next visit.
local function widen(parent)
    local group, workers = 'group:' .. parent, call('ZCARD', 'workers')
    local g = call('HMGET', group, 'workers', 'window')
    if workers ~= tonumber(g[1]) then
        call('HSET', group, 'workers', workers, 'window', math.max(g[2] or 0, t.window()))
    end
end

-- Releases tiles until the window is full.
function t.release(parent)
    local g = call('HMGET', 'group:' .. parent, 'total', 'next', 'window', 'round')
    local total, number, window = tonumber(g[1]), tonumber(g[2]), tonumber(g[3])
    local open, is_new = call('SCARD', 'open:' .. parent), false
    if open >= window or number >= total then
        return
    end
    while open < window and number < total do
        if call('HEXISTS', 'sealed:' .. parent, number) == 0 then
            call('SADD', 'open:' .. parent, number)
            open = open + 1
            if call('HEXISTS', 'job:' .. id_of(parent, g[4], number), 'state') == 0 then
                t.make(parent, number)
                is_new = true
            end
        end
        number = number + 1
    end
    call('HSET', 'group:' .. parent, 'next', number)
    if is_new then
        publish('millrace:outbox', '')
    end
end

-- Records a tile's result. Returns 1 if it is the first, which is the one that counts.
function t.seal(parent, number, fence)
    call('SREM', 'open:' .. parent, number)
    return call('HSETNX', 'sealed:' .. parent, number, fence)
end

-- Merges a tile's check into the parent's: the largest bound, and the sum of `unchecked`.
function t.merge_check(parent, verified)
    local g = call('HMGET', 'group:' .. parent, 'verified', 'bound', 'unchecked')
    local is_json, value = pcall(cjson.decode, verified)
    local is_table = is_json and type(value) == 'table'
    local bound, unchecked = is_table and tonumber(value.bound) or 0, is_table and tonumber(value.unchecked) or 0
    local text = verified
    if g[1] and (not is_table or bound < tonumber(g[2])) then
        text, bound = g[1], g[2]
    end
    unchecked = unchecked + (tonumber(g[3]) or 0)
    if unchecked > 0 then
        local check = json_object.split(text)
        json_object.put(check, 'unchecked', string.format('%.0f', unchecked))
        text = json_object.join(check)
    end
    call('HSET', 'group:' .. parent, 'verified', text, 'bound', bound, 'unchecked', unchecked)
end

-- ---- the parent ----

-- Makes the lost parent of a restored tile visible to clients: the parent's own message may spend half a minute in
-- a delay queue, and then wait in a backlog. tile: the tile's `born`, which has the parent's kind, blobs and
-- options.
local function restore_parent(tile)
    local id, key, now = tile.parent, 'job:' .. tile.parent, (clock())
    local p = call('HMGET', key, 'state', 'kind', 'created', 'idem', 'ties')
    if p[1] == 'unconfirmed' then -- Redis lost the accept; the tile proves that the message arrived
        transition.accept(id, p[2], p[3], p[4], p[5])
    elseif call('EXISTS', key) == 0 then
        transition.recreate(id, {kind = tile.kind, created = tile.created, max = tile.max, attempt = 1,
                                 deadline = 0, idem = '', sender = tile.sender, refs = tile.refs,
                                 options = tile.options}, RUNNING + now)
        call('HSET', key, 'ties', 1, 'partial', 1, 'started', now)
    end
end

-- Marks a recreated record as a tile. Returns its `ties`.
function t.restore_tile(id, born)
    call('HSET', 'job:' .. id, 'ties', 1, 'parent', born.parent, 'member', born.member, 'remade', 1)
    if not born.is_replay then -- a replayed finish may have completed the parent, whose message is then gone
        restore_parent(born)
    end
    return '1'
end

-- Adds to a partial record what only the parent's own message has. born: JSON. The deadline is left out, because
-- the job has started.
function t.fill_in(id, born)
    local key = 'job:' .. id
    local p = call('HMGET', key, 'partial', 'state', 'kind')
    if not p[1] or is_end(p[2]) then
        return
    end
    local b = cjson.decode(born)
    call('HDEL', key, 'partial')
    call('HSET', key, 'created', b.created)
    call('ZADD', 'jobs', math.min(b.created, (clock())), id)
    job_records.restore_key(id, b)
    if b.group and groups.restore_member(id, b.group) then
        members.index_member(id, call('ZSCORE', 'ix:' .. p[3], id))
    end
end

-- Whether the parent has all results, and a worker must still join them in its output object.
function t.needs_upload(parent)
    return call('HEXISTS', 'job:' .. parent, 'output_object') == 1 and
        call('HLEN', 'sealed:' .. parent) >= tonumber(call('HGET', 'group:' .. parent, 'total'))
end

-- Sends the parent's message at once. The copy in the delay queue would do the same half a minute later.
local function request_upload(parent)
    local packed = call('GET', 'in:' .. parent)
    if packed then
        outbox_entries.drop(parent)
        call('SET', 'ob:' .. parent, packed)
        outbox_entries.add(parent, (clock()))
        publish('millrace:outbox', '')
    end
end

-- Writes the parent's progress, and completes an in-progress parent that has all results. Returns whether it did.
function t.update_progress(parent, retention)
    local g = call('HMGET', 'group:' .. parent, 'total', 'type', 'bytes', 'verified')
    local job = transition.read(parent)
    local key, done, total = 'job:' .. parent, call('HLEN', 'sealed:' .. parent), tonumber(g[1])
    call('HSET', key, 'done', done, 'progress', string.format('%.4g', done / total))
    if done < total or job.state ~= 'in-progress' or t.needs_upload(parent) then
        return false
    end
    call('HDEL', key, 'owner', 'lease')
    job.ties = '1'
    transition.complete(job, (clock()), retention, nil, g[4] or '', 'type', g[2], 'bytes', g[3], 'input', 0)
    return true
end

-- Fails the parent because of this tile, unless the parent has ended.
function t.fail(parent, number, code, detail, retention, kept_max)
    local job = transition.read(parent)
    if job.state and not is_end(job.state) then
        call('HDEL', 'job:' .. parent, 'owner', 'lease')
        job.ties = '1'
        transition.fail(job, (clock()), retention, code, 'member ' .. number .. ' failed: ' .. detail,
                        call('GET', 'in:' .. parent), kept_max)
    end
end

-- Call this after finish.lua has completed a job. Counts a tile in its parent and releases the next one. If the
-- parent is not split, the result is kept for split.lua only after a loss of data; otherwise no split made the
-- tile.
function t.on_completed(id, fence, verified, retention)
    local m = call('HMGET', 'job:' .. id, 'parent', 'member', 'total', 'remade')
    local parent, number = m[1], m[2]
    if m[3] then -- a parent that was computed in one piece after all, or was joined in its output object
        call('HDEL', 'job:' .. id, 'total', 'layout', 'done')
    end
    local total = parent and tonumber(call('HGET', 'group:' .. parent, 'total'))
    if not parent or total and not t.has_number(total, number) or not total and not m[4] then
        return
    end
    local is_new = t.seal(parent, number, fence) == 1
    local state = call('HGET', 'job:' .. parent, 'state')
    if verified ~= '' and (is_new or call('HGET', 'sealed:' .. parent, number) == fence) then
        t.merge_check(parent, verified)
    end
    if not total or not state or is_end(state) then
        call('PEXPIRE', 'group:' .. parent, retention)
        call('PEXPIRE', 'sealed:' .. parent, retention)
    elseif is_new and not t.update_progress(parent, retention) and state == 'in-progress' then
        widen(parent)
        t.release(parent)
        if t.needs_upload(parent) then
            request_upload(parent)
        end
    end
end

-- Fails the parent of a tile that has failed for good, unless the tile has a result or is of an older round.
function t.on_failed(id, code, detail, retention, kept_max)
    local m = call('HMGET', 'job:' .. id, 'parent', 'member')
    local g = m[1] and call('HMGET', 'group:' .. m[1], 'total', 'round')
    if g and g[1] and id_of(m[1], g[2], m[2]) == id and call('HEXISTS', 'sealed:' .. m[1], m[2]) == 0 then
        t.fail(m[1], m[2], code, detail, retention, kept_max)
    end
end

-- Starts a new round after a client has retried the parent. Tiles keep their results.
function t.next_round(id)
    if call('HEXISTS', 'group:' .. id, 'total') == 1 then
        call('PERSIST', 'group:' .. id)
        call('PERSIST', 'sealed:' .. id)
        call('HINCRBY', 'group:' .. id, 'round', 1)
        call('HSET', 'group:' .. id, 'next', 0)
    end
end

return t
