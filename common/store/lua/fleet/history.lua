#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- history{step, ms}: the entries of history_append.lua from the last `ms`, at intervals of `step` seconds.
-- Returns ok{now_ms; data: a line for each entry, TIME TEXT}.
local now, lines = clock(), {}
for _, entry in ipairs(call('XRANGE', 'history:' .. request.step, string.format('%.0f', now - request.ms), '+')) do
    lines[#lines + 1] = string.match(entry[1], '^%d+') .. ' ' .. entry[2][2] .. '\n'
end
return {'ok', now_ms = now, data = table.concat(lines)}
