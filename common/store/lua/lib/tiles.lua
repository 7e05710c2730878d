-- SPDX-License-Identifier: Apache-2.0
-- uses: groups rare transition
-- group.lua: put behind rare.lua wherever that is. What some jobs are tied to: the
-- blobs that are their input, tiles they fell into, the parent whose tile
-- they are. ties() makes the functions when they are asked for: most jobs have
-- no ties, and should not pay for them.
--
-- A job in tiles: the parent stays in-progress without an owner. Its message comes back
-- again and again (deferred each time), and each such visit runs `split`, which
-- makes what is missing: tiles whose records were lost, the first time all of
-- them. No more are open at a time than the fleet can take soon; when one ends
-- the next is let go. The script that settles a tile counts it in its parent,
-- and ends the parent with the last one, or with the first that failed for good.
-- A tile whose parent has ended is cancelled when it is claimed or renewed.
--
-- Keys. Those of tiles have 'group' and 'member' in their names, as released programs know them. Tiles have numbers from 0.
--   job:PARENT   also total (of the tiles), done (those with a result), layout (split's)
--                partial: 1 while the record has only what a tile's message says of it (restore_parent)
--   job:TILE     also parent, member (its number); remade: the record was lost once, so that
--                a missing parent may come back as well; resent: when `split` last sent it again while it was in-progress
--   group:PARENT hash: total, round (how often a person has retried it), next (all tiles
--                below were let go in this round), window (how many may be open), type and
--                bytes of the result, verified (the tiles' checks as one: the largest
--                bound, all unchecked), bound and unchecked (what it says),
--                front and back: the tiles' packed message but for id, created and number
--   sealed:PARENT  hash number -> fence of the result that counts
--   open:PARENT  set of the numbers that were let go in this round and have no result yet
--   job:ID       also blobs, the names of what it needs (needs(), below) with blanks between; own: the blobs that came
--                with the job, for it alone
--
-- A tile's id is that of its parent's time, round and number: whoever makes it
-- again makes the same. sealed: and group: have a TTL while there is no live
-- parent that has been split.
tiles = function()
    local t = {}
    tiles = function()
        return t
    end

    -- ---- tiles ---------------------------------------------------------------

    local function id_of(parent, round, number)
        local hash = redis.sha1hex(parent .. ':' .. round .. ':' .. number)
        return string.sub(parent, 1, 14) .. '8' .. string.sub(hash, 1, 3) .. '-a' .. string.sub(hash, 4, 6) .. '-' ..
            string.sub(hash, 7, 18)
    end
    t.id_of = id_of

    -- Whether nobody waits for this tile or member any more: its parent has ended, has a result of it, or was retried since;
    -- or it belongs to a group that was cancelled.
    function t.is_over(id)
        local m = call('HMGET', 'job:' .. id, 'parent', 'member', 'remade', 'group', 'again')
        local parent = m[1]
        if m[4] and groups().is_cancelled(m[4], m[5]) then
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

    -- Whether a job of so many has a tile of this number: a message may say any.
    function t.has_number(total, number)
        return tonumber(number) >= 0 and tonumber(number) < total
    end

    -- Puts a message of this tile into the outbox.
    function t.send(parent, number, now)
        local g = call('HMGET', 'group:' .. parent, 'round', 'front', 'back')
        local id = id_of(parent, g[1], number)
        if call('EXISTS', 'ob:' .. id) == 1 then
            rare().outbox_drop(id)
        end
        call('SET', 'ob:' .. id, '{"id":"' .. id .. '","created":' .. string.format('%.0f', now) .. ',"member":' ..
             number .. g[2] .. number .. g[3])
        rare().outbox_add(id, now)
    end

    -- Makes a tile, pending, and its outbox entry. One that was cancelled begins anew: its parent lives. Of one
    -- that is pending only the message is made again.
    function t.make(parent, number)
        local p = call('HMGET', 'job:' .. parent, 'kind', 'max', 'blobs', 'sender')
        local id, now = id_of(parent, call('HGET', 'group:' .. parent, 'round'), number), (clock())
        local fields = {'max', p[2], 'parent', parent, 'member', number}
        for name, value in pairs({blobs = p[3] or nil, sender = p[4] or nil}) do
            fields[#fields + 1], fields[#fields + 2] = name, value
        end
        transition.create_tile(id, p[1], now, unpack(fields))
        t.send(parent, number, now)
    end

    -- Lets tiles go while fewer are open than may be.
    function t.release(parent)
        local g = call('HMGET', 'group:' .. parent, 'total', 'next', 'window', 'round')
        local total, following, window = tonumber(g[1]), tonumber(g[2]), tonumber(g[3])
        local open, is_new = call('SCARD', 'open:' .. parent), false
        if open >= window or following >= total then
            return
        end
        while open < window and following < total do
            if call('HEXISTS', 'sealed:' .. parent, following) == 0 then
                call('SADD', 'open:' .. parent, following)
                open = open + 1
                if call('HEXISTS', 'job:' .. id_of(parent, g[4], following), 'state') == 0 then
                    t.make(parent, following)
                    is_new = true
                end
            end
            following = following + 1
        end
        call('HSET', 'group:' .. parent, 'next', following)
        if is_new then
            publish('millrace:outbox', '')
        end
    end

    -- The tile has a result. Returns 1 when this is the one that counts.
    function t.seal(parent, number, fence)
        call('SREM', 'open:' .. parent, number)
        return call('HSETNX', 'sealed:' .. parent, number, fence)
    end

    -- The check of a job in tiles: the largest bound of its tiles, and what none of them checked.
    function t.verify(parent, verified)
        local g = call('HMGET', 'group:' .. parent, 'verified', 'bound', 'unchecked')
        local is_json, value = pcall(cjson.decode, verified)
        local is_table = is_json and type(value) == 'table'
        local bound, unchecked = is_table and tonumber(value.bound) or 0, is_table and tonumber(value.unchecked) or 0
        local text = verified
        if g[1] and bound < tonumber(g[2]) then
            text, bound = g[1], g[2]
        end
        unchecked = unchecked + (tonumber(g[3]) or 0)
        text = string.gsub(text, ',"unchecked":%d+', '')
        if unchecked > 0 then
            text = string.gsub(text, '}$', string.format(',"unchecked":%.0f}', unchecked))
        end
        call('HSET', 'group:' .. parent, 'verified', text, 'bound', bound, 'unchecked', unchecked)
    end

    -- ---- the parent ---------------------------------------------------------------

    -- Makes the lost parent of a restored tile visible to clients: its own message may stay in a delay queue for half a
    -- minute, and then behind a backlog. tile: the tile's `born`, which has the parent's kind, blobs and options.
    local function restore_parent(tile)
        local id, key, now = tile.parent, 'job:' .. tile.parent, (clock())
        local p = call('HMGET', key, 'state', 'kind', 'created', 'idem', 'ties')
        if p[1] == 'unconfirmed' then -- rolled back to before the confirm; the tile proves that the message arrived
            transition.accept(id, p[2], p[3], p[4], p[5])
        elseif call('EXISTS', key) == 0 then
            transition.recreate(id, {kind = tile.kind, created = tile.created, max = tile.max, attempt = 1, deadline = 0,
                                     idem = '', sender = tile.sender, refs = tile.refs, options = tile.options},
                                RUNNING + now)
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
        rare().restore_key(id, b)
        if b.group and groups().count_again(id, b.group) then
            groups().place(id, call('ZSCORE', 'ix:' .. p[3], id))
        end
    end

    -- Writes how far it is; completes it when that is all, it is in-progress and has not ended by anything else.
    -- Returns whether it has.
    function t.progress(parent, retention)
        local g = call('HMGET', 'group:' .. parent, 'total', 'type', 'bytes', 'verified')
        local job = transition.read(parent)
        local key, done, total = 'job:' .. parent, call('HLEN', 'sealed:' .. parent), tonumber(g[1])
        call('HSET', key, 'done', done, 'progress', string.format('%.4g', done / total))
        if done < total or job.state ~= 'in-progress' then
            return false
        end
        call('HDEL', key, 'owner', 'lease')
        job.ties = '1'
        transition.complete(job, (clock()), retention, nil, g[4] or '', 'type', g[2], 'bytes', g[3], 'input', 0)
        return true
    end

    -- Fails it by one of its tiles, unless it has ended.
    function t.fail(parent, number, code, detail, retention, kept_max)
        local job = transition.read(parent)
        if job.state and not is_end(job.state) then
            call('HDEL', 'job:' .. parent, 'owner', 'lease')
            job.ties = '1'
            transition.fail(job, (clock()), retention, code, 'member ' .. number .. ' failed: ' .. detail,
                            call('GET', 'in:' .. parent), kept_max)
        end
    end

    -- A job has completed by its own finish. A tile counts in its parent, and the next one is let go; of a
    -- parent that is not known yet, `split` will count it, but only if the store has lost what it knew: else no
    -- split has made this tile.
    function t.completed(id, fence, verified, retention)
        local m = call('HMGET', 'job:' .. id, 'parent', 'member', 'total', 'remade')
        local parent, number = m[1], m[2]
        if m[3] then -- done in one piece after all
            call('HDEL', 'job:' .. id, 'total', 'layout', 'done')
        end
        local total = parent and tonumber(call('HGET', 'group:' .. parent, 'total'))
        if not parent or total and not t.has_number(total, number) or not total and not m[4] then
            return
        end
        local is_new = t.seal(parent, number, fence) == 1
        local state = call('HGET', 'job:' .. parent, 'state')
        if verified ~= '' and (is_new or call('HGET', 'sealed:' .. parent, number) == fence) then
            t.verify(parent, verified)
        end
        if not total or not state or is_end(state) then
            call('PEXPIRE', 'group:' .. parent, retention)
            call('PEXPIRE', 'sealed:' .. parent, retention)
        elseif is_new and not t.progress(parent, retention) and state == 'in-progress' then
            t.release(parent)
        end
    end

    -- A tile has failed for good, and with it its parent, unless there is a result of it, or it is of an older round.
    function t.member_failed(id, code, detail, retention, kept_max)
        local m = call('HMGET', 'job:' .. id, 'parent', 'member')
        local g = m[1] and call('HMGET', 'group:' .. m[1], 'total', 'round')
        if g and g[1] and id_of(m[1], g[2], m[2]) == id and call('HEXISTS', 'sealed:' .. m[1], m[2]) == 0 then
            t.fail(m[1], m[2], code, detail, retention, kept_max)
        end
    end

    -- A person has retried the parent: what has a result keeps it.
    function t.next_round(id)
        if call('HEXISTS', 'group:' .. id, 'total') == 1 then
            call('PERSIST', 'group:' .. id)
            call('PERSIST', 'sealed:' .. id)
            call('HINCRBY', 'group:' .. id, 'round', 1)
            call('HSET', 'group:' .. id, 'next', 0)
        end
    end

    return t
end
