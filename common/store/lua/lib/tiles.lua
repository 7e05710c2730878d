-- SPDX-License-Identifier: Apache-2.0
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
ties = function()
    local WRITTEN_MS = 60000
    local t = {}
    ties = function()
        return t
    end

    -- ---- blobs ----------------------------------------------------------------

    -- The names in a message's refs, nil without. Anybody may have written them.
    local function blob_names(refs)
        local is_json, value = pcall(cjson.decode, refs)
        local names = {}
        if is_json and type(value) == 'table' and type(value.blobs) == 'table' then
            for _, name in ipairs(value.blobs) do
                if type(name) == 'string' and string.match(name, '^[0-9a-z-]+$') then
                    names[#names + 1] = name
                end
            end
        end
        return #names > 0 and table.concat(names, ' ') or nil
    end

    -- The job needs its blobs until then (ms); nil: no longer.
    function t.need_blobs(id, till)
        needs().set(id, call('HGET', 'job:' .. id, 'blobs') or '', till)
    end

    -- Adds these names to what the job needs. Returns its `ties`.
    local function tie(id, names, till)
        local all = call('HGET', 'job:' .. id, 'blobs') or ''
        for name in string.gmatch(names, '%S+') do
            if not string.find(' ' .. all .. ' ', ' ' .. name .. ' ', 1, true) then
                all = all == '' and name or all .. ' ' .. name
            end
        end
        call('HSET', 'job:' .. id, 'ties', 1, 'blobs', all)
        t.need_blobs(id, till)
        return '1'
    end

    -- The job needs the ends of those that it comes after, and the results that are its input. Again does nothing.
    function t.tie_others(id, till)
        local r = call('HMGET', 'job:' .. id, 'after', 'result_of', 'blobs')
        local names = {}
        for other in string.gmatch(r[1] or '', '[%x-]+') do
            names[#names + 1] = (string.find(r[2] or '', other, 1, true) and 'result-' or 'end-') .. other
        end
        if names[1] and not string.find(r[3] or '', names[1], 1, true) then
            tie(id, table.concat(names, ' '), till)
        end
    end

    -- Notes what the job's message says of blobs, beside those of another message of it. Returns its `ties`.
    function t.tie_blobs(id, refs, till)
        local names = blob_names(refs)
        return names and tie(id, names, till)
    end

    -- The same for a record made again from what its message says. born.is_replay: by a replayed finish.
    function t.tie_again(id, born)
        local is_tied = born.refs and t.tie_blobs(id, born.refs, '+inf')
        if born.parent then
            call('HSET', 'job:' .. id, 'ties', 1, 'parent', born.parent, 'member', born.member, 'remade', 1)
            is_tied = '1'
            if not born.is_replay then -- that tile may have completed the parent, whose message is then gone
                t.restore_parent(born)
            end
        end
        return born.group and groups().count_again(id, born.group) or is_tied
    end

    -- What an end means for ties; a failed job needs its blobs while its message is kept for a retry. Blobs of its own
    -- are spent then, but not before Redis has surely written down that it ended: else it may have to run again.
    function t.close(id, from, state, retention)
        local r = call('HMGET', 'job:' .. id, 'input', 'total', 'group', 'own', 'callback', 'awaited')
        local till = state == 'failed' and r[1] == '1' and clock() + retention or nil
        t.need_blobs(id, till)
        for name in string.gmatch(r[4] or '', '%S+') do
            call('ZADD', 'spent', till or clock() + WRITTEN_MS, name)
        end
        if state ~= 'failed' then
            call('HDEL', 'job:' .. id, 'message')
        end
        if r[2] then
            call('DEL', 'open:' .. id)
            call('PEXPIRE', 'group:' .. id, retention)
            call('PEXPIRE', 'sealed:' .. id, retention)
            if state ~= 'failed' then
                rare().input_drop(id)
            end
        end
        if r[3] then
            groups().ended(r[3], id, from, state, retention)
        end
        if r[5] then
            rare().call_back('job:' .. id)
        end
        if r[6] then
            needs().keep_job(id)
            rare().want_look('after:' .. id)
        end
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

    -- Ends a tile or member that is over.
    function t.cancel(id, retention)
        local r = call('HMGET', 'job:' .. id, 'state', 'kind', 'idem', 'watch')
        call('HSET', 'job:' .. id, 'state', 'cancelled', 'finished', (clock()), 'input', 0)
        rare().input_drop(id)
        close(id, r[2], r[1], 'cancelled', retention, r[3], r[4], true)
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
        local id, kind, now = id_of(parent, call('HGET', 'group:' .. parent, 'round'), number), p[1], (clock())
        local key = 'job:' .. id
        local old = call('HMGET', key, 'state', 'fence')
        local is_pending = old[1] == 'pending'
        if old[1] and not is_pending then
            call('DEL', key)
            call('HINCRBY', 'count', old[1] .. ':' .. kind, -1)
            call('HINCRBY', 'count', 'accepted:' .. kind, -1)
            call('ZREM', 'listed:' .. kind, id)
        end
        call('HSET', key, 'state', 'pending', 'kind', kind, 'created', now, 'max', p[2], 'ties', 1, 'parent', parent,
             'member', number)
        if old[2] then
            call('HSET', key, 'fence', old[2])
        end
        if p[3] then
            call('HSET', key, 'blobs', p[3])
        end
        if p[4] then
            call('HSET', key, 'sender', p[4])
        end
        place(id, kind, now, false)
        if not is_pending then
            count_in(id, kind, now, nil, true)
        end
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
    function t.restore_parent(tile)
        local id, key, now = tile.parent, 'job:' .. tile.parent, (clock())
        local p = call('HMGET', key, 'state', 'kind', 'created', 'idem', 'ties')
        if p[1] == 'unconfirmed' then -- rolled back to before the confirm; the tile proves that the message arrived
            call('HSET', key, 'state', 'pending')
            count_in(id, p[2], p[3], p[4], p[5])
            place(id, p[2], p[3], p[5])
        elseif call('EXISTS', key) == 0 then
            rare().recreate(id, {kind = tile.kind, created = tile.created, max = tile.max, attempt = 1, deadline = 0,
                                 idem = '', sender = tile.sender, refs = tile.refs, options = tile.options},
                            'in-progress', RUNNING + now)
            call('HSET', key, 'ties', 1, 'partial', 1, 'started', now)
        end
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
        local p = call('HMGET', 'job:' .. parent, 'state', 'kind', 'idem', 'watch')
        local key, done, total = 'job:' .. parent, call('HLEN', 'sealed:' .. parent), tonumber(g[1])
        call('HSET', key, 'done', done, 'progress', string.format('%.4g', done / total))
        if done < total or p[1] ~= 'in-progress' then
            return false
        end
        call('HSET', key, 'state', 'completed', 'finished', (clock()), 'type', g[2], 'bytes', g[3], 'input', 0)
        if g[4] then
            call('HSET', key, 'verified', g[4])
        end
        call('HDEL', key, 'owner', 'lease')
        close(parent, p[2], p[1], 'completed', retention, p[3], p[4], true)
        return true
    end

    -- Fails it by one of its tiles, unless it has ended.
    function t.fail(parent, number, code, detail, retention, kept_max)
        local key, now = 'job:' .. parent, (clock())
        local p = call('HMGET', key, 'state', 'kind', 'idem', 'watch')
        local packed = call('GET', 'in:' .. parent)
        if not p[1] or is_end(p[1]) then
            return
        end
        call('HSET', key, 'state', 'failed', 'finished', now, 'code', code, 'detail',
             'member ' .. number .. ' failed: ' .. detail, 'input',
             packed and rare().input_keep(parent, packed, now, retention, kept_max) or 0)
        call('HDEL', key, 'owner', 'lease')
        close(parent, p[2], p[1], 'failed', retention, p[3], p[4], true)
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
        t.need_blobs(id, '+inf')
        groups().revive(id, true)
        if call('HEXISTS', 'group:' .. id, 'total') == 1 then
            call('PERSIST', 'group:' .. id)
            call('PERSIST', 'sealed:' .. id)
            call('HINCRBY', 'group:' .. id, 'round', 1)
            call('HSET', 'group:' .. id, 'next', 0)
        end
    end

    -- Fences of the results of all tiles, in order; nil when they are not all known.
    function t.fences(parent)
        local total = tonumber(call('HGET', 'job:' .. parent, 'total'))
        local fences = {}
        if not total or call('HLEN', 'sealed:' .. parent) < total then
            return nil
        end
        for first = 0, total - 1, 1000 do
            local numbers = {}
            for number = first, math.min(first + 999, total - 1) do
                numbers[#numbers + 1] = number
            end
            for _, fence in ipairs(call('HMGET', 'sealed:' .. parent, unpack(numbers))) do
                fences[#fences + 1] = fence
            end
        end
        return fences
    end

    return t
end

-- needs(): keeps whatever future work refers to. It is in this file because workers of others put the scripts together
-- from a fixed list of files (docs/reference/protocol.md).
--
-- Keys
--   blob:NAME     zset of the holders that need NAME, by when they no longer do; +inf while that is not known. It lasts
--                 as long as its last entry. A holder is the id of a job, or schedule:ID. NAME is one of:
--                   the name of a blob or a program
--                   end-ID      the record of a completed job, or a group: others come after it
--                   result-ID   the same with the job's result, or with those of the group's members
--   work:needed   zset of the IDs in such names, by when work.lua is to renew or end their keeping;
--                 work:needed:ID, a hash: how far it has come with the members of a group
--   job:ID, set:ID   also expires: when the record would expire, while it is kept for longer
--   set:ID        also members-kept: 1: some members may be kept for longer
--   job:ID        also withheld: the result was removed for clients, but its bytes are needed. Its blob, or ''
--
-- Records are not made persistent but get a long TTL, which is renewed: no key stays for ever if the fleet goes back
-- to a version that does not know these names.
needs = function()
    local LEASE_MS = 30 * 86400000
    local now = clock()
    local t = {}
    needs = function()
        return t
    end

    -- Until when this name is needed: ms or math.huge; 0: it is not.
    function t.till(name)
        local last = call('ZRANGE', 'blob:' .. name, -1, -1, 'WITHSCORES')[2]
        return last == 'inf' and math.huge or tonumber(last) or 0
    end

    -- The same of a job's result.
    function t.result_till(id)
        local group = call('HGET', 'job:' .. id, 'group')
        return math.max(t.till('result-' .. id), group and t.till('result-' .. group) or 0)
    end

    -- The same of the record of a job or group.
    function t.record_till(id)
        return math.max(t.result_till(id), t.till('end-' .. id))
    end

    local function leased(till)
        return math.min(till, now + LEASE_MS)
    end

    -- Lets the record `key` and these other keys expire at `till`, or at their own time if that is later.
    local function expire_at(till, key, ...)
        local ttl, noted = call('PTTL', key), call('HGET', key, 'expires')
        local own = tonumber(noted) or now + ttl
        local at = math.max(own, leased(till))
        if ttl < 0 or at == own and not noted then
            return
        elseif at == own then
            call('HDEL', key, 'expires')
        else
            call('HSET', key, 'expires', own)
        end
        for _, each in ipairs({key, ...}) do
            call('PEXPIREAT', each, at)
        end
    end

    -- Keeps a completed job for as long as it is needed now, and no longer.
    function t.keep_job(id)
        local r = call('HMGET', 'job:' .. id, 'state', 'withheld')
        if r[1] ~= 'completed' then
            return
        elseif r[2] then
            t.set(id, r[2], math.max(now + 1, leased(t.result_till(id))))
        end
        expire_at(t.record_till(id), 'job:' .. id, 'out:' .. id, 'group:' .. id, 'sealed:' .. id)
    end

    -- The same of a group, without its members: work.lua goes through those in steps.
    function t.keep_group(id)
        expire_at(t.record_till(id), 'set:' .. id, 'set-ends:' .. id)
    end

    local function review(id, is_needed)
        if is_needed then
            t.keep_job(id)
            t.keep_group(id)
            if call('EXISTS', 'set:' .. id, 'blob:result-' .. id) == 2 then
                call('HSET', 'set:' .. id, 'members-kept', 1)
            end
        end
        if call('ZADD', 'work:needed', 'LT', 'CH', now, id) == 1 then
            publish('millrace:outbox', '')
        end
    end

    -- The holder needs these names (blanks between) until then: ms or '+inf'. nil: no longer.
    function t.set(holder, names, till)
        for name in string.gmatch(names, '%S+') do
            local key = 'blob:' .. name
            local other = string.match(name, '^result%-(.+)') or string.match(name, '^end%-(.+)')
            local before = other and t.till(name)
            if till then
                call('ZREMRANGEBYSCORE', key, '-inf', now) -- a blob in use may outlive many
                call('ZADD', key, till, holder)
            else
                call('ZREM', key, holder)
            end
            local last = t.till(name)
            if last == math.huge then
                call('PERSIST', key)
            elseif last > 0 then
                call('PEXPIREAT', key, last)
            end
            if other and last ~= before then
                review(other, last > before)
            end
        end
    end

    return t
end
