#!lua
-- SPDX-License-Identifier: Apache-2.0
-- readers(epoch, kind, ..): returns ok, a status code for each kind, and the time. y: a worker consumes the kind's
-- bundles; n: none does, but jobs are running; i: neither; p: the kind is paused, which only claim.lua enforces.
-- Refused when memory is full, so that each job then needs create.lua, which refuses it.
local codes = {}
for i = 2, #ARGV do
    codes[#codes + 1] = call('HEXISTS', 'paused', ARGV[i]) == 1 and 'p' or
        call('EXISTS', 'readers:' .. ARGV[i]) == 1 and 'y' or
        call('ZCOUNT', 'ix:' .. ARGV[i], RUNNING, '(' .. WAITING) > 0 and 'n' or 'i'
end
return {'ok', table.concat(codes), (clock())}
