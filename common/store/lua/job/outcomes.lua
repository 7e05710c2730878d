#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- outcomes{kind, chunk, filter, position, last_id}: one step of reading where the ended jobs of a kind ran, and whether
-- they failed. Returns ok{has_more, position, last_id, data}. data has a line for each job, newest first, as
-- api/jobs/host_counts.h describes it. A kind without any failure has no lines.
local kind, chunk, filter = request.kind, tonumber(request.chunk), cjson.decode(request.filter)
local score, last = tonumber(request.position), request.last_id
local CLOCK_SKEW_MS = 60000 -- jobs are sorted by their gateways' clocks

local function has_failures()
    return call('ZCOUNT', 'listed:' .. kind, LISTED.failed, '(' .. LISTED.cancelled) > 0 or
        (kind == 'run' or kind == 'command') and call('EXISTS', 'listed:raised') == 1
end

-- Jobs are comparable if they run the same code and fit the same workers. The arguments of a group's jobs may differ in
-- any way, those of other jobs only in numbers (`history`).
local function program_of(id)
    local group, history, cores, memory = unpack(call('HMGET', 'job:' .. id, 'group', 'history', 'cores', 'memory'))
    local own = own_params(id)
    return redis.sha1hex(table.concat({kind, group or history or '', cores or '', memory or '', own.program or '',
                                       own.command or '', own.env or '', own.packages or ''}, ' '))
end

-- Returns nil for a job whose end says nothing about a host.
local function line_of(id)
    local state, owner, raised, code, replaced_by, total =
        unpack(call('HMGET', 'job:' .. id, 'state', 'owner', 'raised', 'code', 'replaced-by', 'total'))
    local host = owner and string.match(owner, '^(%C+)%-%d+%-%d+%-%d+$') -- then pid, start and slot
    if host and state ~= 'cancelled' and code ~= 'expired' and not replaced_by and not total then
        return table.concat({program_of(id), id, (state == 'failed' or raised) and '1' or '0', raised or '0',
                             host .. '\n'}, ' ')
    end
end

if (filter.kind or kind) ~= kind or not has_failures() then
    return {'ok', has_more = false, position = 0, last_id = '', data = ''}
end
filter.kind, filter.ended = kind, true
if filter.group then
    local oldest, created, finished = unpack(call('HMGET', 'set:' .. filter.group, 'oldest', 'created', 'finished'))
    filter.since, filter.before = (oldest or created or 0) - CLOCK_SKEW_MS, (finished or 0) + CLOCK_SKEW_MS
end
local page, lines = find(filter, chunk, chunk, last == '' and 1e13 or score, last), {}
for _, id in ipairs(page.ids) do
    lines[#lines + 1] = line_of(id)
end
return {'ok', has_more = page.has_more, position = string.format('%.0f', page.score), last_id = page.last,
        data = table.concat(lines)}
