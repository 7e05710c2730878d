#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- tasks{retention, kept_max, task, inline_max}: runs one step of a background task over many jobs. A script blocks
-- Redis, so a step takes a millisecond or two. The cursor is in Redis, so any gateway can run the next step. A gateway
-- continues a task by naming it; with '', it gets a task that has been idle for HELD_MS. inline_max: the largest message
-- body that workers accept. Returns ok{has_more, last_id}: the task, or '' if there was none.
--
--   migrate       brings the data of an older format to the current one (migration.lua)
--   cancel:GROUP  cancels a group's live members, and those that are still being submitted
--   act:ID        a bulk operation (bulk.lua)
--   look          checks jobs that wait for others, and publishes those that may start
--   expire        fails jobs whose deadline has passed, unless claim.lua is first
--
-- Each call also renews or releases some records that are kept for other jobs or by their group (needs.lua). While more
-- of those are due and there is no task, last_id is `needed`.
local HELD_MS, FULL_MS = 5000, 10000
local CANCEL_STEP, EXPIRE_STEP, BULK_STEP, BULK_SCAN = 100, 100, 100, 1000
local CHECK_STEP, NEEDED_STEP, REPLACE_STEP = 50, 100, 20
local JOINED_JOBS, JOINED_BYTES = 1000, tonumber(request.inline_max) -- limits for joining here; join.lua does the rest
local RESULTS_PER_CHECK, BYTES_PER_CHECK = 20, 262144 -- so many results, or bytes, cost as much as one check
local KNOWN_US = 3600000000 -- after a loss of data, jobs are restored within this time or never
local SETTLED_US = 60000000 -- in a younger epoch, a job whose claim was lost may still be running
local now, us = clock()
local steps = {} -- by the first word of a task's id; each returns whether there is more to do

-- ---- migrate ----

function steps.migrate()
    local excess, maxmemory = memory_excess(1)
    if maxmemory > 0 and excess > 0 then
        call('ZADD', 'works', now + FULL_MS, 'migrate')
        return false
    end
    return migration.continue()
end

-- ---- cancel ----

-- Spares the members that a client has retried since the group was cancelled. `key` holds the cursor.
local function cancel_unless_retried(key, group)
    local live, at = 'set-live:' .. group, call('HMGET', key, 'score', 'id')
    local rank = zset_ranks.rank_after(live, at[1], at[2])
    local members = call('ZRANGE', live, rank, rank + CANCEL_STEP - 1, 'WITHSCORES')
    for i = 1, #members, 2 do
        if call('HEXISTS', 'job:' .. members[i], 'again') == 1 then
            call('HSET', key, 'score', members[i + 1], 'id', members[i])
        else
            transition.cancel(transition.read(members[i]), request.retention)
        end
    end
    return #members == 2 * CANCEL_STEP
end

function steps.cancel(key, group)
    local has_more
    if call('HEXISTS', 'set:' .. group, 'deleted') == 1 then
        has_more = transition.cancel_members(group, CANCEL_STEP, request.retention)
    else
        has_more = cancel_unless_retried(key, group)
    end
    if not has_more then
        groups.cancel_again(group)
    end
    return has_more
end

-- ---- bulk operations ----

-- The verbs of bulk operations. Each returns true if it was (or would be) applied to the job, false if the job refuses
-- it, and nil if it does not concern the job. parent: the id of a tile's parent. change: for replace.lua.
local FORGOTTEN_MS = 120000
local verbs = {}

function verbs.retry(job, parent, is_dry, change)
    if job.state ~= 'failed' or parent or call('HEXISTS', 'job:' .. job.id, 'replaced-by') == 1 then
        return nil
    elseif call('EXISTS', 'in:' .. job.id) == 0 then
        return false
    elseif change and change.not_owner and job.kind == 'run' and in_place.is_message(call('GET', 'in:' .. job.id)) then
        return false, change.not_owner, true
    elseif not is_dry then
        transition.retry(job, repin(job.id, call('GET', 'in:' .. job.id)), now, now)
        publish('millrace:outbox', '')
    end
    return true
