#!lua
-- SPDX-License-Identifier: Apache-2.0
-- readers{kinds}: returns ok{now_ms, data}, a code for each kind. y: the kind has a worker; n: it has none; p: it is
-- paused, which only claim.lua enforces.
-- Refused when memory is full, so that each job then needs create.lua, which refuses it.
local codes = {}
for i, kind in ipairs(request.kinds) do
    codes[i] = call('HEXISTS', 'paused', kind) == 1 and 'p' or call('EXISTS', 'lane-readers:' .. kind) == 1 and 'y' or 'n'
end
return {'ok', data = table.concat(codes), now_ms = clock()}
