#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- tidy_copies(epoch, cursor): splits batches of spare copies that are due, and takes one step of a scan that removes
-- the copies of jobs that are not live. Returns ok and JSON: cursor, has_more (another call is worthwhile at once), and
-- dropped (since the last call of any gateway).
local SCAN_COPIES = 250
local cursor, entries = unpack(call('ZSCAN', 'work:spares:sizes', ARGV[2], 'COUNT', SCAN_COPIES))
local removed, dropped = 0, copies.sum('dropped')
for i = 1, #entries, 2 do
    local state = call('HGET', 'job:' .. entries[i], 'state')
    if not state or is_end(state) then
        copies.remove({entries[i]})
        removed = removed + 1
    end
end
call('HDEL', 'work:spares:sums', 'dropped')
local has_more = copies.split_batches(4) or cursor ~= '0' and removed > 0
return {'ok', cjson.encode({cursor = cursor, has_more = has_more, dropped = dropped})}