end

function verbs.replace(job, parent, is_dry, change)
    if parent then
        return nil
    end
    return replace(job, change, is_dry, request.retention)
end

function verbs.cancel(job, parent, is_dry)
    if is_end(job.state) or parent then
        return nil
    elseif not is_dry then
        transition.cancel(job, request.retention)
    end
    return true
end

-- Queues the job's result and uploaded blobs for deletion. A tile's result belongs to its parent.
local function spend_blobs(id)
    local names = table.concat(fetched.blobs_of(id), ' ') .. ' ' .. (call('HGET', 'job:' .. id, 'own') or '')
    for name in string.gmatch(names, '%S+') do
        call('ZADD', 'spent', now, name)
    end
end

-- Deletes an ended job and its result, unless others need it. A tile is deleted only if its parent cannot need it
-- again.
function verbs.forget(job, parent, is_dry)
    local id, parent_state = job.id, parent and call('HGET', 'job:' .. parent, 'state')
    if not is_end(job.state) or parent_state and parent_state ~= 'completed' and parent_state ~= 'cancelled' then
        return nil
    elseif job.state == 'completed' and needs.record_till(id) > 0 then
        return false
    elseif is_dry then
        return true
    end
    fetched.release(id)
    if not parent then
        spend_blobs(id)
    end
    if job.ties then
        links.need_blobs(id, nil)
    end
    if job.idem and call('GET', 'idem:' .. job.idem) == id then
        call('DEL', 'idem:' .. job.idem)
    end
    if unfetched.withdraw(id) then
        needs.set(id, unfetched.rerun_names(call('HGET', 'job:' .. id, 'blobs')), nil)
    end
    kept_inputs.drop(id)
    call('ZREM', 'done:' .. job.kind, id)
    call('ZREM', 'fetched', id)
    fetched.unmark(id)
    call('ZADD', 'quota:kept:' .. (call('HGET', 'job:' .. id, 'sender') or ''), 'XX', 0, id)
    call('DEL', 'job:' .. id, 'out:' .. id, 'group:' .. id, 'sealed:' .. id)
    job_lists.unlist({id}, true)
    call('HSET', 'job:' .. id, 'forgotten', 1) -- otherwise a late bundle would take the job for new
    call('PEXPIRE', 'job:' .. id, FORGOTTEN_MS)
    return true
end

function steps.act(_, subject)
    local key = 'act:' .. subject
    local a = call('HMGET', key, 'verb', 'filter', 'dry', 'score', 'last', 'ended')
    if not a[1] or a[6] then
        return false -- the operation has expired or ended
    end
    local filter = cjson.decode(a[2])
    local change = filter.change
    filter.change = nil
    local page = find(filter, a[1] == 'replace' and REPLACE_STEP or BULK_STEP, BULK_SCAN, tonumber(a[4]), a[5])
    local counts = {[true] = 0, [false] = 0}
    for _, id in ipairs(page.ids) do
        local job = transition.read(id)
        local parent = job.ties and call('HGET', 'job:' .. id, 'parent')
        local done, reason, is_not_owner = verbs[a[1]](job, parent, a[3] == '1', change)
        if done ~= nil then
            counts[done] = counts[done] + 1
        end
        if reason then
            call('HSET', key, 'reason', reason, 'not-owner', is_not_owner and 1 or 0)
        end
    end
    call('HINCRBY', key, 'jobs', counts[true])
    call('HINCRBY', key, 'refused', counts[false])
    call('HSET', key, 'score', string.format('%.0f', page.score), 'last', page.last)
    if not page.has_more then
        call('HSET', key, 'ended', 1, 'filter', '{"job":"none"}') -- the variables of a change may be secrets
    end
    return page.has_more
end

-- ---- expire ----

local function expire(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'deadline', 'parent')
    if (r[1] == 'pending' or r[1] == 'retrying') and r[2] and tonumber(r[2]) <= now and not r[3] then
        transition.fail(transition.read(id), now, request.retention, 'expired', 'the deadline passed before the job ran')
    end
