#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- history(epoch, step, ms): the entries of history_append.lua from the last `ms`, at intervals of `step` seconds.
-- Returns ok, the time, and a line for each entry: TIME TEXT.
local now, lines = clock(), {}
for _, entry in ipairs(call('XRANGE', 'history:' .. ARGV[2], string.format('%.0f', now - ARGV[3]), '+')) do
    lines[#lines + 1] = string.match(entry[1], '^%d+') .. ' ' .. entry[2][2] .. '\n'
end
return {'ok', now, table.concat(lines)}
