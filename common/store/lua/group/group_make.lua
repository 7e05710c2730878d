#!lua
-- SPDX-License-Identifier: Apache-2.0
-- group_make{id, name, retention, callback, on_fail, idem, digest, sender, description, size, retain}: creates an open
-- group; idempotent. '' and 0 mean none. Returns ok{group}, which is an earlier group if that was made with the
-- Idempotency-Key `idem`; mismatch if its request had another digest. Refused when memory is full.
--
-- retain -1 is the default: a group with a name retains its jobs, because somebody means to come back to it. Without a
-- size it does so only once it is closed. A Python Executor's group has a name and may stay open for months, and its
-- jobs would fill Redis. Only with this default are unfetched results kept for longer (unfetched.lua).
local KEY_MS = 86400000
local group, retention = request.id, request.retention
local key = request.idem ~= '' and 'group:idem:' .. request.idem
local other, digest = string.match(key and call('GET', key) or '', '^(%S+) (%S+)$')
if other and other ~= group and call('EXISTS', 'set:' .. other) == 1 then
    return digest == request.digest and {'ok', group = groups.view(other, retention)} or 'mismatch'
end
if key then
    call('SET', key, group .. ' ' .. request.digest, 'PX', math.max(retention, KEY_MS))
end

local function unless(none, value)
    return value ~= none and value or nil
end

local fields = {sender = unless('', request.sender), description = unless('', request.description),
                size = unless('0', request.size)}
if request.retain ~= '-1' then
    fields.retain = unless('0', request.retain)
elseif request.name ~= '' then
    fields[fields.size and 'retain' or 'retain-closed'] = retention
end
fields.unfetched = request.retain == '-1' and unless(0, unfetched.keep_ms()) or nil
groups.make(group, request.name, retention, request.callback, request.on_fail, fields)
return {'ok', group = groups.view(group, retention)}
