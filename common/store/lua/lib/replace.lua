-- SPDX-License-Identifier: Apache-2.0
-- uses: groups transition
-- replace.lua - replaces a `run` job that has not completed with a new job that has another program.
--
-- replace(job, change, is_dry, retention) returns true if it did (or would do) that, false if the job refuses it, and
-- nil if it does not concern the job. The fields of `change`:
--   act            id of the bulk operation
--   program, blob  id of the program, and the name of its blob
--   sender         whose jobs may be replaced; environments: the set of those that this sender may use
--   has_quota      quota.lua counts this sender's jobs
--
-- The job gets a new id, because copies of the old message may still be queued, and must not run. The id follows from
-- the old one and the act, so a replay creates no second job. It differs only in its last digits, and `created` stays,
-- so the new job has the old one's place in the order of submits.
--
--   job:ID   also act: the operation that has created the job
replace = function(job, change, is_dry, retention)
    local PARAMS_KEPT = 4096 -- as in calls_gateway.c
    local PYTHON_RUNNER = 'millrace_call.py' -- a Python call needs the program that its client has built
    -- The texts of a packed message (common/job/msg.c) that are copied, but are no options; and those that are not copied.
    local FIXED = {kind = true, content_type = true, copy = true, traceparent = true, group = true, sender = true}
    local DROPPED = {id = true, idempotency = true, digest = true, params = true, input = true}

    local function params_with_program(params)
        local member = '"program":"' .. change.program .. '"'
        local changed, count = string.gsub(params, '"program":"%x+"', member, 1)
        local front = string.match(params, '^{"job%.output":1,') or '{' -- PARAMS_OUTPUT_MARK stays first
        return count == 1 and changed or front .. member .. ',' .. string.sub(params, #front + 1)
    end

    -- As msg_shown_params, but a foreign producer may have written the members in any order.
    local function without_variables(params)
        local members = cjson.decode(params)
        local hides_some = members.set ~= nil or members['job.output']
        members.set, members['job.output'] = nil, nil
        return hides_some and cjson.encode(members) or params
    end

    local function refs_with_program(text)
        local refs = cjson.decode(text or '{}')
        refs.blobs = refs.blobs or {}
        refs.body = refs.body or refs.size and 0 -- release 0.2.0 does not mark a result as the body
        refs.program = refs.program or #refs.blobs
        refs.blobs[refs.program + 1] = change.blob
        return cjson.encode(refs)
    end

    -- Returns what transition.recreate takes, and the packed message. old: the decoded first line of the old message.
    -- The line is written by hand: cjson would round the epoch, and tasks.lua relies on the last two members.
    local function describe(id, old, params, body, max)
        local b = {kind = old.kind, created = tonumber(call('ZSCORE', 'jobs', job.id) or old.created), max = max,
                   attempt = 0, deadline = 0, idem = '', sender = old.sender, group = old.group, options = {},
                   refs = refs_with_program(old.input)}
        local line = string.format('{"id":"%s","epoch":%s,"created":%.0f,"attempts_max":%d', id, ARGV[1], b.created,
                                   old.attempts_max or 0)
        old.replaces = job.id
        for name, value in pairs(old) do
            if type(value) == 'string' and not DROPPED[name] then
                line = line .. ',"' .. name .. '":' .. cjson.encode(value)
                b.options[name] = not FIXED[name] and value or nil
            end
        end
        return b, line .. ',"params":' .. cjson.encode(params) .. ',"input":' .. cjson.encode(b.refs) .. ',"body":' ..
            #body .. '}\n' .. body
    end

    -- Like a retry, the job is not refused at a limit, but it counts.
    local function count_in_quota(id, bytes, now)
        local sizes = 'quota:bytes:' .. change.sender
        call('ZADD', 'quota:waiting:' .. change.sender, now, id)
        call('ZADD', 'quota:kept:' .. change.sender, 'XX', 0, job.id)
        call('ZADD', 'quota:owners', 'NX', now, change.sender)
        call('HSET', sizes, id, bytes, 'sum', string.format('%.0f', (call('HGET', sizes, 'sum') or 0) + bytes))
    end

    local function create(id, old, body, max, own)
        local key, now, params = 'job:' .. id, (clock()), params_with_program(old.params)
        local b, packed = describe(id, old, params, body, max)
        local shown = without_variables(params)
        transition.create_in_outbox(id, b, packed, now)
        for field, value in pairs({act = change.act, own = own or nil, message = body == '' and packed or nil,
                                   params0 = #shown <= PARAMS_KEPT and shown or nil}) do
            call('HSET', key, field, value)
        end
        if change.has_quota then
            count_in_quota(id, tonumber(call('HGET', 'quota:bytes:' .. change.sender, job.id)) or #body, now)
        end
        publish('millrace:outbox', '')
    end

    local r = call('HMGET', 'job:' .. job.id, 'replaced-by', 'act', 'message', 'sender', 'awaited', 'max', 'own',
                   'replacing')
    if job.kind ~= 'run' or job.state == 'completed' or r[1] or r[2] == change.act or
        r[8] and call('EXISTS', 'job:' .. r[8]) == 1 then
        return nil
    end
    local line, body = string.match(call('GET', 'in:' .. job.id) or r[3] or '', '^([^\n]*)\n(.*)$')
    local old, is_live = line and cjson.decode(line), not is_end(job.state)
    local is_readable, params = pcall(cjson.decode, old and old.params) -- a foreign producer may have written anything
    if not is_readable or type(params) ~= 'table' or not pcall(refs_with_program, old.input) then
        return false
    elseif is_live and params.program == change.program then
        return nil
    elseif (r[4] or '') ~= change.sender or not change.environments[params.env or ''] or is_live and r[5] then
        return false
    elseif params.build or type(params.arg) == 'table' and params.arg[2] == PYTHON_RUNNER then
        return false
    elseif is_dry then
        return true
    end
    local id = string.sub(job.id, 1, 24) .. string.sub(redis.sha1hex(change.act .. job.id), 1, 12)
    if call('EXISTS', 'job:' .. id) == 0 then
        create(id, old, body, r[6], r[7])
    end
    if is_live then -- only now, or its group could end in between
        transition.cancel(job, retention)
    end
    groups().mark_replaced(job.id, id)
    return true
end
