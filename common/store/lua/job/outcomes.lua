#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- outcomes(epoch, chunk, filter, score, id, kind): one step of reading where the ended jobs of a kind ran, and whether
-- they failed. Returns ok, 1 if there may be more (else 0), the next score and id, and a line for each job, newest
-- first, as api/jobs/host_counts.h describes it. A kind without any failure has no lines.
local chunk, filter, score, last, kind = tonumber(ARGV[2]), cjson.decode(ARGV[3]), tonumber(ARGV[4]), ARGV[5], ARGV[6]
local CLOCK_SKEW_MS = 60000 -- jobs are sorted by their gateways' clocks

local function has_failures()
    return call('ZCOUNT', 'listed:' .. kind, LISTED.failed, '(' .. LISTED.cancelled) > 0 or
        (kind == 'run' or kind == 'command') and call('EXISTS', 'listed:raised') == 1
end

-- Jobs are comparable if they run the same code and fit the same workers. The arguments of a group's jobs may differ in
-- any way, those of other jobs only in numbers (`history`).
local function program_of(id)
    local r, own = call('HMGET', 'job:' .. id, 'group', 'history', 'cores', 'memory'), own_params(id)
    return redis.sha1hex(table.concat({kind, r[1] or r[2] or '', r[3] or '', r[4] or '', own.program or '',
                                       own.command or '', own.env or '', own.packages or ''}, ' '))
end

-- Returns nil for a job whose end says nothing about a host.
local function line_of(id)
    local r = call('HMGET', 'job:' .. id, 'state', 'owner', 'raised', 'code', 'replaced-by', 'total')
    local host = r[2] and string.match(r[2], '^(%C+)%-%d+%-%d+%-%d+$') -- then pid, start and slot
    if host and r[1] ~= 'cancelled' and r[4] ~= 'expired' and not r[5] and not r[6] then
        return table.concat({program_of(id), id, (r[1] == 'failed' or r[3]) and '1' or '0', r[3] or '0',
                             host .. '\n'}, ' ')
    end
end

if (filter.kind or kind) ~= kind or not has_failures() then
    return {'ok', 0, '0', '', ''}
end
filter.kind, filter.ended = kind, true
if filter.group then
    local s = call('HMGET', 'set:' .. filter.group, 'oldest', 'created', 'finished')
    filter.since, filter.before = (s[1] or s[2] or 0) - CLOCK_SKEW_MS, (s[3] or 0) + CLOCK_SKEW_MS
end
local page, lines = find(filter, chunk, chunk, last == '' and 1e13 or score, last), {}
for _, id in ipairs(page.ids) do
    lines[#lines + 1] = line_of(id)
end
return {'ok', page.has_more and 1 or 0, string.format('%.0f', page.score), page.last, table.concat(lines)}
