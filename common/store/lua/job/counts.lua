#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- counts{chunk, filter, position, last_id}: one step of counting the jobs that list.lua would return.
-- Returns ok{has_more, position, last_id, data}. data is JSON:
--   states   STATE -> jobs
--   codes    CODE -> failed jobs
--   causes   of the failed jobs, a list of {cause, code, count, example: the oldest job, labels: of the oldest jobs}
--   raised   calls that raised an exception; complete only if the filter has `raised`
local chunk, filter = tonumber(request.chunk), cjson.decode(request.filter)
local score, last = tonumber(request.position), request.last_id
local LABELS_MAX = 3
local states, codes, causes, by_cause, raised = {}, {}, {}, {}, 0

local function add(counts, name, count)
    counts[name] = (counts[name] or 0) + count
end

local function add_cause(id, code, detail, label)
    local cause = string.match(detail, '^[^\n]*')
    local key = code .. ' ' .. cause
    local entry = by_cause[key] or {cause = cause, code = code, count = 0, example = id, labels = {}}
    if entry.count == 0 then
        by_cause[key], causes[#causes + 1] = entry, entry
    end
    entry.count = entry.count + 1
    if label and #entry.labels < LABELS_MAX then
        table.insert(entry.labels, label)
    end
end

local function is_by_kind_alone()
    for name in pairs(filter) do
        if name ~= 'kind' then
            return false
        end
    end
    return true
end

-- Counts all states but `failed`: each is a range of an index.
local function add_ranges(kind)
    for state, from in pairs({pending = 0, ['in-progress'] = RUNNING, retrying = WAITING, completed = LISTED.completed,
                              cancelled = LISTED.cancelled}) do
        for _, name in ipairs(is_end(state) and {kind} or work_queues.all(kind)) do
            add(states, state, call('ZCOUNT', (is_end(state) and 'listed:' or 'ix:') .. name, from, '(' .. from + 1e13))
        end
    end
end

if is_by_kind_alone() then -- only failed jobs' records are read, for their codes
    filter.state = 'failed'
    if last == '' then
        for _, kind in ipairs(filter.kind and {filter.kind} or work_queues.kinds()) do
            add_ranges(kind)
        end
    end
end
local page = find(filter, chunk, chunk, last == '' and 1e13 or score, last)
for i = #page.ids, 1, -1 do -- the oldest first
    local id = page.ids[i]
    local state, code, detail, label, calls =
        unpack(call('HMGET', 'job:' .. id, 'state', 'code', 'detail', 'label', 'raised'))
    add(states, state, 1)
    raised = raised + (calls or 0)
    if state == 'failed' and code then
        add(codes, code, 1)
        add_cause(id, code, detail or '', label)
    end
end
return {'ok', has_more = page.has_more, position = string.format('%.0f', page.score), last_id = page.last,
        data = cjson.encode({states = states, codes = codes, causes = causes, raised = raised})}
