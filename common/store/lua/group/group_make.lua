#!lua
-- SPDX-License-Identifier: Apache-2.0
-- group_make(epoch, group, name, retention[, callback[, on_fail[, idem, digest, sender, description, size, retain]]]):
-- creates an open group; idempotent. Returns ok and groups.view, of an earlier group if that was made with the
-- Idempotency-Key `idem`; mismatch if its request had another digest. Refused when memory is full.
--
-- retain -1 is the default: a group with a name retains its jobs, because somebody means to come back to it. Without a
-- size it does so only once it is closed. A Python Executor's group has a name and may stay open for months, and its
-- jobs would fill Redis. Only with this default are unfetched results kept for longer (unfetched.lua).
local KEY_MS = 86400000
local group, retention = ARGV[2], ARGV[4]
local key = ARGV[7] and ARGV[7] ~= '' and 'group:idem:' .. ARGV[7]
local other, digest = string.match(key and call('GET', key) or '', '^(%S+) (%S+)$')
if other and other ~= group and call('EXISTS', 'set:' .. other) == 1 then
    return digest == ARGV[8] and groups.view(other, {'ok'}, retention) or 'mismatch'
end
if key then
    call('SET', key, group .. ' ' .. ARGV[8], 'PX', math.max(retention, KEY_MS))
end

local function unless(none, value)
    return value ~= none and value or nil
end

local fields = {sender = unless('', ARGV[9]), description = unless('', ARGV[10]), size = unless('0', ARGV[11])}
if ARGV[12] ~= '-1' then
    fields.retain = unless('0', ARGV[12])
elseif ARGV[3] ~= '' then
    fields[fields.size and 'retain' or 'retain-closed'] = retention
end
fields.unfetched = ARGV[12] == '-1' and unless(0, unfetched.keep_ms()) or nil
groups.make(group, ARGV[3], retention, ARGV[5] or '', ARGV[6], fields)
return groups.view(group, {'ok'}, retention)
