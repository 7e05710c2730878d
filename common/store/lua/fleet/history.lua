#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- history(epoch, step, ms): what history_note has written in intervals of step seconds in the last so many ms. Answers
-- ok, the time, and a line for each entry: its time, a blank and its text.
local now, lines = clock(), {}
for _, entry in ipairs(call('XRANGE', 'history:' .. ARGV[2], string.format('%.0f', now - ARGV[3]), '+')) do
    lines[#lines + 1] = string.match(entry[1], '^%d+') .. ' ' .. entry[2][2] .. '\n'
end
return {'ok', now, table.concat(lines)}
