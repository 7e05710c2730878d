-- SPDX-License-Identifier: Apache-2.0
-- find.lua - finds jobs by a filter, for lists and bulk operations.
--
-- find(filter, limit, chunk, score, last) returns up to `limit` matching jobs, newest first, after the job with this
-- score in `jobs` and the id `last` (1e13 and '' at first). It examines about `chunk` jobs at most, so it may find
-- fewer than exist. Returns {ids, has_more, score, last}; the last two are the next cursor.
--
-- Conditions of the filter, all optional:
--   state, kind, group, label, sender, ..   the record's field has this value; code: that of the error it shows
--   error          the error's code or detail contains this text, in any case
--   cause          the error has exactly this cause
--   similar        the error has this cause, apart from numbers
--   raised         calls of the job raised an exception, and no other job repeats them
--   handed_back    the job is live, and its `handed-back` is at least this number
--   pool           the job is in this pool, or ended there
--   ended          the job has ended
--   job            the job has this id
--   short_id       the job's id ends in this text. No index has it, so all jobs are scanned
--   replaced-by    false: the record lacks this field
--   since, before  the job was accepted at or after, or before, this time
--
-- Several sorted sets (ix:, listed:) are read at once, each from the cursor on. If one is not read to its end, its
-- remaining jobs are older than `floor`, so the page ends there. Groups, and states that are not sorted by creation,
-- are read whole if they are small. Otherwise all jobs are scanned.
return function(filter, limit, chunk, score, last)
    local FEW = 2000
    local found, floor = {}, nil -- jobs as {score, id}

    local function is_newer(a, b)
        return a[1] > b[1] or a[1] == b[1] and a[2] > b[2]
    end

    local function is_wanted(name)
        return (not filter.state or filter.state == name) and (not filter.ended or is_end(name))
    end

    -- ---- sorted sets ----

    -- Returns the newest `count` jobs after the cursor, from the range of the set whose scores are base + score in
    -- `jobs`.
    local function read_set(set, base, count)
        local first = zset_ranks.count_before(set, base, '')
        local stop = zset_ranks.count_before(set, base + score, last)
        local from = math.max(first, stop - count)
        local part = stop > from and call('ZRANGE', set, from, stop - 1, 'WITHSCORES') or {}
        local jobs = {}
        for i = 1, #part, 2 do
            jobs[#jobs + 1] = {part[i + 1] - base, part[i]}
        end
        if from > first and (not floor or is_newer(jobs[1], floor)) then
            floor = jobs[1]
        end
        return jobs
    end

    local function add(jobs)
        for _, job in ipairs(jobs) do
            found[#found + 1] = job
        end
    end

    -- Adds jobs that have been pending since their creation. Those with a later score are read from `listed:KIND`,
    -- which a restored job or a tile that was made anew may still lack.
    local function add_pending(queue, count)
        local jobs, ids = read_set('ix:' .. queue, 0, count), {}
        for i, job in ipairs(jobs) do
            ids[i] = job[2]
        end
        for i, at in ipairs(#ids > 0 and call('ZMSCORE', 'jobs', unpack(ids)) or {}) do
            if tonumber(at) == jobs[i][1] then
                found[#found + 1] = jobs[i]
            elseif at then
                call('ZADD', 'listed:' .. work_queues.kind_of(queue), at, ids[i])
            end
        end
    end

    -- ---- small sets in any order ----

    -- Adds those of the ids that come after the cursor.
    local function add_unsorted(ids)
        for i, at in ipairs(#ids > 0 and call('ZMSCORE', 'jobs', unpack(ids)) or {}) do
            local job = at and {tonumber(at), ids[i]}
            if job and is_newer({score, last}, job) then
                found[#found + 1] = job
            end
        end
    end

    -- Returns the members of the filter's group; nil if there are many.
    local function few_of_group()
        local group = filter.group
        if not group or call('ZCARD', 'set-live:' .. group) + call('XLEN', 'set-ends:' .. group) >= FEW then
            return nil
        end
        local ids = call('ZRANGE', 'set-live:' .. group, 0, -1)
        for _, entry in ipairs(call('XRANGE', 'set-ends:' .. group, '-', '+')) do
            ids[#ids + 1] = entry[2][2]
        end
        return ids
    end

    -- ---- indexes by state and kind ----

    -- Returns the running and retrying jobs of these work queues; nil if there are many.
    local function few_active(queues)
        local ids = {}
        for active, range in pairs({['in-progress'] = {RUNNING, '(' .. WAITING}, retrying = {WAITING, '+inf'}}) do
            for _, name in ipairs(is_wanted(active) and queues or {}) do
                for _, id in ipairs(call('ZRANGEBYSCORE', 'ix:' .. name, range[1], range[2], 'LIMIT', 0, FEW)) do
                    ids[#ids + 1] = id
                end
                if #ids >= FEW then
                    return nil
                end
            end
        end
        return ids
    end

    -- Returns whether the filter has conditions that no index covers, so that most jobs read may not match.
    local function is_narrow()
        for name in pairs(filter) do
            if name ~= 'state' and name ~= 'kind' and name ~= 'before' then
                return true
            end
        end
        return false
    end

    -- Adds the jobs of the filter's state and kind. Returns false if the indexes cannot answer that.
    local function add_by_index()
        local kind = filter.pool and 'run' or filter.kind
        local kinds, parts = kind and {kind} or work_queues.kinds(), {}
        local queues = filter.pool and {queue_of(kind, filter.pool)} or work_queues.all(kind)
        local active = (filter.state or kind) and not migration.is_relisting() and few_active(queues)
        if not active then
            return false
        end
        for _, name in ipairs(kinds) do
            for ended, base in pairs(LISTED) do
                if is_wanted(ended) then
                    parts[#parts + 1] = {name, base}
                end
            end
        end
        local share = math.max(1, math.floor(chunk / (#parts + #kinds + #queues)))
        local count = is_narrow() and share or math.min(limit, share)
        add_unsorted(active)
        for _, part in ipairs(parts) do
            add(read_set('listed:' .. part[1], part[2], count))
        end
        for _, queue in ipairs(is_wanted('pending') and queues or {}) do
            add_pending(queue, count)
        end
        for _, name in ipairs(is_wanted('pending') and kinds or {}) do
            add(read_set('listed:' .. name, 0, count))
        end
        return true
    end

    -- ---- one job ----

    -- Conditions that are not compared with a field of the record.
    local OTHERS = {error = true, cause = true, similar = true, raised = true, since = true, before = true, job = true,
                    handed_back = true, ended = true, pool = true, short_id = true}

    local function pool_of(id)
        local r = call('HMGET', 'job:' .. id, 'kind', 'placed')
        return r[1] == 'run' and (r[2] or 'default')
    end

    -- The first line, as text_without_numbers gives it.
    local function without_numbers(detail)
        return (string.gsub(string.match(detail, '^[^\n]*'), '%-?%d[%d.e+-]*', '#'))
    end

    -- Returns a function that tests whether a job matches the filter.
    local function matcher()
        local names, wants_error = {'state', 'code', 'detail', 'raised', 'replaced-by'}, filter.code or filter.error or
            filter.cause or filter.similar
        local pattern = filter.similar and without_numbers(filter.similar)
        local text = filter.error and string.lower(filter.error)
        for name in pairs(filter) do
            if not OTHERS[name] then
                names[#names + 1] = name
            end
        end
        return function(id)
            if filter.short_id and string.sub(id, -#filter.short_id) ~= filter.short_id then
                return false
            end
            local r = call('HMGET', 'job:' .. id, unpack(names))
            local state = r[1]
            if not state or state == 'unconfirmed' or wants_error and (not r[2] or state == 'completed' or
                state == 'cancelled') then
                return false
            end
            if filter.raised and (not r[4] or r[5]) or pattern and without_numbers(r[3] or '') ~= pattern or
                filter.cause and string.match(r[3] or '', '^[^\n]*') ~= filter.cause then
                return false
            end
            if not is_wanted(state) or filter.pool and pool_of(id) ~= filter.pool or filter.handed_back and
                (is_end(state) or tonumber(call('HGET', 'job:' .. id, 'handed-back') or 0) < filter.handed_back) then
                return false
            end
            for i = 6, #names do
                if r[i] ~= filter[names[i]] then
                    return false
                end
            end
            return not text or string.find(string.lower(r[2] .. ' ' .. (r[3] or '')), text, 1, true) ~= nil
        end
    end

    local since, matches, page = filter.since or 0, matcher(), {ids = {}, has_more = false, score = score, last = last}
    if filter.before and filter.before < score then
        score, last = filter.before, ''
    end
    local ids = filter.job and {filter.job} or not filter.handed_back and few_of_group()
    if ids then
        add_unsorted(ids)
    elseif filter.handed_back then
        add(read_set('listed:handed-back', 0, chunk))
    elseif filter.raised then
        add(read_set('listed:raised', 0, chunk))
    elseif not add_by_index() then
        add(read_set('jobs', 0, chunk))
    end
    table.sort(found, is_newer)
    for i, job in ipairs(found) do
        if floor and is_newer(floor, job) or job[1] < since then
            break
        end
        page.score, page.last = job[1], job[2]
        if (i == 1 or found[i - 1][2] ~= job[2]) and matches(job[2]) then -- a job may have come from two sets
            page.ids[#page.ids + 1] = job[2]
        end
        if #page.ids == limit then
            page.has_more = floor ~= nil or i < #found
            return page
        end
    end
    if floor then
        page.score, page.last, page.has_more = floor[1], floor[2], floor[1] >= since
    end
    return page
end
