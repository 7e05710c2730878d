-- SPDX-License-Identifier: Apache-2.0
-- replace.lua - replaces a job that has not completed with a new job that has other code or other limits.
--
-- replace(job, change, is_dry, retention) returns true if it did (or would do) that, false and perhaps a reason if the
-- job refuses it, and nil if it does not concern the job. `change` has the fields of rewrite.lua, and:
--   act                   id of the bulk operation
--   owner                 the sender whose jobs may be replaced. Release 0.3.0 stored it as `sender`
--   kinds, environments   by name: true if the change is valid there, or the reason why not
--   pools                 likewise by the pool that a job names, or ''; sizes: cores and memory of the valid ones
--   not_owner             the reason for refusing jobs in place, if the caller may not run those
--   has_quota             quota.lua counts this sender's jobs
--   has_state             the filter names a state. Only then do new limits stop a running job, which may yet succeed
--
-- The job gets a new id, because copies of the old message may still be queued, and must not run. The id follows from
-- the old one and the act, so a replay creates no second job. It differs only in its last digits, and `created` stays,
-- so the new job has the old one's place in the order of submits.
--
--   job:ID   also act: the operation that has created the job
return function(job, change, is_dry, retention)
    local PYTHON_RUNNER = 'millrace_call.py' -- a Python call needs the program that its client has built
    -- The texts of a packed message (common/job/msg.c) that are copied, but are no options; and those that are not copied.
    local FIXED = {kind = true, content_type = true, copy = true, traceparent = true, group = true, sender = true}
    local DROPPED = {id = true, idempotency = true, digest = true, params = true, input = true}
    local sender = change.owner or change.sender
    local is_code = change.program or change.data or change.packages or change.set

    -- Returns what transition.recreate takes, and the packed message. old: the old message, after rewrite.lua.
    -- The line is written by hand: cjson would round the epoch.
    local function describe(id, old, body, max)
        local b = {kind = old.kind, created = tonumber(call('ZSCORE', 'jobs', job.id) or old.created), max = max,
                   attempt = 0, deadline = 0, idem = '', sender = old.sender, group = old.group, options = {},
                   refs = old.input, placed = job.placed}
        local line = string.format('{"id":"%s","epoch":%s,"created":%.0f,"attempts_max":%d', id, this_call.epoch, b.created,
                                   old.attempts_max)
        line = line .. (old.excludes_default and ',"excludes_default":1' or '')
        old.replaces = job.id
        for name, value in pairs(old) do
            if type(value) == 'string' and not DROPPED[name] then
                line = line .. ',"' .. name .. '":' .. cjson.encode(value)
                b.options[name] = not FIXED[name] and value or nil
            end
        end
        line = line .. ',"params":' .. cjson.encode(old.params) .. (b.refs and ',"input":' .. cjson.encode(b.refs) or '')
        return b, line .. ',"body":' .. #body .. '}\n' .. body
    end

    -- Like a retry, the job is not refused at a limit, but it counts.
    local function count_in_quota(id, bytes, now)
        local sizes = 'quota:bytes:' .. sender
        call('ZADD', 'quota:waiting:' .. sender, now, id)
        call('ZADD', 'quota:kept:' .. sender, 'XX', 0, job.id)
        call('ZADD', 'quota:owners', 'NX', now, sender)
        call('HSET', sizes, id, bytes, 'sum', string.format('%.0f', (call('HGET', sizes, 'sum') or 0) + bytes))
    end

    -- New code starts over, as does a job that may read other versions. The worker of a cancelled job deletes its
    -- checkpoint.
    local function inherit_checkpoint(id, versions)
        local r = call('HMGET', 'job:' .. job.id, 'marked', 'mark', 'marked_at', 'code', 'input_versions')
        if not r[1] or is_code or job.state == 'in-progress' or job.state == 'cancelled' or
            r[4] == 'object-changed' or r[5] and r[5] ~= versions then
            return
        end
        call('HSET', 'job:' .. id, 'marked', r[1], 'mark', r[2], 'marked_at', r[3], 'fence', job.fence)
        if string.sub(r[2], 1, 24) == string.sub(id, 1, 24) then -- a program's is the name of a blob
            links.add_blobs(id, cjson.encode({blobs = {string.match(r[2], '^[%w-]+')}}), '+inf')
        end
    end

    local function create(id, message, shown, body)
        local key, now, r = 'job:' .. id, (clock()), call('HMGET', 'job:' .. job.id, 'max', 'own')
        local attempts = change.numbers and change.numbers.attempts
        message.attempts_max = tonumber(attempts or message.attempts_max or 0)
        local b, packed = describe(id, message, body, attempts or r[1])
        for field, value in pairs({act = change.act, own = r[2] or nil, message = body == '' and packed or nil,
                                   params0 = shown}) do
            call('HSET', key, field, value)
        end
        local ties, placed = transition.recreate(id, b)
        in_place.inherit(id, job, now)
        inherit_checkpoint(id, message.input_versions)
        transition.enter_outbox({id = id, kind = b.kind, ties = ties, placed = placed}, repin(id, packed),
                                b.options.after, now)
        if change.has_quota then
            count_in_quota(id, tonumber(call('HGET', 'quota:bytes:' .. sender, job.id)) or #body, now)
        end
        publish('millrace:outbox', '')
    end

    -- The message of a job that pins its objects when it starts has no versions, so these two ask the record.
    local pinned = call('HGET', 'job:' .. job.id, 'input_versions')

    local function keep_versions_if_in_place(message)
        if pinned and message.output_object and cjson.decode(pinned)[message.output_object] then
            message.input_versions = pinned
        end
    end

    local function has_older_data()
        for _, one in ipairs(pinned and change.data or {}) do
            local old = one.object and cjson.decode(pinned)[one.object]
            if type(old) == 'table' and old.etag ~= cjson.decode(one.version).etag then
                return true
            end
        end
        return false
    end

    -- The kept message may be from before the job grew, or have lost options (reconcile.lua).
    local function take_options_from_record(message)
        local r = call('HMGET', 'job:' .. job.id, 'pool', 'memory', 'memory_max')
        for i, name in ipairs({'pool', 'memory', 'memory_max'}) do
            message[name] = r[i] or message[name]
        end
    end

    local function judge_pool(message)
        local cores, memory = tonumber(message.cores or 1), tonumber(message.memory_max or message.memory or 0)
        local verdict = change.pools[message.pool or '']
        if verdict ~= true then
            return verdict or 'the pool ' .. message.pool .. ' is no longer declared; name another pool'
        end
        for name, size in pairs(change.sizes) do
            if (message.pool or name) == name then
                if cores <= size.cores and memory <= size.memory then
                    return true
                end
                verdict = string.format('%s is too small for a job with cores=%d and up to %.0fM of memory; ask for less',
                                        message.pool and 'the pool ' .. name or 'every pool', cores, memory / 2 ^ 20)
            end
        end
        return verdict
    end

    -- Returns true, or a reason, or nil. params: decoded.
    local function judge(message, params)
        local verdict = not change.kinds or change.kinds[job.kind]
        if verdict ~= true or job.kind ~= 'run' then
            return verdict
        elseif params.build or type(params.arg) == 'table' and params.arg[2] == PYTHON_RUNNER then
            return nil
        end
        verdict = change.environments[params.env or '']
        return verdict == true and change.pools and judge_pool(message) or verdict
    end

    local id = string.sub(job.id, 1, 24) .. string.sub(redis.sha1hex(change.act .. job.id), 1, 12)
    local r = call('HMGET', 'job:' .. job.id, 'replaced-by', 'act', 'message', 'sender', 'awaited', 'replacing')
    local is_created, is_live = call('EXISTS', 'job:' .. id) == 1, not is_end(job.state)
    if is_code and job.kind ~= 'run' or job.state == 'completed' or r[1] or r[2] == change.act or
        r[6] and call('EXISTS', 'job:' .. r[6]) == 1 then
        return nil
    elseif job.state == 'in-progress' and not (is_code or change.has_state or is_created) then
        return nil
    end
    local line, body = string.match(call('GET', 'in:' .. job.id) or r[3] or '', '^([^\n]*)\n(.*)$')
    local message = line and cjson.decode(line) or {}
    local is_json, params = pcall(cjson.decode, message.params) -- a foreign producer may have written anything
    local is_readable, shown, is_new, excess = pcall(function()
        keep_versions_if_in_place(message)
        take_options_from_record(message)
        local text, has_changed, limit = rewrite(message, change)
        return text, has_changed or has_older_data(), limit
    end)
    if not is_json or not is_readable then
        return false
    elseif not shown then
        return false, excess
    elseif is_live and not is_new then
        return nil
    elseif change.not_owner and in_place.is_message(line) then
        return false, change.not_owner, true
    elseif (r[4] or '') ~= sender or is_live and r[5] then
        return false
    elseif judge(message, params) ~= true then
        return false, judge(message, params)
    elseif is_dry then
        return true
    end
    if not is_created then
        create(id, message, shown, body)
    end
    if is_live then -- only now, or its group could end in between
        transition.cancel(job, retention)
    end
    groups.mark_replaced(job.id, id)
    return true
end