end

function steps.expire()
    local ids = call('ZRANGEBYSCORE', 'deadlines', '-inf', now, 'LIMIT', 0, EXPIRE_STEP)
    for _, id in ipairs(ids) do
        expire(id)
        call('ZREM', 'deadlines', id)
    end
    return #ids == EXPIRE_STEP
end

-- ---- needed ----

local REVIEW_MS = math.min(request.retention / 2, 600000) -- renews the TTL of a record that is needed
local RENEW_MS = 86400000
local reviewed = 0 -- jobs in this step

local function review_job(id)
    local key = 'job:' .. id
    local r = call('HMGET', key, 'expires', 'sender')
    reviewed = reviewed + 1
    fetched.release(id)
    needs.keep_job(id)
    if r[1] and r[2] then -- makes quota.lua read the new TTL
        call('ZADD', 'quota:kept:' .. r[2], 'XX', 0, id)
    end
end

-- Reviews the next ended members. Starts over when they are to be kept until another time, and after RENEW_MS.
-- Returns whether it has reached the last member.
local function review_members(group)
    local key, s = 'work:needed:' .. group, call('HMGET', 'set:' .. group, 'members-kept', 'retain')
    local till = needs.till('result-' .. group) .. (s[2] and ' ' .. needs.retained_till(group) or '')
    if not s[1] and not s[2] then
        return true
    elseif call('HGET', key, 'till') ~= till then
        call('HSET', key, 'till', till, 'at', '0')
        call('PEXPIRE', key, RENEW_MS)
    end
    local ends = call('XRANGE', 'set-ends:' .. group, '(' .. call('HGET', key, 'at'), '+', 'COUNT', NEEDED_STEP)
    for _, entry in ipairs(ends) do
        review_job(entry[2][2])
    end
    if #ends > 0 then
        call('HSET', key, 'at', ends[#ends][1])
    end
    return #ends < NEEDED_STEP
end

local function review(id)
    review_job(id)
    if not review_members(id) then
        return call('ZADD', 'work:needed', now, id) -- after the others that are due
    end
    needs.keep_group(id)
    if call('EXISTS', 'blob:result-' .. id, 'blob:end-' .. id) == 0 and needs.retained_till(id) <= now then
        call('ZREM', 'work:needed', id)
        call('DEL', 'work:needed:' .. id)
        call('HDEL', 'set:' .. id, 'members-kept')
    else
        local till = needs.till('result-' .. id)
        call('ZADD', 'work:needed', math.min(now + REVIEW_MS, till > 0 and till + 1 or math.huge), id)
    end
end

local function review_due()
    for _, id in ipairs(call('ZRANGEBYSCORE', 'work:needed', '-inf', now, 'LIMIT', 0, NEEDED_STEP)) do
        if reviewed < NEEDED_STEP then
            review(id)
        end
    end
end

-- ---- jobs that wait for others ----

local checked = 0 -- in this step

-- Returns the state of a job or group (live, completed, failed or cancelled) and its key; nil if it is unknown.
local function state_of(id)
    local state = call('HGET', 'job:' .. id, 'state')
    if state and state ~= 'unconfirmed' then
        return is_end(state) and state or 'live', 'job:' .. id
    end
    local key = 'set:' .. id
    local s = call('HMGET', key, 'created', 'remade', 'failed', 'cancelled-jobs')
    if not s[1] or s[2] then
        return nil
    elseif groups.state(id) ~= 'ended' then
        return 'live', key
    end
    return (tonumber(s[3]) or 0) + (tonumber(s[4]) or 0) > 0 and 'failed' or 'completed', key
end

-- Has the job `id` checked when `other` ends.
local function await(other, key, id)
    call('ZADD', 'after:' .. other, 0, id)
    call('PEXPIRE', 'after:' .. other, 3600000) -- the job's message returns sooner, which renews this
    call('HSET', key, 'awaited', 1)
    if string.find(key, '^job:') then
        call('HSET', key, 'ties', 1)
    end
end

local function fail_after(id, other, what)
    local job = transition.read(id)
    job.ties = '1'
    call('HDEL', 'job:' .. id, 'waits')
    transition.fail(job, now, request.retention, 'after-failed', 'it was to come after ' .. other .. ', which ' .. what,
                    call('GET', 'in:' .. id), request.kept_max)
end

-- Returns a group's members in the order of their submits; stops soon after JOINED_JOBS.
local function members_of(group)
    local members, created, from = {}, {}, '-'
    repeat
        local ends = call('XRANGE', 'set-ends:' .. group, from, '+', 'COUNT', JOINED_JOBS)
        for _, entry in ipairs(ends) do
            local id = entry[2][2]
            if not created[id] and not groups.is_replaced(group, id) then -- a retried member has several ends
                created[id] = tonumber(call('ZSCORE', 'jobs', id) or 0)
                members[#members + 1] = id
            end
            from = '(' .. entry[1]
        end
    until #ends < JOINED_JOBS or #members > JOINED_JOBS
    table.sort(members, function(a, b)
        return created[a] < created[b] or created[a] == created[b] and a < b
    end)
    return members
end

-- Returns these jobs, with each group replaced by its members; stops soon after JOINED_JOBS.
local function jobs_of(ids)
    local jobs = {}
    for id in string.gmatch(ids, '[^,]+') do
        local members = #jobs <= JOINED_JOBS and members_of(id) or {}
        for _, job in ipairs((members[1] or call('EXISTS', 'set:' .. id) == 1) and members or {id}) do
            jobs[#jobs + 1] = job
        end
    end
    return jobs
end

-- Returns the message with this blob as its body. Blobs that it already names, such as a program, keep their indexes.
local function with_blob(packed, name, bytes)
    local refs = cjson.decode(messages.fields(packed).input or '{}')
    refs.blobs = refs.blobs or {}
    refs.body, refs.size = #refs.blobs, tonumber(bytes)
    table.insert(refs.blobs, name)
    return messages.with(packed, {input = cjson.encode(refs)}, '')
end

-- Returns the message with the results of `ids` as its input: a single result's blob, all results as its body, or the
-- blob in which a gateway has joined them. Returns nil if a join is needed first; or nil, an id and a reason on
-- failure.
local function with_results(id, packed, ids)
    local joined, problem = unpack(call('HMGET', 'job:' .. id, 'joined', 'join-error'))
    call('HDEL', 'job:' .. id, 'joined', 'join-error')
    if problem then
        return nil, string.match(problem, '^(%S+) (.*)$')
    end
    for other in string.gmatch(ids, '[^,]+') do
        if groups.is_incomplete(other) then
            return nil, other, 'may lack jobs: Redis lost the group, or it expired. Submit them again in a new group'
        end
    end
    joined = joined and cjson.decode(joined)
    local jobs, texts = joined and {} or jobs_of(ids), {}
    local blob, bytes = joined and joined.blobs[1], joined and joined.size or 0
    checked = checked + #jobs / RESULTS_PER_CHECK
    for i, other in ipairs(jobs) do
        local result, why = job_results.result_of(other)
        if not result then
            return nil, other, why
        end
        bytes = bytes + result.bytes
        if result.blob and #jobs == 1 then
            blob = result.blob
            links.add_blobs(id, cjson.encode({blobs = {blob}}), '+inf')
        elseif result.blob or bytes > JOINED_BYTES or #jobs > JOINED_JOBS then
            return nil
        end
        texts[i] = result.text
    end
    if not blob or bytes == 0 then -- workers refuse an empty blob, even for kinds that accept an empty body
        checked = checked + bytes / BYTES_PER_CHECK
        return messages.with(packed, {}, table.concat(texts))
    end
    -- A foreign producer may have written anything into `input`. The worker then rejects the unchanged message.
    local is_readable, changed = pcall(with_blob, packed, blob, bytes)
    return is_readable and changed or packed
end

-- Publishes a job that no longer waits. Its message loses `after`, so that it goes to the work queue.
local function release(id)
    local packed = call('GET', 'in:' .. id)
    if not packed then
        return -- Redis lost the message; a copy returns from the delay queue
    end
    local key = 'job:' .. id
    local sources = call('HGET', key, 'result_of')
    if sources then
        local other, why
        packed, other, why = with_results(id, packed, sources)
        if why then
            return fail_after(id, other, why)
        elseif not packed then
            return call('ZADD', 'joins', 'NX', now, id)
        end
    end
    packed = messages.with(packed, {after = false})
    outbox_entries.drop(id)
    call('MSET', 'in:' .. id, packed, 'ob:' .. id, packed)
    if call('HEXISTS', key, 'message') == 1 then
        call('HSET', key, 'message', packed)
    end
    call('HDEL', key, 'waits')
    call('HSET', key, 'queued', now)
    outbox_entries.add(id, now)
    local kind, placed = unpack(call('HMGET', key, 'kind', 'placed'))
    transition.index(id, kind, now, '1', placed)
    publish('millrace:outbox', '')
end

local function check_job(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'waits', 'after_any')
    local left = {}
    checked = checked + 1
    if r[1] ~= 'pending' or not r[2] then
        return
    end
    links.need_predecessors(id, '+inf') -- a record stored by release 0.2.0 lacks these
    for other in string.gmatch(r[2], '[^,]+') do
        local how, key = state_of(other)
        if how == 'live' then
            await(other, key, id)
            left[#left + 1] = other
        elseif not how and us - this_call.epoch < KNOWN_US then
            left[#left + 1] = other
        elseif how ~= 'completed' and r[3] ~= '1' then
            return fail_after(id, other, how == 'cancelled' and 'was cancelled' or how and 'has failed' or
                'is not known any more')
        end
    end
    if #left > 0 then
        call('HSET', 'job:' .. id, 'waits', table.concat(left, ','))
    else
        release(id)
    end
end

-- Checks the jobs that wait for `ended`, a job or group.
local function check_waiters(entry, ended)
    for _, id in ipairs(call('ZRANGE', entry, 0, CHECK_STEP - 1)) do
        if checked >= CHECK_STEP then
            break
        end
        call('ZREM', entry, id)
        check_job(id)
    end
    if call('EXISTS', entry) == 0 or state_of(ended) == 'live' then -- a client may have retried it
        call('ZREM', 'looks', entry)
    end
end

function steps.look()
    for _, entry in ipairs(call('ZRANGE', 'looks', 0, CHECK_STEP - 1)) do
        local ended = string.match(entry, '^after:(.*)$')
        if checked >= CHECK_STEP then
            break
        elseif ended then
            check_waiters(entry, ended)
        else
            call('ZREM', 'looks', entry)
            check_job(entry)
        end
    end
    return call('EXISTS', 'looks') == 1
end

-- ---- choosing the task ----

review_due()
local named = request.task ~= '' and request.task
if named and not call('ZSCORE', 'works', named) then
    return {'ok', last_id = named} -- another gateway has finished the task
end
local id = named or call('EXISTS', 'looks') == 1 and 'look' or
    call('ZRANGEBYSCORE', 'works', '-inf', now, 'LIMIT', 0, 1)[1]
if not id and us - this_call.epoch > SETTLED_US and call('ZCOUNT', 'deadlines', '-inf', now) > 0 then
    id = 'expire'
end
if not id then
    return {'ok', last_id = call('ZCOUNT', 'work:needed', '-inf', now) > 0 and 'needed' or ''}
end
local key, what, subject = 'work:' .. id, string.match(id, '^([^:]*):?(.*)$')
call('ZADD', 'works', now + HELD_MS, id)
if steps[what](key, subject) then
    return {'ok', has_more = true, last_id = id}
end
call('DEL', key)
if call('ZSCORE', 'works', id) == string.format('%.0f', now + HELD_MS) then
    call('ZREM', 'works', id)
end
return {'ok', last_id = id}
