-- SPDX-License-Identifier: Apache-2.0
-- transition.lua - the only code that writes a job's `state`, together with the counters and indexes that depend on it.
-- The calling script decides whether a transition is allowed.
--
--   create -> unconfirmed -accept-> pending -claim-> in-progress -complete-> completed
--                                    ^  ^              | |  ^    -fail-----> failed
--                                    |  '--hand_back---' |  |    -cancel---> cancelled
--                   failed --retry---'          back_off v  | claim
--                                                      retrying
--
-- `job` is a table from read() or hold(). `...` are more fields and values for the record. `retention` is in ms.
-- `ties` is the record's field of that name: without it, links.lua and groups.lua are skipped.
-- `placed` is the record's field, too.
local t = {}

function t.read(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'fence', 'kind', 'idem', 'watch', 'pulled', 'ties',
                   'history', 'parent', 'total', 'placed', 'limited')
    return {id = id, state = r[1], fence = r[2], kind = r[3], idem = r[4], watch = r[5], pulled = r[6],
            ties = r[7], history = r[8], is_tiled = r[9] or r[10], placed = r[11], limited = r[12]}
end

-- ---- counters and indexes ----

-- Appends the new state to the stream that events.lua reads, if that has listeners.
function t.emit(id, kind, state)
    if call('EXISTS', 'listeners') == 1 then
        local r = call('HMGET', 'job:' .. id, 'group', 'parent', 'sender')
        call('XADD', 'events', 'MAXLEN', '~', 10000, '*', 'job',
             id .. ' ' .. kind .. ' ' .. state .. ' ' .. (r[1] or '-') .. ' ' .. (r[2] or '-') ..
                 (r[3] and ' ' .. r[3] or ''))
    end
end

-- Counts the job as accepted. Its record no longer expires.
function t.count(id, kind, created, idem, ties)
    call('PERSIST', 'job:' .. id)
    call('ZADD', 'jobs', created, id)
    call('HINCRBY', 'count', 'accepted:' .. kind, '1')
    if idem and idem ~= id then
        drop_request(id)
    end
    if idem then
        call('PERSIST', 'idem:' .. idem)
    end
    if ties and ties ~= GROUP_ONLY then
        links.need_blobs(id, '+inf')
    end
    if ties then
        members.count_member(id)
    end
end

-- Sets the score of a live job in ix: and in its group.
function t.index(id, kind, score, ties, placed)
    score = tonumber(score)
    if ties and ties ~= GROUP_ONLY and score < RUNNING then
        local r = call('HMGET', 'job:' .. id, 'delay', 'not_before', 'waits')
        score = (r[1] or r[2] or r[3]) and job_waits.wait_for_start(id, kind, score) or score
    end
    local text = score % 1 == 0 and score < 2 ^ 53 and string.format('%d', score) or score
    call('ZADD', 'ix:' .. queue_of(kind, placed), text, id)
    if placed then
        call('SADD', 'work:pools', placed)
    end
    if ties then
        members.index_member(id, text)
    end
    t.emit(id, kind, score < RUNNING and 'pending' or score < WAITING and 'in-progress' or 'retrying')
end

-- Frees the slots of an attempt of a sender with a limit (slots_used.lua). The record must still have its owner.
function t.release(id)
    local r = call('HMGET', 'job:' .. id, 'sender', 'owner')
    local running, sums = 'running:' .. r[1], 'work:slots:' .. r[1]
    local slots = call('HGET', running, id)
    call('HDEL', running, id)
    call('HDEL', 'job:' .. id, 'limited')
    if slots and r[2] and call('EXISTS', sums) == 1 then
        call('HINCRBY', sums, 'all', -slots)
        call('HINCRBY', sums, '@' .. string.gsub(r[2], '%-%d+$', ''), -slots)
    end
end

