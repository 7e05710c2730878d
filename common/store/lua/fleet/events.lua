#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- events{after, count}: the jobs' state changes after the event `after` ('': from now on). Events are recorded
-- only for a minute after a call. Returns ok{last_id: of the last event; has_more: events may be missing; data: a line
-- for each event, ID JOB KIND STATE GROUP PARENT [SENDER], with '-' for no group or parent}.
local KEPT_MS = 600000
local after, count, now, lines = request.after, tonumber(request.count), clock(), {}
call('SET', 'listeners', now, 'NX')
call('PEXPIRE', 'listeners', 60000)
call('PEXPIRE', 'events', KEPT_MS)
if after == '' then
    local top = call('XREVRANGE', 'events', '+', '-', 'COUNT', 1)[1]
    -- An empty stream has to issue the id itself: one made from the clock could also be that of the next event.
    local last = top and top[1] or call('XADD', 'events', 'MAXLEN', 0, '*', 'job', '')
    call('PEXPIRE', 'events', KEPT_MS)
    return {'ok', last_id = last, has_more = false, data = ''}
end
local since = tonumber((string.match(after, '^%d+')))
local entries = call('XREVRANGE', 'events', '+', '(' .. after, 'COUNT', count)
for i = #entries, 1, -1 do
    lines[#lines + 1] = entries[i][1] .. ' ' .. entries[i][2][2] .. '\n'
end
local began = tonumber(call('GET', 'listeners'))
local last = entries[1] and entries[1][1] or after
if not entries[1] and since < began and began < now then
    last = string.format('%.0f-0', began) -- skips the gap, so that it is reported only once
end
return {'ok', last_id = last, has_more = #entries == count or since < began, data = table.concat(lines)}
