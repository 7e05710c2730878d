#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- lost - publishes jobs again whose message may be lost. docs/internals/delivery.md has the rules.
--
-- lost(epoch, 'look', queue, counted): finds the suspects of a work queue. counted: JSON of what the broker has said:
--   kind, took_ms   the queue's kind; how long ago the count began
--   lanes           lane, singles and bundles: the ready messages of each lane that has any
--   due             the ready messages of millrace.due
--   is_empty        all queues of the kind have answered, and have no message
--   jobs_max        how many jobs those queues and the delay queues can hold messages of; absent if one has not answered
-- lost(epoch, 'settle', queue, retention, outbox_max): one step through the jobs that were suspects twice.
-- lost(epoch, 'restore', id[, packed]): the message from a blob that `settle` has named; none: the blob is unreadable.
--
-- Each returns ok and JSON: has_more (call `settle`), the lists of ids `again` and `failed`, and `blobs`, a list of id,
-- name and bytes.
--
--   work:lost:QUEUE   hash that all gateways share. It expires if none of them looks for a minute
--     epoch, looked   of the last look
--     since, till     a look at `since` suspected the pending jobs that were enqueued until `till`
--     shown, missing  that time, if the last look suspected them too; and how many jobs it missed
--     upto, left, score, id   the pending jobs to settle: their latest time, their number, and a cursor in ix:
--     orphans         the jobs in progress to settle, space-separated
--     last, stepped   the last job that a step has put into the outbox; when the last step was
--     blocked         a look found that step still unconfirmed; the next one needs a new count
--     idle            since when no queue and no worker was seen with a message of the kind
--     enough          the queue has enough messages for its late retries (overdue.lua)
--     running, waiting, pruned   ranks at which the scans continue; woken: when that of waiting jobs last began
--   job:ID            also suspect, suspect-at: `FENCE LEASE` of a suspect in progress, and since when it is one;
--                     sent, sent-at: how often and when the job was published again; unread: failed reads of its copy
local LOOK_MS, STATE_MS = 4000, 60000
local PENDING_MS, RECHECK_MS, WAIT_MAX_MS = 15000, 30000, 3600000
local LONG_MS = 60000 -- a job whose lease ended so long ago should have been taken over
local IDLE_MS = 600000
local WAKE_MS = 600000 -- well within the hour after which after:ID expires
local PASSED_MS = 32000 -- the longest delay of unfit.lua
local SCAN_JOBS, STEP_JOBS, STEP_BYTES, READS_MAX = 2000, 250, 2097152, 3
local now, queue = clock(), ARGV[3]
local index, key = 'ix:' .. queue, 'work:lost:' .. queue
local answer = {again = {}, failed = {}, blobs = {}}
local s = {} -- the hash `key`

local function read_state()
    local fields = call('HGET', key, 'epoch') == ARGV[1] and call('HGETALL', key) or {}
    for i = 1, #fields, 2 do
        s[fields[i]] = tonumber(fields[i + 1]) or fields[i + 1]
    end
end