-- Counts, lists and announces an end that the record already has. job.state is the state before.
function t.count_end(job, state, retention)
    local id, kind = job.id, job.kind
    if job.limited then
        t.release(id)
    end
    if job.state == 'unconfirmed' then
        call('HINCRBY', 'count', 'accepted:' .. kind, '1')
        call('ZADD', 'jobs', call('HGET', 'job:' .. id, 'created'), id)
        drop_request(id)
    else
        call('ZREM', 'ix:' .. queue_of(kind, job.placed), id)
    end
    if state ~= 'completed' and job.state ~= 'in-progress' then
        stale.add(queue_of(kind, job.placed), job.state == 'retrying' and call('HGET', 'job:' .. id, 'next'))
    end
    call('HINCRBY', 'count', state .. ':' .. kind, '1')
    call('ZADD', 'listed:' .. kind, string.format('%d', LISTED[state] + (call('ZSCORE', 'jobs', id) or 0)), id)
    call('PEXPIRE', 'job:' .. id, retention)
    if call('HEXISTS', 'work:spares', id) == 1 then
        copies.remove({id})
    end
    if job.idem and call('GET', 'idem:' .. job.idem) == id then
        call('PEXPIRE', 'idem:' .. job.idem, retention)
    end
    if job.watch and job.ties then -- a client waits. links.lua may still change the job: publish only its id
        publish('millrace:ended', id)
    end
    local group = job.ties and links.on_end(id, job.state, state, retention)
    local keep = not group and (kind == 'run' or kind == 'command') and call('HGET', 'work:unfetched', 'keep')
    if keep and keep ~= '0' and not (state == 'completed' and unfetched.keep_single(id, retention, keep)) then
        needs.keep_job(id) -- endings.lua does this for members
    end
    if job.watch and not job.ties then
        publish('millrace:ended', job_results.notice(id, state))
    end
    t.emit(id, kind, state)
end

-- result: its bytes, or nil if it is in blobs. verified: JSON, or ''.
function t.write_completed(key, id, now, retention, result, verified, ...)
    if verified ~= '' then
        t.write_completed(key, id, now, retention, result, '', 'verified', verified, ...)
    elseif result and #result <= 64 then -- a longer value would cost the hash its compact encoding
        call('HSET', key, 'state', 'completed', 'finished', now, 'out', result, ...)
    else
        if result then
            call('SET', 'out:' .. id, result, 'PX', retention)
        end
        call('HSET', key, 'state', 'completed', 'finished', now, ...)
    end
end

-- ---- the transitions that every job makes ----

-- The record is not counted, and expires unless the job is accepted within a minute.
function t.create(key, kind, created, max, ...)
    call('HSET', key, 'state', 'unconfirmed', 'kind', kind, 'created', created, 'max', max, ...)
    call('PEXPIRE', key, '60000')
end

function t.accept(id, kind, created, idem, ties, placed)
    call('HSET', 'job:' .. id, 'state', 'pending')
    t.count(id, kind, created, idem, ties)
    t.index(id, kind, created, ties, placed)
end

-- from: the state before. A claim may arrive before the gateway's accept.
function t.claim(id, kind, from, ties, placed, now, ...)
    call('HSET', 'job:' .. id, 'state', 'in-progress', 'started', now, ...)
    if from == 'unconfirmed' then
        local r = call('HMGET', 'job:' .. id, 'created', 'idem')
        t.count(id, kind, r[1], r[2], ties)
    end
    t.index(id, kind, RUNNING + now, ties, placed)
end

function t.complete(job, now, retention, result, verified, ...)
    t.write_completed('job:' .. job.id, job.id, now, retention, result, verified, ...)
    t.count_end(job, 'completed', retention)
end

-- Returns the job if the claim with this fence still holds it; otherwise nil and the script's answer.
-- claimed: the epoch of the claim. Redis may have lost a claim of an older epoch, which is then restored.
-- wins: restore it even if a newer claim holds the job, or an older one has failed it.
function t.hold(id, fence, claimed, born, wins)
    local job = t.read(id)
    local state = job.state
    if state == 'cancelled' then
        return nil, 'cancelled'
    elseif job.fence == fence then
        return job
    end
    local is_newer = (tonumber(job.fence) or 0) > tonumber(fence)
    if state == 'completed' or state == 'failed' and (is_newer or not wins) then
        return nil, 'stale'
    elseif claimed == this_call.epoch then
        return nil, state and 'stale' or 'gone'
    elseif is_newer and not wins then
        return nil, 'stale'
    elseif not state and removed.has(id, cjson.decode(born)) then
        return nil, 'gone'
    end
    t.restore_claim(job, fence, born, wins)
    return t.read(id)
