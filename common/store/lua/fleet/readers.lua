#!lua
-- SPDX-License-Identifier: Apache-2.0
-- readers(epoch, kind, ..): returns ok, a code for each kind, and the time. y: the kind has a worker; n: it has none;
-- p: it is paused, which only claim.lua enforces.
-- Refused when memory is full, so that each job then needs create.lua, which refuses it.
local codes = {}
for i = 2, #ARGV do
    codes[i - 1] = call('HEXISTS', 'paused', ARGV[i]) == 1 and 'p' or
        call('EXISTS', 'lane-readers:' .. ARGV[i]) == 1 and 'y' or 'n'
end
return {'ok', table.concat(codes), (clock())}
