#!lua
-- SPDX-License-Identifier: Apache-2.0
-- readers(epoch, kind, ..): a letter for each kind: y when a living worker takes its bundles, else n; p while the kind is
-- paused: a single job is not claimed then. And the time.
-- Refuses when memory is full: then each job needs a record before its message, which `create` refuses.
local letters = {}
for i = 2, #ARGV do
    letters[#letters + 1] = call('HEXISTS', 'paused', ARGV[i]) == 1 and 'p' or
        call('EXISTS', 'readers:' .. ARGV[i]) == 1 and 'y' or 'n'
end
return {'ok', table.concat(letters), (clock())}
