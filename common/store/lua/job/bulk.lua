#!lua flags=allow-oom
-- SPDX-License-Identifier: Apache-2.0
-- act(epoch, id, retention[, verb, filter, is_dry[, begun]]): something that is done with all jobs that a filter takes (JSON:
-- find.lua). With a verb it begins, and whoever calls makes the steps of the work `act:ID` (work.lua); if he does not, a
-- gateway goes on. Answers ok, whether it has ended (1 or 0), how many jobs it was done with, how many could not take it,
-- the verb, whether they were only counted (1 or 0), and when it has begun, if this call has a verb; gone: there is no such
-- act any more. A replay tells when it had begun: if Redis has lost it, it is done again with the jobs of before.
local HELD_MS = 5000 -- as in work.lua
local id, key = ARGV[2], 'act:' .. ARGV[2]
local now = clock()
if ARGV[4] and call('EXISTS', key) == 0 then
    call('HSET', key, 'verb', ARGV[4], 'filter', ARGV[5], 'dry', ARGV[6], 'jobs', 0, 'refused', 0, 'score',
         ARGV[7] or 1e13, 'last', '')
    call('ZADD', 'works', now + HELD_MS, key)
    call('PEXPIRE', key, ARGV[3])
end
local a = call('HMGET', key, 'verb', 'ended', 'jobs', 'refused', 'dry')
return a[1] and {'ok', a[2] and 1 or 0, tonumber(a[3]), tonumber(a[4]), a[1], tonumber(a[5]), ARGV[4] and now or 0} or 'gone'
