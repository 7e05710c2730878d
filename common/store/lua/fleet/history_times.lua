#!lua flags=no-writes
-- SPDX-License-Identifier: Apache-2.0
-- history_times{ms}: what `hist` has gained in about the last `ms`, by its copies in history_append.lua.
-- Returns ok{now_ms: the time of the copy, or now if there is none; data: JSON {"NAME|BUCKET": samples}}.
local now, ms = clock(), tonumber(request.ms)
local step = ms <= 3600000 and 60 or 600
local copy = call('XRANGE', 'history:hist:' .. step, string.format('%.0f', now - ms - step * 1000), '+', 'COUNT', 1)[1]
if not copy then
    return {'ok', now_ms = now, data = '{}'}
end
local before, gained, fields = {}, {}, call('HGETALL', 'hist')
for i = 1, #copy[2], 2 do
    before[copy[2][i]] = tonumber(copy[2][i + 1])
end
for i = 1, #fields, 2 do
    gained[fields[i]] = math.max(0, fields[i + 1] - (before[fields[i]] or 0))
end
return {'ok', now_ms = before.at, data = cjson.encode(gained)}