end

-- ---- many jobs of one kind ----

-- Accepts or completes jobs that were never claimed and are linked to nothing but a group. Each job's own keys
-- are written at once; flush() writes the indexes, counters and groups with one command each.
-- retention, started: only for completing.
function t.batch(kind, retention, started, now)
    local batch, moved, counted, unindexed, listed, by_group = {}, {}, {}, {}, {}, {}
    local listed_scores = {} -- by `created`, as text

    local function add(entries, score, id)
        local n = #entries
        entries[n + 1], entries[n + 2] = score, id
    end

    local function lists_of(group)
        by_group[group] = by_group[group] or {counted = {}, indexed = {}, ended = {}}
        return by_group[group]
    end

    -- For a job without a record. No field is new if the job is in the batch twice.
    function batch.accept_new(key, id, created, max, ...)
        if call('HSET', key, 'state', 'pending', 'kind', kind, 'created', created, 'max', max, ...) > 0 then
            add(counted, created, id)
            moved[#moved + 1] = id
        end
    end

    function batch.accept(key, id, created, idem, group)
        call('HSET', key, 'state', 'pending')
        call('PERSIST', key)
        if idem then
            call('PERSIST', 'idem:' .. idem)
        end
        if idem and idem ~= id then
            drop_request(id)
        end
        add(counted, created, id)
        if group then
            table.insert(lists_of(group).counted, id)
            add(by_group[group].indexed, created, id)
        end
        moved[#moved + 1] = id
    end

    -- from: pending, unconfirmed, or false without a record.
    function batch.complete(key, id, from, created, idem, group, result, verified, ...)
        local lists = group and lists_of(group)
        if from == 'pending' then
            unindexed[#unindexed + 1] = id
        else
            add(counted, created, id)
            if idem then
                drop_request(id)
            end
            if lists then
                lists.counted[#lists.counted + 1] = id
            end
        end
        if lists then
            lists.ended[#lists.ended + 1] = id
        end
        if idem and call('GET', 'idem:' .. idem) == id then
            call('PEXPIRE', 'idem:' .. idem, retention)
        end
        t.write_completed(key, id, now, retention, result, verified, ...)
        call('PEXPIRE', key, retention)
        listed_scores[created] = listed_scores[created] or string.format('%d', LISTED.completed + created)
        add(listed, listed_scores[created], id)
        moved[#moved + 1] = id
    end

    -- A batch holds jobs of one transition: accept or complete. placed: that of all accepted jobs.
    function batch.flush(placed)
        local state = listed[1] and 'completed' or 'pending'
        if counted[1] then
            call('ZADD', 'jobs', unpack(counted))
            call('HINCRBY', 'count', 'accepted:' .. kind, #counted / 2)
        end
        if listed[1] then
            call('ZADD', 'listed:' .. kind, unpack(listed))
            call('HINCRBY', 'count', 'completed:' .. kind, #listed / 2)
        elseif counted[1] then
            call('ZADD', 'ix:' .. queue_of(kind, placed), unpack(counted))
            if placed then
                call('SADD', 'work:pools', placed)
            end
        end
        if unindexed[1] then
            call('ZREM', 'ix:' .. kind, unpack(unindexed))
            copies.remove(unindexed)
        end
        for group, lists in pairs(by_group) do
            if lists.counted[1] then
                members.count_all(group, lists.counted)
            end
            if lists.indexed[1] then
                members.index_all(group, lists.indexed)
            end
            if lists.ended[1] then
                endings.end_all(group, lists.ended, state, retention, started, now)
            end
        end
        if moved[1] and call('EXISTS', 'listeners') == 1 then
            for _, id in ipairs(moved) do
                t.emit(id, kind, state)
            end
        end
    end

    return batch
end

-- ---- ends without a result ----

-- packed: the message, to be kept for a retry if it fits within kept_max bytes; nil keeps none.
function t.fail(job, now, retention, code, detail, packed, kept_max, ...)
    kept_inputs.drop(job.id)
    call('HSET', 'job:' .. job.id, 'state', 'failed', 'finished', now, 'code', code, 'detail', detail, 'input',
         packed and kept_inputs.keep(job.id, packed, now, retention, kept_max) or 0, ...)
    t.count_end(job, 'failed', retention)
end

function t.cancel(job, retention)
    kept_inputs.drop(job.id)
    call('HSET', 'job:' .. job.id, 'state', 'cancelled', 'finished', (clock()), 'input', 0)
    t.count_end(job, 'cancelled', retention)
end

-- Cancels up to `limit` live members of a group. Returns whether more are left.
function t.cancel_members(group, limit, retention)
    for _, id in ipairs(call('ZRANGE', 'set-live:' .. group, 0, limit - 1)) do
        t.cancel(t.read(id), retention)
    end
    return call('ZCARD', 'set-live:' .. group) > 0
end

-- ---- running again ----

-- The attempt has failed, and the next one is due at `due`.
function t.back_off(job, due, packed, ...)
    if job.limited then
        t.release(job.id)
    end
    call('SET', 'in:' .. job.id, packed)
    call('HSET', 'job:' .. job.id, 'state', 'retrying', 'next', due, 'input', 1, ...)
    call('HDEL', 'job:' .. job.id, 'exception')
    t.index(job.id, job.kind, WAITING + due, job.ties, job.placed)
    call('HINCRBY', 'hist', 'retries:' .. job.kind .. '|count', 1)
end

local function requeue(job, now, ...)
    local id = job.id
    if job.limited then
        t.release(id)
    end
    call('HSET', 'job:' .. id, 'state', 'pending', 'queued', now, ...)
    call('HDEL', 'job:' .. id, 'owner', 'lease', 'started')
    call('ZADD', 'listed:' .. job.kind, call('ZSCORE', 'jobs', id) or 0, id)
    t.index(id, job.kind, now, job.ties, job.placed)
end

-- The owner returns the job unfinished; the attempt is not counted, unless it has run in place.
function t.hand_back(job, now, has_run)
    local r = call('HMGET', 'job:' .. job.id, 'attempt', 'guard')
    local attempt = (tonumber(r[1]) or 0) - (has_run and r[2] and 0 or 1)
    requeue(job, now, 'attempt', math.max(0, attempt), 'progress', 0, 'away', 0)
end

-- A client retries a failed job. Its message enters the outbox, to be published from `at` on. The attempt
-- number and the fence stay; the deadline is dropped.
function t.retry(job, packed, now, at)
    local id, key = job.id, 'job:' .. job.id
    outbox_entries.drop(id)
    call('SET', 'ob:' .. id, packed)
    kept_inputs.drop(id)
    outbox_entries.add(id, at)
    local others = messages.fields(packed).after
    if others then -- the job never ran, and waits for them again
        call('SET', 'in:' .. id, packed)
        call('HSET', key, 'waits', others)
    else
        copies.keep(id, packed)
    end
    call('HDEL', key, 'finished', 'away', 'progress', 'code', 'detail', 'next', 'deadline', 'cpu-before', 'expires',
         'tail', 'exception', 'unfit', 'blocked', 'alone', 'reruns')
    unfetched.withdraw(id)
    call('PERSIST', key)
    if job.idem and call('GET', 'idem:' .. job.idem) == id then
        call('PERSIST', 'idem:' .. job.idem)
    end
    call('HINCRBY', 'count', 'failed:' .. job.kind, -1)
    call('HINCRBY', 'hist', 'again:' .. job.kind .. '|count', 1)
    requeue(job, now, 'errors', 0, 'losses', 0, 'input', others and 1 or 0)
    if job.ties then
        links.need_blobs(id, '+inf')
        groups.revive(id, true)
        tiles.next_round(id)
    end
end

-- Puts the first message of a job from recreate() into the outbox. waits: it comes after other jobs.
function t.enter_outbox(job, packed, waits, now)
    local id = job.id
    if waits then
        call('SET', 'in:' .. id, packed)
    else
        copies.keep(id, packed)
    end
    requeue(job, now, 'input', waits and 1 or 0)
    call('SET', 'ob:' .. id, packed)
    outbox_entries.add(id, now)
end

-- Makes a tile pending. A tile that has ended starts anew, with only its fence; a live one stays counted.
function t.create_tile(id, kind, now, ...)
    local key, old = 'job:' .. id, t.read(id)
    local is_live = old.state and not is_end(old.state)
    if is_live then
        call('HDEL', key, 'owner', 'lease', 'started')
    elseif old.state then
        call('DEL', key)
        call('HINCRBY', 'count', old.state .. ':' .. kind, -1)
        call('HINCRBY', 'hist', 'undone:' .. kind .. '|' .. old.state, 1) -- for millrace_jobs_ended_total
        call('HINCRBY', 'count', 'accepted:' .. kind, -1)
        call('ZREM', 'listed:' .. kind, id)
    end
    call('HSET', key, 'state', 'pending', 'kind', kind, 'created', now, 'ties', 1, ...)
    if old.fence then
        call('HSET', key, 'fence', old.fence)
    end
    t.index(id, kind, now, false)
    if not is_live then
        t.count(id, kind, now, nil, true)
    end
end

-- ---- after Redis has lost data ----

-- Rebuilds and counts a lost record from `b`, the decoded `born`. The job is pending, or in-progress if
-- a score in ix: is given. The mark `pulled` survives. Returns the record's `ties` and `placed`.
function t.recreate(id, b, score)
    local key = 'job:' .. id
    call('HSET', key, 'state', score and 'in-progress' or 'pending', 'kind', b.kind, 'created', b.created,
         'max', b.max, 'attempt', b.attempt, 'errors', b.errors or 0)
    if b.deadline > 0 then
        call('HSET', key, 'deadline', b.deadline)
        call('ZADD', 'deadlines', b.deadline, id)
    end
    job_records.restore_key(id, b)
    if b.sender then
        call('HSET', key, 'sender', b.sender)
    end
    local option_ties = b.options and not b.parent and job_records.save_options(key, b.options)
    t.count(id, b.kind, math.min(b.created, (clock()))) -- a foreign producer may claim any time
    if b.created > now_ms() then
        removed.note_repeat(id, b.created)
    end
    local ties = b.refs and links.add_blobs(id, b.refs, '+inf') or option_ties
    ties = b.parent and tiles.restore_tile(id, b) or ties
    ties = b.group and groups.restore_member(id, b.group) or ties
    if option_ties then
        links.need_predecessors(id, '+inf')
    end
    local placed = b.kind == 'run' and b.options and b.options.pool or b.placed
    placed = placed ~= 'default' and placed
    if placed then
        call('HSET', key, 'placed', placed)
    end
    t.index(id, b.kind, score or b.created, ties, placed)
    return ties, placed
end

-- Brings the record to where the lost claim had left it.
function t.restore_claim(job, fence, born, wins)
    local id, key, b = job.id, 'job:' .. job.id, cjson.decode(born)
    if not job.state then
        b.is_replay = wins
        t.recreate(id, b, RUNNING + b.started)
    else
        tiles.fill_in(id, born)
        if job.state == 'failed' then
            call('HINCRBY', 'count', 'failed:' .. job.kind, -1)
            call('HINCRBY', 'hist', 'undone:' .. job.kind .. '|failed', 1)
            call('ZREM', 'listed:' .. job.kind, id)
            call('HDEL', key, 'expires')
            unfetched.withdraw(id)
            if job.ties then
                groups.revive(id)
            end
        end
        copies.keep(id, not b.parent and call('GET', 'in:' .. id))
        kept_inputs.drop(id)
        t.claim(id, job.kind, job.state, job.ties, job.placed, b.started, 'attempt', b.attempt, 'input', 0)
        if b.options and b.options.memory_max then -- the job's growth may be lost, too
            work_queues.restore_growth(id, b)
        end
    end
    call('HSET', key, 'fence', fence, 'owner', b.owner, 'copy', b.copy, 'started', b.started, 'lease', 0)
    if b.guard then
        call('HSET', key, 'guard', b.guard)
    end
end

return t