local function write_state()
    call('DEL', key)
    if s.looked then
        local fields = {}
        s.epoch = ARGV[1]
        for name, value in pairs(s) do
            fields[#fields + 1], fields[#fields + 2] = name, value
        end
        call('HSET', key, unpack(fields))
        call('PEXPIREAT', key, s.looked + STATE_MS)
    end
end

-- Returns the next ids of a scan through these scores, which goes round. s[cursor] is nil after its last part.
local function scan(cursor, low, high)
    local first, last = call('ZCOUNT', index, '-inf', low - 1), call('ZCOUNT', index, '-inf', high) - 1
    local from = first + (s[cursor] or 0)
    s[cursor] = from + SCAN_JOBS <= last and from + SCAN_JOBS - first or nil
    return from <= last and call('ZRANGE', index, from, math.min(last, from + SCAN_JOBS - 1)) or {}
end

local function is_step_unconfirmed()
    return s.last and call('ZSCORE', 'outbox', s.last)
end

-- ---- look ----

-- Returns the jobs that workers hold of this queue, and whether they hold or pass on any of its kind.
local function ask_workers(kind)
    local held, is_busy, queues = 0, false, work_queues.all(kind)
    for _, name in ipairs(call('ZRANGEBYSCORE', 'workers', now - BEAT_MS, '+inf')) do
        local is_json, w = pcall(cjson.decode, call('GET', 'worker:' .. name) or '')
        local reports = is_json and type(w) == 'table' and type(w.queues) == 'table' and w.queues
        is_busy = is_busy or is_json and not reports -- a foreign worker may hold anything
        for _, each in ipairs(queues) do
            local count = reports and type(reports[each]) == 'table' and tonumber(reports[each].held) or 0
            held, is_busy = held + (each == queue and count or 0), is_busy or count > 0
        end
    end
    for _, each in ipairs(queues) do
        is_busy = is_busy or enqueued.has_noted_since(each, s.looked or now)
    end
    return held, is_busy
end

-- A job that waits for others needs no message until it starts. But the returns of its first one renew after:ID.
local function wake_waiting()
    if s.waiting or now - (s.woken or 0) >= WAKE_MS then
        s.woken = s.waiting and s.woken or now
        for _, id in ipairs(scan('waiting', RUNNING - 1, RUNNING - 1)) do
            call('ZADD', 'looks', 'NX', now, id)
        end
    end
end

-- Returns the jobs in progress that have long been without an owner. A parent's fence is the time of its last visit.
local function find_orphans()
    local orphans = {}
    for _, id in ipairs(scan('running', RUNNING, RUNNING + now - LONG_MS)) do
        local r = call('HMGET', 'job:' .. id, 'fence', 'lease', 'suspect', 'suspect-at', 'sent-at', 'awaited-at')
        local at = math.max(r[2] or 0, (r[1] or 0) / 1000, r[5] or 0, r[6] or 0)
        local mark = (r[1] or '') .. ' ' .. (r[2] or '')
        if at <= now - LONG_MS and not call('ZSCORE', 'outbox', id) then
            orphans[#orphans + 1] = {id = id, at = at, mark = mark, since = r[3] == mark and tonumber(r[4])}
        end
    end
    return orphans
end

local function suspect_orphans(orphans, missing_from)
    local twice, oldest = {}, now
    for _, job in ipairs(orphans) do
        oldest = math.min(oldest, job.at)
    end
    local are_missing = missing_from(oldest + PASSED_MS) + #orphans > 0 -- a message may have been delayed first
    for _, job in ipairs(orphans) do
        if not are_missing then
            call('HDEL', 'job:' .. job.id, 'suspect', 'suspect-at')
        elseif not job.since then
            call('HSET', 'job:' .. job.id, 'suspect', job.mark, 'suspect-at', now)
        elseif now - job.since >= RECHECK_MS then
            twice[#twice + 1] = job.id
        end
    end
    s.orphans = twice[1] and table.concat(twice, ' ')
end

local function suspect_pending(missing, latest)
    local till = missing > 0 and enqueued.time_at(queue, missing, math.min(latest, now - PENDING_MS)) or nil
    till = till and enqueued.count(queue, till) > 0 and till or nil
    s.shown, s.missing = till and s.till and math.min(till, s.till), missing
    if not s.since or now - s.since >= RECHECK_MS then
        if s.shown then
            s.upto, s.left, s.score, s.id, s.stepped = s.shown, missing, nil, nil, now
        end
        s.since, s.till = till and now, till
    end
end

local function judge(counted)
    local orphans = find_orphans()
    local late = call('ZRANGEBYSCORE', index, WAITING, WAITING + now - PENDING_MS, 'WITHSCORES', 'LIMIT', 0, 1)[2]
    if not orphans[1] and not late and call('ZCOUNT', index, '-inf', now - PENDING_MS) == 0 or
        call('HEXISTS', 'paused', counted.kind) == 1 then
        s = {running = s.running, waiting = s.waiting, woken = s.woken, pruned = s.pruned}
        return
    end
    local held, is_busy = ask_workers(counted.kind)
    local missing_from = shortfall(queue, counted, held, now)
    s.idle = counted.is_empty and not is_busy and (s.idle or now) or nil
    s.enough = late and missing_from(late - WAITING) + call('ZCOUNT', index, WAITING, WAITING + now - PENDING_MS) <= 0
        and 1 or nil
    suspect_orphans(orphans, missing_from)
    if not s.upto then
        suspect_pending(missing_from(0))
    elseif s.blocked then -- the queue may be back with all its messages
        s.left = math.min(s.left, (missing_from(0)))
    end
    s.blocked = is_step_unconfirmed() and now - s.stepped >= LOOK_MS and 1 or nil
end

local function has_old_jobs()
    return call('ZCOUNT', index, '-inf', now - PENDING_MS) + call('ZCOUNT', index, RUNNING - 1, RUNNING + now - LONG_MS) +
        call('ZCOUNT', index, WAITING, WAITING + now - PENDING_MS) > 0
end

local function look(counted)
    if queue == counted.kind then
        removed.observe(counted)
    end
    if s.stepped and now - s.stepped >= RECHECK_MS then -- the broker takes nothing, so the suspicion is out of date
        s.upto, s.last, s.stepped = nil, nil, nil
    end
    if not has_old_jobs() then
        s = {} -- so that an idle fleet writes nothing
    elseif math.abs(now - (s.looked or 0)) >= LOOK_MS then
        wake_waiting()
        judge(counted)
        s.looked = now
    end
end

-- ---- settle ----

local function put_in_outbox(id, packed)
    call('SET', 'ob:' .. id, packed)
    outbox_entries.add(id, now)
    table.insert(answer.again, id)
end

-- Returns the bytes of the job's new message, or nil if nothing is left to make one from.
local function send_again(id, parent, number)
    local packed, blob, bytes = copies.message_of(id)
    if parent and call('HEXISTS', 'group:' .. parent, 'front') == 1 then
        tiles.send(parent, number, now)
        call('HSET', 'job:' .. id, 'resent', now)
        table.insert(answer.again, id)
    elseif packed then
        put_in_outbox(id, packed)
    elseif blob then
        table.insert(answer.blobs, {id = id, name = blob, bytes = bytes})
    else
        return nil
    end
    call('HINCRBY', 'job:' .. id, 'sent', 1)
    call('HSET', 'job:' .. id, 'sent-at', now)
    call('HDEL', 'job:' .. id, 'suspect', 'suspect-at')
    enqueued.note(id, now)
    s.last = id
    return bytes or call('STRLEN', 'ob:' .. id)
end

-- at: since when the job waits; nil for one in progress. Returns the bytes that it adds to the outbox.
local function settle_job(id, at)
    local state, ties, parent, number, sent, sent_at, suspect_at = unpack(call('HMGET', 'job:' .. id,
        'state', 'ties', 'parent', 'member', 'sent', 'sent-at', 'suspect-at'))
    if state ~= (at and 'pending' or 'in-progress') or
        sent_at and now - sent_at < math.min(WAIT_MAX_MS, RECHECK_MS * 2 ^ sent) then
        return 0
    elseif ties and tiles.is_abandoned(id) then
        transition.cancel(transition.read(id), ARGV[4])
        return 0
    end
    local bytes = send_again(id, parent, number)
    -- A tile without its parent's data waits for the parent's next visit.
    if not bytes and not parent and s.idle and s.looked - math.max(s.idle, at or suspect_at) >= IDLE_MS and
        (at or not in_place.may_still_run(id, now)) then
        transition.fail(transition.read(id), now, ARGV[4], 'message-lost',
                        'no queue and no worker has its message any more, and its input was only there; ' ..
                            'submit the job again')
        table.insert(answer.failed, id)
    end
    return bytes or 0
end

local function settle_orphans(room)
    local rest, count = {}, 0
    for id in string.gmatch(s.orphans, '%S+') do
        count = count + 1
        if room <= 0 or count > STEP_JOBS then
            rest[#rest + 1] = id
        elseif enqueued.is_suspect(queue, id) and not call('ZSCORE', 'outbox', id) then
            room = room - settle_job(id)
        end
    end
    s.orphans = rest[1] and table.concat(rest, ' ')
end

local function settle_pending(room)
    local rank = zset_ranks.rank_after(index, s.score, s.id)
    local entries = call('ZRANGE', index, rank, rank + STEP_JOBS - 1, 'WITHSCORES')
    for i = 1, 2 * STEP_JOBS, 2 do
        local id, score = entries[i], tonumber(entries[i + 1])
        if not id or score > s.upto or s.left <= 0 then
            s.upto = nil
            return
        elseif room <= 0 then
            return
        end
        local at = enqueued.time_of(queue, id)
        if at and at <= s.upto and not call('ZSCORE', 'outbox', id) then
            room, s.left = room - settle_job(id, at), s.left - 1
        end
        s.score, s.id = score, id
    end
end

-- A step waits for the messages of the last one: a queue without a leader seems empty, and confirms none. Half of the
-- outbox is left to new jobs, but an empty one always takes a message. Returns whether it took a step.
local function settle(outbox_max)
    local room = math.min(STEP_BYTES, outbox_max / 2 + 1 - (call('GET', 'outbox:bytes') or 0))
    if room <= 0 or s.blocked or is_step_unconfirmed() then
        return false
    elseif s.orphans then
        settle_orphans(room)
    elseif s.upto then
        settle_pending(room)
    end
    s.stepped = now
    return true
end

-- A read may fail for a passing reason, so a blob is given up only after several in a row.
local function restore(id, packed)
    local state = call('HGET', 'job:' .. id, 'state')
    if packed and state and not is_end(state) and not call('ZSCORE', 'outbox', id) then
        put_in_outbox(id, packed)
        call('HDEL', 'job:' .. id, 'unread')
    elseif not packed and state and call('HINCRBY', 'job:' .. id, 'unread', 1) >= READS_MAX then
        copies.remove({id})
    end
end

if ARGV[2] == 'restore' then
    restore(ARGV[3], ARGV[4])
else
    read_state()
    s.pruned, answer.has_more = enqueued.prune(queue, s.pruned or 0)
    if ARGV[2] == 'look' then
        look(cjson.decode(ARGV[4]))
        write_state()
    elseif settle(ARGV[5]) or answer.has_more then -- a step that only waits must not cost a sync
        write_state()
    end
    answer.has_more = answer.has_more or not s.blocked and (s.upto ~= nil or s.orphans ~= nil)
end
return {'ok', cjson.encode(answer)}
